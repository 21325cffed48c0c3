// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of clients without failover, and of POPs that no clients would use, for `azimuth check`. It
 * needs only the rules, pools and coordinates, so problems are found before anything has failed.
 *
 * Two questions are checked for every policy. Are all endpoints for some clients at one POP? And is
 * there a POP that is the first choice of no region, or of none in its own country? The usual
 * reason for the second is that a country database places all clients of a large country at one
 * point, and only the POP nearest to it gets them.
 *
 * Both checks use the same lines as plans (`lines.ts`), so a finding always agrees with the
 * behaviour of a server.
 *
 * Not checked are endpoints that are host names or CNAME targets, since their addresses are not known here, and
 * POPs of later pools or of weight 0, which are standbys on purpose.
 */

import { continentOf } from "../../base/common/countries.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { getOrCompute, indexById, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../geo/types.ts";
import { findInnerPolicies } from "../resource/chain.ts";
import { describeRules } from "../resource/equal-policies.ts";
import type { PlaceOf } from "../resource/place.ts";
import type { DesiredState, Policy, Pool, Pop } from "../resource/types.ts";
import { buildPolicyStructures } from "./compose.ts";
import { findDenialFaults } from "./denial-faults.ts";
import { indexEndpoints } from "./endpoints.ts";
import { createGroups, type GroupTable, type Section } from "./groups.ts";
import { type Line, newWalk, nextRank, type PolicyStructure } from "./lines.ts";

/** A warning names at most this many POPs, and counts the rest. */
const POPS_NAMED_MAX = 10;

export interface FailoverInput {
  readonly state: Pick<DesiredState, "pops" | "pools" | "policies" | "zones">;
  /** By map; a map that is missing could not be compiled. */
  readonly regions: ReadonlyMap<string, readonly Region[]>;
  readonly placeOf: PlaceOf;
}

/** The POPs and regions of one line of a policy. */
interface RowRecord {
  /** The location of the rule that the line comes from. */
  readonly location: string;
  /** POPs where its clients can be served, as indices into EndpointIndex.pops; null if unknown. */
  readonly pops: readonly number[] | null;
  /** The POPs of its first pool, which serves while all endpoints are healthy. */
  readonly first: readonly number[];
  /** How many regions use the line. */
  regionCount: number;
  /** The name of one of its regions, for the message. */
  example: string;
}

/** The findings for one policy. Policies with equal rules share one. */
interface PolicyRecord {
  readonly rows: readonly RowRecord[];
  /** By POP: the bits CHOSEN, CHOSEN_AT_HOME and PASSED_AT_HOME. */
  readonly marks: Uint8Array;
}

/**
 * CHOSEN: the POP is the first choice of some region. CHOSEN_AT_HOME: of a region in its own
 * country. PASSED_AT_HOME: a region in its own country prefers another POP.
 */
const CHOSEN = 1;
const CHOSEN_AT_HOME = 2;
const PASSED_AT_HOME = 4;

/** The bits that one region sets, each with the index of its POP. */
type Marks = readonly { readonly pop: number; readonly mark: number }[];
/** By country path: the POPs in that country. */
type Homes = ReadonlyMap<string, readonly number[]>;

/** Warnings STEER_ONE_POP and STEER_POP_PASSED, and those of denial-faults.ts. Pure. */
export function findFailoverFaults(input: FailoverInput): readonly Fault[] {
  const { state, regions } = input;
  const table = createGroups(indexEndpoints(state));
  const { pops, endpoints } = table.index;
  // An operator with a single POP needs no warning that there is no failover.
  if (new Set(endpoints.map(({ pop }) => pop)).size < 2) return [];

  // Pools whose endpoints may be anywhere.
  const unplacedPools = new Set(state.pools.filter(hasUnknownPlaces).map(({ id }) => id));
  const homes = Map.groupBy(pops.keys(), (i) => findHomeCountry(pops[i]!));
  const examine = createExaminer(table, unplacedPools, homes);
  const records = new Map<string, PolicyRecord>();
  const mappedPolicies = state.policies.filter(({ map }) => regions.has(map));
  const structures = buildPolicyStructures(mappedPolicies, (map) => regions.get(map)!, table);
  // A policy that others refer to is not checked, because the outer policies provide its failover.
  const inner = findInnerPolicies(state);

  return structures.flatMap((structure) => {
    const { policy } = structure;
    if (inner.has(policy.id)) return [];
    const record = getOrCompute(records, describeRules(policy), () => examine(structure));
    return [
      ...findOnePopFaults(policy, record, input, pops),
      ...findPassedPopFaults(policy, record, input, pops),
      ...findDenialFaults(structure, indexById(state.pools), input.placeOf),
    ];
  });
}

