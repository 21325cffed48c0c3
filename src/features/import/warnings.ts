// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zones and names whose answers a warning of `check` changes, so that they do not count as
 * exact. Most warnings are about something that the other server did in the same way, such as
 * missing glue or a rule without a backup. These change nothing.
 */
import type { Fault, FaultKey } from "../../base/common/faults.ts";
import { indexById } from "../../base/common/remembered.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { readRegular } from "../../base/system/file.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import { namesIn } from "../../steering/resource/steered-names.ts";
import { type ImportNote, type Subject, wireName } from "./draft.ts";
import { findZonesByFile, scanNodes, type ZoneFile } from "./zone-records.ts";

/** Records are ignored, or served otherwise than they are written. */
const OF_ZONES: ReadonlySet<FaultKey> = new Set([
  "ZONE_TTL_UNSET",
  "ZONE_TTL_MIXED",
  "ZONE_TTL_RANGE",
  "ZONE_RDATA_LEFT",
  "ZONE_RRSET_CUT",
  "ZONE_TYPES_CUT",
  "ZONE_ALIAS_OPAQUE",
  "ZONE_ALIAS_NUMBER",
  "ZONE_ALIAS_TARGET",
  "ZONE_RRSIG_STRAY",
  "ZONE_NSEC3_STRAY",
  "ZONE_UNSIGNED",
  "ZONE_DENIAL_TTL",
  // Any of the others may be among those that are not reported.
  "ZONE_WARNINGS_MANY",
]);
/** Resolvers may well have got the same answers from the other server. */
const UNCERTAIN: ReadonlySet<FaultKey> = new Set([
  // NSD and PowerDNS send all TTLs, of which resolvers use the lowest. BIND takes the first, and Knot the last.
  "ZONE_TTL_MIXED",
  "ZONE_RRSIG_STRAY",
  "ZONE_NSEC3_STRAY",
  "ZONE_UNSIGNED",
  "ZONE_DENIAL_TTL",
  "ZONE_WARNINGS_MANY",
]);
/** NSD and Knot give it to records without a TTL. */
const DEFAULT_TTL_SECS = 3600;
/** A rule reaches nobody. With the other server's own database it reached nobody there either. */
const OF_RULES: ReadonlySet<FaultKey> = new Set([
  "STEER_ROW_UNUSED",
  "CONFIG_LOCATION_UNREACHABLE",
]);
/** A map cannot place some clients. */
const OF_MAPS: ReadonlySet<FaultKey> = new Set(["MAP_DATABASE_FIELDS", "MAP_PREFIX_EMBEDDED"]);

/** `config`: the file that was checked. `from`: the kind of the other server. */
export function noteWarnings(
  config: string,
  warnings: readonly Fault[],
  from?: string,
): readonly ImportNote[] {
  const changing = warnings.filter(({ key }) => {
    // Azimuth takes the TTL that BIND takes.
    if (key === "ZONE_TTL_UNSET" && from === "bind") return false;
    return OF_ZONES.has(key) || OF_RULES.has(key) || OF_MAPS.has(key);
  });
  if (changing.length === 0) return [];
  const { value: loaded } = loadConfig(config, { defaultCountryFile: defaultCountryFile() });
  if (loaded === null) return [];

  const files = changing.flatMap(({ key, place }) => (OF_ZONES.has(key) ? place.file : []));
  const zones = loaded.state.zones.filter(({ file }) => file !== "");
  const byFile = findZonesByFile(zones, files);
  const findNames = createNameFinder(loaded);

  const notes = new Map<string, ImportNote>();
  for (const warning of changing) {
    const { key, place } = warning;
    const ownZones = byFile.get(place.file) ?? [];
    const subjects: readonly Subject[] = OF_ZONES.has(key)
      ? ownZones.map(({ apex }) => ({ zone: wireName(apex) }))
      : findNames(warning);
    const isUncertain =
      key === "ZONE_TTL_UNSET" ? mayGuessSameTtl(ownZones, from) : UNCERTAIN.has(key);

    for (const subject of subjects) {
      const what = subject.name ?? `zone ${subject.zone}`;
      const verb = isUncertain ? "may change" : "change";
      const text = `${what}: some answers ${verb}; see the warning ${key} below`;
      const effect = { kind: "approximated", ...subject } as const;
      const doubt = isUncertain && { isUncertain };
      notes.set(text, { file: place.file, line: 0, text, effect, ...doubt });
    }
  }
  return [...notes.values()];
}

/** Whether the other server may give records without a TTL the same one as Azimuth does. */
function mayGuessSameTtl(zones: readonly ZoneFile[], from: string | undefined): boolean {
  // Like Azimuth, PowerDNS takes the TTL of the previous record.
  if (from === "powerdns") return true;

  return zones.some((zone) => {
    const octets = readRegular(zone.file);
    if (typeof octets === "string") return false;

    const { nodes } = scanNodes(zone, octets);
    const sets = nodes.values().flatMap((node) => node.values());
    return sets.some(({ ttl }) => ttl === DEFAULT_TTL_SECS);
  });
}

/** Gives the steered names that use the policy or map in whose lines a warning stands. */
function createNameFinder({ state, placeOf }: Loaded): (warning: Fault) => readonly Subject[] {
  const [policies, maps] = [indexById(state.policies), indexById(state.maps)];
  const names = state.zones.flatMap(({ apex, steered }) =>
    [...namesIn(steered)].map(({ owner, policy }) => ({ apex, owner, policy })),
  );
  const users = Map.groupBy(names, ({ policy }) => policies.get(policy)!);
  const findRow = (section: "policies" | "maps", line: number): string | undefined =>
    state[section]
      .map(({ id }) => ({ id, start: placeOf([section, id], "key").line }))
      .sort((a, b) => a.start - b.start)
      .findLast(({ start }) => start <= line)?.id;

  return ({ key, place }) => {
    const id = findRow(OF_MAPS.has(key) ? "maps" : "policies", place.line);
    const concerned = [...users].filter(([policy]) => {
      if (OF_MAPS.has(key)) return policy.map === id;
      const reached = reachOf(policy, policies).policies;
      return maps.get(policy.map)?.isBuiltin && reached.has(policies.get(id ?? "")!);
    });
    return concerned
      .flatMap(([, own]) => own)
      .map(({ apex, owner }) => ({ zone: wireName(apex), name: wireName(owner) }));
  };
}
