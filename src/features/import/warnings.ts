// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zones and names of an import whose answers change according to a warning of `azimuth
 * check`, so that they do not count as exact. Most warnings change nothing, because the other
 * server had the same problem, such as missing glue or a rule without a backup.
 */
import type { Fault, FaultKey } from "../../base/common/faults.ts";
import { indexById } from "../../base/common/remembered.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import { type ImportNote, normalizeImportedName, type Subject } from "./draft.ts";
import { readZoneOctets } from "./read.ts";
import { findZonesByFile, scanNodes, type ZoneFile } from "./zone-records.ts";

/** Warnings that records are ignored, or served differently from how they are written. */
const ZONE_WARNINGS: ReadonlySet<FaultKey> = new Set([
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
/** Warnings despite which resolvers may have got the same answers from the other server. */
const UNCERTAIN: ReadonlySet<FaultKey> = new Set([
  // NSD and PowerDNS send all TTLs, of which resolvers use the lowest. BIND takes the first, and Knot the last.
  "ZONE_TTL_MIXED",
  "ZONE_RRSIG_STRAY",
  "ZONE_NSEC3_STRAY",
  "ZONE_UNSIGNED",
  "ZONE_DENIAL_TTL",
  "ZONE_WARNINGS_MANY",
]);
/** The TTL that NSD and Knot give to records without one. */
const DEFAULT_TTL_SECS = 3600;
/**
 * Warnings that a rule matches no client. They count only with the built-in database: with the
 * other server's own, it matched no client there either.
 */
const RULE_WARNINGS: ReadonlySet<FaultKey> = new Set([
  "STEER_ROW_UNUSED",
  "CONFIG_LOCATION_UNREACHABLE",
]);
/** Warnings that a map cannot locate some clients. */
const MAP_WARNINGS: ReadonlySet<FaultKey> = new Set(["MAP_DATABASE_FIELDS", "MAP_PREFIX_EMBEDDED"]);

/**
 * Returns a note for each affected zone or name. `config` is the file that was checked, and `from`
 * the kind of the other server.
 */
export function noteWarnings(
  config: string,
  warnings: readonly Fault[],
  from?: string,
): readonly ImportNote[] {
  const changing = warnings.filter(({ key }) => mayChangeAnswers(key, from));
  if (changing.length === 0) return [];
  const { value: loaded } = loadConfig(config, { defaultCountryFile: defaultCountryFile() });
  if (loaded === null) return [];

  const files = changing.flatMap(({ key, place }) => (ZONE_WARNINGS.has(key) ? place.file : []));
  const zones = loaded.state.zones.filter(({ file }) => file !== "");
  const byFile = findZonesByFile(zones, files);
  const findNames = createNameFinder(loaded);

  const notes = new Map<string, ImportNote>();
  for (const warning of changing) {
    const { key, place } = warning;
    const ownZones = byFile.get(place.file) ?? [];
    const subjects: readonly Subject[] = ZONE_WARNINGS.has(key)
      ? ownZones.map(({ apex }) => ({ zone: normalizeImportedName(apex) }))
      : findNames(warning);
    // An uncertain note says "may change", and does not fail `--strict`.
    const isUncertain =
      key === "ZONE_TTL_UNSET" ? mayGuessSameTtl(ownZones, from) : UNCERTAIN.has(key);

    for (const subject of subjects) {
      const subjectNote = buildNote(warning, subject, isUncertain);
      notes.set(subjectNote.text, subjectNote);
    }
  }
  return [...notes.values()];
}

function mayChangeAnswers(key: FaultKey, from: string | undefined): boolean {
  // Azimuth takes the TTL that BIND takes.
  if (key === "ZONE_TTL_UNSET" && from === "bind") return false;
  return ZONE_WARNINGS.has(key) || RULE_WARNINGS.has(key) || MAP_WARNINGS.has(key);
}

function buildNote({ key, place }: Fault, subject: Subject, isUncertain: boolean): ImportNote {
  const what = subject.name ?? `zone ${subject.zone}`;
  const verb = isUncertain ? "may change" : "change";
  const text = `${what}: some answers ${verb}; see the warning ${key} below`;
  const effect = { kind: "approximated", ...subject } as const;
  const doubt = isUncertain && { isUncertain };
  return { file: place.file, line: 0, text, effect, ...doubt };
}

/** Whether the other server may give records without a TTL the same one as Azimuth does. */
function mayGuessSameTtl(zones: readonly ZoneFile[], from: string | undefined): boolean {
  // Like Azimuth, PowerDNS takes the TTL of the previous record.
  if (from === "powerdns") return true;

  // NSD and Knot would use DEFAULT_TTL_SECS. The answers can be equal only if Azimuth has given
  // some record that TTL.
  return zones.some((zone) => {
    const octets = readZoneOctets(zone.file);
    if (typeof octets === "string") return false;

    const { nodes } = scanNodes(zone, octets);
    const sets = nodes.values().flatMap((node) => node.values());
    return sets.some(({ ttl }) => ttl === DEFAULT_TTL_SECS);
  });
}

/**
 * Creates a function that returns the steered names that use the policy or map at a warning's line.
 */
function createNameFinder({ state, placeOf }: Loaded): (warning: Fault) => readonly Subject[] {
  const [policies, maps] = [indexById(state.policies), indexById(state.maps)];
  const names = state.zones.flatMap(({ apex, steered }) =>
    [...iterateSteeredNames(steered)].map(({ owner, policy }) => ({ apex, owner, policy })),
  );
  const namesByPolicy = Map.groupBy(names, ({ policy }) => policies.get(policy)!);
  // Returns the id of the entry that contains the line: the last one that begins at or before it.
  const findRow = (section: "policies" | "maps", line: number): string | undefined =>
    state[section]
      .map(({ id }) => ({ id, start: placeOf([section, id], "key").line }))
      .sort((a, b) => a.start - b.start)
      .findLast(({ start }) => start <= line)?.id;

  return ({ key, place }) => {
    const id = findRow(MAP_WARNINGS.has(key) ? "maps" : "policies", place.line);
    // A map's warning concerns each policy that uses the map. A rule's warning concerns each policy
    // with the built-in database that is, or refers to, the policy of the rule.
    const concerned = [...namesByPolicy].filter(([policy]) => {
      if (MAP_WARNINGS.has(key)) return policy.map === id;
      const reached = collectPolicyReach(policy, policies).policies;
      return maps.get(policy.map)?.isBuiltin && reached.has(policies.get(id ?? "")!);
    });
    return concerned
      .flatMap(([, policyNames]) => policyNames)
      .map(({ apex, owner }) => ({
        zone: normalizeImportedName(apex),
        name: normalizeImportedName(owner),
      }));
  };
}