/** The location path of a POP's country; "" if it is not set. */
function findHomeCountry({ country }: Pop): string {
  const continent = continentOf(country);
  return continent === null ? "" : `${continent}/${country}`;
}

/**
 * Whether the places of a pool's endpoints are unknown. A host name or CNAME target may stand for
 * any number of places. So may a pool with `discover` whose lookup is pending, or has given no
 * endpoint (these have `from`).
 */
function hasUnknownPlaces({ endpoints, discover, isPending }: Pool): boolean {
  if (endpoints.some(({ target, host }) => (target ?? host) !== undefined)) return true;
  return discover !== undefined && (isPending || endpoints.every(({ from }) => from === undefined));
}

/** Lists the POPs of a line. `unplacedPools` are the pools whose places are not known. */
function describeLine(
  { location, own, others }: Line,
  { index }: GroupTable,
  unplacedPools: ReadonlySet<string>,
): RowRecord {
  const sections = [...own, ...others];
  const isKnown = sections.every(({ pool }) => !unplacedPools.has(pool));
  const hasEndpointsAt = (section: Section, pop: number): boolean => section.atPop[pop]! >= 0;
  const allPops = [...index.pops.keys()];
  return {
    location,
    pops: isKnown
      ? allPops.filter((pop) => sections.some((section) => hasEndpointsAt(section, pop)))
      : null,
    /** Empty if the line has no pool, or begins with a standby. */
    first: allPops.filter((pop) => own[0]?.standby === false && hasEndpointsAt(own[0], pop)),
    regionCount: 0,
    example: "",
  };
}

/**
 * Returns a function that finds, for each region of a policy, its line and the POPs that are tried
 * first.
 */
function createExaminer(table: GroupTable, unplacedPools: ReadonlySet<string>, homes: Homes) {
  const rowsBySections = new Map<string, RowRecord>();
  /**
   * Caches the marks of each region, by first pool and by the options that order its POPs. Policies
   * that differ still have few such keys.
   */
  const knownMarks = new Map<string, Marks[]>();

  return (structure: PolicyStructure): PolicyRecord => {
    const { policy, lines, lineOf, regions } = structure;
    const rows = lines.map((line) => ({
      ...getOrCompute(rowsBySections, listSections(line), () =>
        describeLine(line, table, unplacedPools),
      ),
      location: line.location,
    }));
    // By line: its entry in `knownMarks`, which is filled below.
    const marksByLine = lines.map(({ own: [first] }) => {
      const { map, order, spread, toleranceRatio } = first?.by ?? policy;
      return getOrCompute(
        knownMarks,
        [first?.whole, map, order, spread, toleranceRatio].join(),
        () => [],
      );
    });

    const marks = new Uint8Array(table.index.pops.length);
    lineOf.forEach((line, region) => {
      const row = rows[line]!;
      row.regionCount += 1;
      row.example ||= regions[region]!.name;
      if (row.first.length === 0) return;

      const known = marksByLine[line]!;
      known[region] ??= markPops(structure, region, row, homes);
      for (const { pop, mark } of known[region]) marks[pop]! |= mark;
    });
    return { rows, marks };
  };
}

/** Returns a cache key that identifies the sections of a line. */
function listSections({ own, others }: Line): string {
  return [own.length, ...[...own, ...others].map(({ whole }) => whole)].join();
}

/**
 * Marks the POPs that a region tries first as CHOSEN. Each POP of the pool in the region's own
 * country also gets CHOSEN_AT_HOME or PASSED_AT_HOME.
 */
