// SPDX-License-Identifier: Apache-2.0
/** The settings of a zone as fields of a merge, whether the files or the API have given them. */
import { EXPORTED_REMOTES, remoteAt } from "../resource/address-remote.ts";
import { resourceOf } from "../resource/changes.ts";
import { printServer } from "../resource/server-address.ts";
import type { AccessRule, DesiredState, Zone } from "../resource/types.ts";
import { canonicalText } from "../resource/written.ts";
import { decodeSettings, type ZoneSettings } from "../resource/zone-settings.ts";

export const FIELDS = [
  "primaries",
  "notify",
  "notifyNs",
  "catalogGroups",
  "allowTransfer",
  "allowNotify",
  "allowUpdate",
  "transferSteered",
  "strict",
  "dnssec",
] as const;
export type Field = (typeof FIELDS)[number];
type Decoded = Pick<Zone, "transfer" | "strict" | "dnssec">;

/** Equal for equal effects: an export names a server by an id where the API has its address. */
function effectOf(
  files: DesiredState,
  { transfer, strict = false, dnssec }: Decoded,
  field: Field,
): unknown {
  if (field === "strict") return strict;
  const signing = dnssec ?? transfer.catalog?.members.dnssec;
  if (field === "dnssec") return typeof signing === "object" ? signing.id : signing;
  if (field === "transferSteered") return transfer.steered;
  if (field !== "primaries" && field !== "notify") return transfer[field];
  return transfer[field].map((id) => ({
    ...(resourceOf(files.remotes, id) ?? remoteAt(id)),
    id: "",
  }));
}

export function isAlike(files: DesiredState, a: Decoded, b: Decoded, field: Field): boolean {
  return canonicalText(effectOf(files, a, field)) === canonicalText(effectOf(files, b, field));
}

/** An edit of `zoneDefaults` is no edit of the zone. */
export function fieldText(files: DesiredState, zone: Decoded, field: Field): string {
  const isDefault = isAlike(files, zone, decodeSettings({}, files), field);
  return isDefault ? "default" : canonicalText(effectOf(files, zone, field));
}

/** The fields that both sides set to different values. Without `base`, both add the zone. */
export function contestedFields(
  files: DesiredState,
  base: Zone | undefined,
  ours: Zone,
  theirs: Zone,
): Field[] {
  return FIELDS.filter(
    (field) =>
      !isAlike(files, ours, theirs, field) &&
      [ours, theirs].every((one) => !base || !isAlike(files, base, one, field)),
  );
}

/** The zone of the files with these fields of the API. */
export function withFields<Z extends Decoded>(zone: Z, ours: Decoded, fields: readonly Field[]): Z {
  const take = <T extends object, K extends keyof T>(
    to: T,
    from: Partial<Record<K, unknown>>,
    key: K,
  ): T => {
    const { [key]: _, ...rest } = to;
    return (from[key] === undefined ? rest : { ...to, [key]: from[key] }) as T;
  };
  let [own, transfer] = [zone, zone.transfer];
  for (const field of fields) {
    if (field === "strict" || field === "dnssec") own = take(own, ours, field);
    else transfer = take(transfer, ours.transfer, field === "transferSteered" ? "steered" : field);
  }
  const [catalog, wanted] = [transfer.catalog, ours.transfer.catalog];
  if (catalog === null || wanted === null) return { ...own, transfer };
  const members = withFields(catalog.members, wanted.members, fields);
  return { ...own, transfer: { ...transfer, catalog: { ...catalog, members } } };
}

/** As a request would give it; undefined for the default. */
export function writtenField(files: DesiredState, zone: Zone, field: Field): unknown {
  if (fieldText(files, zone, field) === "default") return undefined;
  const { transfer } = zone;
  switch (field) {
    case "primaries":
    case "notify":
    case "catalogGroups":
      return transfer[field] ?? [];
    case "allowTransfer":
    case "allowNotify":
    case "allowUpdate":
      return zone.writtenLists?.[field] ?? transfer[field].map(writtenRule);
    default:
      return effectOf(files, zone, field) ?? false;
  }
}

/** Those that an exported zone had in the API. Older files lack the remotes that the export has added. */
export function exportedSettings(files: DesiredState, zone: Zone): ZoneSettings {
  const fields = FIELDS.map((field) => [field, writtenField(files, zone, field)]);
  const settings: ZoneSettings = Object.fromEntries(fields.filter(([, one]) => one !== undefined));
  const { primaries, notify } = settings;
  const added = (id: string) =>
    id.startsWith(EXPORTED_REMOTES) ? resourceOf(files.remotes, id) : undefined;
  const servers = (ids: readonly string[]) =>
    ids.flatMap((id) => added(id)?.addresses.map(printServer) ?? id);
  const key = [...(primaries ?? []), ...(notify ?? [])].map(added).find((one) => one?.key)?.key;
  return {
    ...settings,
    ...(primaries && { primaries: servers(primaries) }),
    ...(notify && { notify: servers(notify) }),
    ...(key && { key }),
  };
}

function writtenRule({ prefix, key, tls }: AccessRule): unknown {
  if (key === null && !tls) return prefix ?? "any";
  return { ...(prefix !== null && { prefix }), ...(key !== null && { key }), tls };
}
