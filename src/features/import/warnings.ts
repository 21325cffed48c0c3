// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zones and names of an import whose answers change according to a warning of `azimuth
 * check`, so that they do not count as exact. Most warnings change nothing, because the other
 * server had the same problem, such as missing glue or a rule without a backup.
 */
import type { Fault, FaultKey } from "../../base/common/faults.ts";
import { indexById } from "../../base/common/remembered.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { ALTERING_WARNINGS } from "../../dns/formats/records.ts";
import { type Loaded, loadConfig } from "../../state/config/load.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import { type ImportNote, normalizeImportedName, type Subject } from "./draft.ts";
import { findZonesByFile } from "./zone-records.ts";

const ZONE_WARNINGS: ReadonlySet<FaultKey> = new Set([...ALTERING_WARNINGS, "ZONE_TTL_UNSET"]);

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
  from: string,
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
    for (const subject of subjects) {
      const subjectNote = buildNote(warning, subject);
      notes.set(subjectNote.text, subjectNote);
    }
  }
  return [...notes.values()];
}

function mayChangeAnswers(key: FaultKey, from: string): boolean {
  // Azimuth guesses the TTL that these servers guess.
  if (key === "ZONE_TTL_UNSET" && (from === "bind" || from === "powerdns")) return false;
  return ZONE_WARNINGS.has(key) || RULE_WARNINGS.has(key) || MAP_WARNINGS.has(key);
}

function buildNote({ key, place }: Fault, subject: Subject): ImportNote {
  const what = subject.name ?? `zone ${subject.zone}`;
  const text = `${what}: some answers change; see the warning ${key} below`;
  return { file: place.file, line: 0, text, effect: { kind: "approximated", ...subject } };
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