function markPops(structure: PolicyStructure, region: number, row: RowRecord, homes: Homes): Marks {
  const section = structure.lines[structure.lineOf[region]!]!.own[0]!;
  const groups = nextRank(structure, region, section, newWalk())!;
  // Clients without a location go to all POPs, and have no home country.
  if (structure.groups[groups[0]!]!.pop === null)
    return row.first.map((pop) => ({ pop, mark: CHOSEN }));

  const marks = groups.map((group) => ({ pop: section.atPop.indexOf(group), mark: CHOSEN }));
  // The first two labels of the location: continent and country.
  const country = structure.regions[region]!.location.split("/", 2).join("/");
  for (const pop of country === "" ? [] : (homes.get(country) ?? [])) {
    const group = section.atPop[pop]!;
    if (group >= 0)
      marks.push({ pop, mark: groups.includes(group) ? CHOSEN_AT_HOME : PASSED_AT_HOME });
  }
  return marks;
}

function findOnePopFaults(
  policy: Policy,
  { rows }: PolicyRecord,
  input: FailoverInput,
  allPops: readonly Pop[],
): Fault[] {
  const alone = rows.filter(({ pops, regionCount }) => pops?.length === 1 && regionCount > 0);
  // A row that names other policies has several lines.
  const byRuleAndPop = Map.groupBy(alone, ({ location, pops }) => `${location} ${pops![0]}`);
  return [...byRuleAndPop.values()].map((lines) => {
    const { location, pops, example } = lines[0]!;
    const regionCount = lines.reduce((sum, line) => sum + line.regionCount, 0);
    const pop = allPops[pops![0]!]!.id;
    const regions = regionCount === 1 ? example : `${regionCount} regions such as ${example}`;
    const detail =
      `policy ${policy.id}, rule ${location}: ` +
      `all endpoints for these clients are at one POP, ${pop} (${regions})`;
    // The short forms `pool` and `pools` have no row: the place is that of the policy.
    const place = input.placeOf(["policies", policy.id, "match", location], "key");
    return fault("STEER_ONE_POP", place, detail);
  });
}

function findPassedPopFaults(
  policy: Policy,
  record: PolicyRecord,
  input: FailoverInput,
  allPops: readonly Pop[],
): Fault[] {
  const { order, strategy, scorer = "distance", allocator = "water-fill" } = policy;
  // With these options, distance does not choose the POP.
  if (order === "weight" || strategy !== undefined || scorer === "static") return [];
  // The other allocators give clients to farther POPs too.
  if (allocator !== "water-fill" && allocator !== "top1") return [];

  // A cost or a negative bias is meant to send clients elsewhere.
  const names = listPassedPops(record)
    .map((pop) => allPops[pop]!)
    .filter(({ costKm = 0, bias = 0 }) => costKm === 0 && bias >= 0)
    .map(({ id }) => id);
  if (names.length === 0) return [];

  const more = names.length - POPS_NAMED_MAX;
  const named = names.slice(0, POPS_NAMED_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
  const detail =
    `policy ${policy.id}: the clients around ${named} go to other POPs, ` +
    `which are nearer to the centre of their regions in map ${policy.map}` +
    (scorer === "distance" ? "" : ", until measured latencies decide");
  return [fault("STEER_POP_PASSED", input.placeOf(["policies", policy.id], "key"), detail)];
}

/**
 * Lists the POPs of first pools that no region chooses, or that the regions of their own country
 * all pass over.
 */
const listPassedPops = remembered(({ rows, marks }: PolicyRecord): readonly number[] => {
  const isPassed = (pop: number): boolean =>
    (marks[pop]! & CHOSEN) === 0 ||
    (marks[pop]! & (CHOSEN_AT_HOME | PASSED_AT_HOME)) === PASSED_AT_HOME;
  const passed = rows.flatMap(({ regionCount, first }) =>
    regionCount > 0 ? first.filter(isPassed) : [],
  );
  return [...new Set(passed)].sort((a, b) => a - b);
});
