// SPDX-License-Identifier: Apache-2.0
/**
 * Compares, copies and formats the settings of a zone field by field, for the merge of
 * configuration files with changes by API. The files and the API write the same setting in
 * different ways, so fields are compared by their effect, after decoding.
 */
import {
  EXPORTED_REMOTES,
  remoteFromAddressId,
} from "../../../steering/resource/address-remote.ts";
import { findResource } from "../../../steering/resource/changes.ts";
import { printServer } from "../../../steering/resource/server-address.ts";
import type { AccessRule, DesiredState, Zone } from "../../../steering/resource/types.ts";
import { canonicalText } from "../../../steering/resource/written.ts";
import {
  decodeApiZoneSettings,
  type ZoneSettings,
} from "../../../steering/resource/zone-settings.ts";

export const FIELDS = [
  "primaries",
  "notify",
  "notifyNs",
  "catalogGroups",
  "allowQuery",
  "allowTransfer",
  "allowNotify",
  "allowUpdate",
  "allowUpdateForwarding",
  "transferSteered",
  "zonemd",
  "strict",
  "dnssec",
] as const;
export type Field = (typeof FIELDS)[number];
/** The parts of a zone that hold its settings. Most fields are in `transfer`. */
type Decoded = Pick<Zone, "transfer" | "strict" | "dnssec">;

/**
 * Returns a value that is equal for settings with equal effects. For example, an export names a
 * server by an id where the API has its address.
 */
function findEffect(
  files: DesiredState,
  { transfer, strict = false, dnssec }: Decoded,
  field: Field,
): unknown {
  if (field === "strict") return strict;
  if (field === "dnssec") {
    // A catalog zone has the setting for its members instead. A signing policy counts by its id.
    const signing = dnssec ?? transfer.catalog?.members.dnssec;
    return typeof signing === "object" ? signing.id : signing;
  }
  if (field === "zonemd") return transfer.zonemd ?? "off";
  if (field === "transferSteered") return transfer.steered;
  if (field !== "primaries" && field !== "notify") return transfer[field];

  // A remote counts by its content, not by its id.
  return transfer[field].map((id) => ({
    ...(findResource(files.remotes, id) ?? remoteFromAddressId(id)),
    id: "",
  }));
}

/** Whether a field has the same effect in both zones. */
export function isAlike(files: DesiredState, a: Decoded, b: Decoded, field: Field): boolean {
  return canonicalText(findEffect(files, a, field)) === canonicalText(findEffect(files, b, field));
}

/**
 * The text by which a field's value is stored and compared. It is "default" whenever the value
 * equals the default, so that an edit of `zoneDefaults` does not look like an edit of the zone.
 */
export function fieldText(files: DesiredState, zone: Decoded, field: Field): string {
  const isDefault = isAlike(files, zone, decodeApiZoneSettings({}, files), field);
  return isDefault ? "default" : canonicalText(findEffect(files, zone, field));
}

/**
 * Lists the fields that `ours` and `theirs` have both changed from `base`, to different values.
 * Without `base`, both add the zone, and every difference counts.
 */
export function listContestedFields(
  files: DesiredState,
  base: Zone | undefined,
  ours: Zone,
  theirs: Zone,
): Field[] {
  return FIELDS.filter(
    (field) =>
      !isAlike(files, ours, theirs, field) &&
      [ours, theirs].every((side) => !base || !isAlike(files, base, side, field)),
  );
}

/** Returns the zone of the files with these fields copied from the API's version. */
export function withFields<Z extends Decoded>(
  zone: Z,
  apiZone: Decoded,
  fields: readonly Field[],
): Z {
  let merged = zone;
  let { transfer } = zone;
  for (const field of fields) {
    if (field === "strict" || field === "dnssec") merged = copyKey(merged, apiZone, field);
    else
      transfer = copyKey(
        transfer,
        apiZone.transfer,
        field === "transferSteered" ? "steered" : field,
      );
  }

  // The members of a catalog get these fields too.
  const { catalog } = transfer;
  const apiCatalog = apiZone.transfer.catalog;
  if (catalog === null || apiCatalog === null) return { ...merged, transfer };
  const members = withFields(catalog.members, apiCatalog.members, fields);
  return { ...merged, transfer: { ...transfer, catalog: { ...catalog, members } } };
}

/** Copies one key, or removes it if `from` lacks it. */
function copyKey<T extends object, K extends keyof T>(
  to: T,
  from: Partial<Record<K, unknown>>,
  key: K,
): T {
  const { [key]: _, ...rest } = to;
  return (from[key] === undefined ? rest : { ...to, [key]: from[key] }) as T;
}

/** Returns a field as an API request would write it, or undefined for the default. */
export function writtenField(files: DesiredState, zone: Zone, field: Field): unknown {
  if (fieldText(files, zone, field) === "default") return undefined;
  const { transfer } = zone;
  switch (field) {
    case "primaries":
    case "notify":
    case "catalogGroups":
      return transfer[field] ?? [];
    case "allowQuery":
      // `writtenLists` has an access list as the operator wrote it, if it names remotes by id. A
      // zone without `allowQuery` answers any client.
      return zone.writtenLists?.[field] ?? transfer[field]?.map(formatAccessRule) ?? ["any"];
    case "allowTransfer":
    case "allowNotify":
    case "allowUpdate":
    case "allowUpdateForwarding":
      return zone.writtenLists?.[field] ?? (transfer[field] ?? []).map(formatAccessRule);
    default:
      return findEffect(files, zone, field) ?? false;
  }
}

/**
 * Reconstructs the settings that an exported zone had in the API. The API names servers by address,
 * and an export turns these into remotes, whose ids begin with EXPORTED_REMOTES. They become
 * addresses again, since older files lack those remotes.
 */
export function reconstructApiSettings(files: DesiredState, zone: Zone): ZoneSettings {
  const fields = FIELDS.map((field) => [field, writtenField(files, zone, field)]);
  const settings: ZoneSettings = Object.fromEntries(
    fields.filter(([, value]) => value !== undefined),
  );

  const { primaries, notify } = settings;
  const findAddedRemote = (id: string) =>
    id.startsWith(EXPORTED_REMOTES) ? findResource(files.remotes, id) : undefined;
  const toAddresses = (ids: readonly string[]) =>
    ids.flatMap((id) => findAddedRemote(id)?.addresses.map(printServer) ?? id);
  const remotes = [...(primaries ?? []), ...(notify ?? [])].map(findAddedRemote);
  // The API has one key for all addresses: that of the first added remote with a key.
  const key = remotes.find((remote) => remote?.key)?.key;
  return {
    ...settings,
    ...(primaries && { primaries: toAddresses(primaries) }),
    ...(notify && { notify: toAddresses(notify) }),
    ...(key && { key }),
  };
}

/**
 * Writes a rule as a bare prefix or `any` if it needs neither a key nor TLS, and otherwise as a
 * mapping.
 */
function formatAccessRule({ prefix, key, ...overTls }: AccessRule): unknown {
  if (key === null && !overTls.tls) return prefix ?? "any";
  return { ...(prefix !== null && { prefix }), ...(key !== null && { key }), ...overTls };
}
