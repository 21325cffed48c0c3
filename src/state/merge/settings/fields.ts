// SPDX-License-Identifier: Apache-2.0
/**
 * Compares, copies and formats the settings of a zone field by field, for the merge of
 * configuration files with changes by API. The files and the API write the same setting in
 * different ways, so fields are compared by their effect, after decoding.
 */
import { remembered } from "../../../base/common/remembered.ts";
import { remoteFromAddressId } from "../../../steering/resource/address-remote.ts";
import { findResource } from "../../../steering/resource/changes.ts";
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

/** Equal for settings with equal effects. For example, an export names a server by an id where the API has its address. */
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
  const isDefault = isAlike(files, zone, decodeDefaults(files), field);
  return isDefault ? "default" : canonicalText(findEffect(files, zone, field));
}

const decodeDefaults = remembered((files: DesiredState) => decodeApiZoneSettings({}, files));

/** `fieldText` by field. */
export type FieldTexts = Readonly<Partial<Record<Field, string>>>;

export const readFieldTexts = (files: DesiredState, zone: Decoded): FieldTexts =>
  Object.fromEntries(FIELDS.map((field) => [field, fieldText(files, zone, field)]));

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
    else if (field === "transferSteered") transfer = copyKey(transfer, apiZone.transfer, "steered");
    else transfer = copyKey(transfer, apiZone.transfer, field);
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

/** Sets these fields. The value undefined removes a field. */
export function withValues(
  settings: ZoneSettings,
  values: readonly (readonly [Field, unknown])[],
): ZoneSettings {
  const all = Object.entries({ ...settings, ...Object.fromEntries(values) });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}

/** A rule that needs neither a key nor TLS is written as a bare prefix, or `any`. */
function formatAccessRule({ prefix, key, ...overTls }: AccessRule): unknown {
  if (key === null && !overTls.tls) return prefix ?? "any";
  return { ...(prefix !== null && { prefix }), ...(key !== null && { key }), ...overTls };
}
