// SPDX-License-Identifier: Apache-2.0
/**
 * Checks a steering change for errors that otherwise only the compilers would find, after the
 * change is stored: steered names that conflict with their zone, maps that cannot be built, and too
 * many plans or signatures.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { generateMasterFile } from "../../dns/zone/master.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { FieldError } from "../../runtime/http/problem.ts";
import { computeSignatureBudget, describeBudgetExcess } from "../../serving/sign/budget.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone, zoneNode, zoneSoa } from "../../serving/table/zone-records.ts";
import { PROVIDERS_MAX } from "../../steering/geo/providers.ts";
import { findResource, findZoneByApex } from "../../steering/resource/changes.ts";
import { checkPlanRows } from "../../steering/resource/check/check-limits.ts";
import { pathOfKey, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { pathText, placeNowhere } from "../../steering/resource/place.ts";
import { findSteeredRows } from "../../steering/resource/steered-names.ts";
import type { DesiredState, GeoMap, SteeredName } from "../../steering/resource/types.ts";
import { listNewUnequalShares } from "../../steering/rules/families.ts";
import { compileMap } from "../compile/map.ts";
import { readZone } from "../compile/unbuilt-zone.ts";
import type { CoreView } from "../core/state.ts";

const isError = (finding: Fault): boolean => severityOf(finding) === "error";

/**
 * The faults of records at the steered name itself. A change with `replacesRecords` deletes these
 * records.
 */
const REPLACEABLE_FAULTS: readonly Fault["key"][] = ["ZONE_STEERED_STATIC", "ZONE_STEERED_CNAME"];

/**
 * Returns the errors that a steered name (`key.id`) newly causes in its zone (`key.parent`). It
 * runs the zone checks on a small zone, made of the nodes from the apex down to the name, so the
 * size of the real zone does not matter.
 */
export function findSteeredNameErrors(
  { table, control }: Pick<Memory, "table" | "control">,
  key: ResourceKey,
  states: readonly [before: DesiredState, after: DesiredState],
  replacesRecords: boolean,
): FieldError[] {
  // The served zone without its signing, or null if the table does not have it.
  const header = sourceZone(table, currentRoot(control), nameFromText(key.parent)!);
  if (header === null) return [];

  const owner = nameFromText(key.id)!;
  const findSteering = (state: DesiredState) =>
    findSteeredRows(findZoneByApex(state, key.parent)?.steered ?? [], key.id);
  const dropsAlias = replacesRecords && replacesAlias(findSteering(states[1]));

  // The RRsets of the name and of its ancestors up to the apex. Each step drops the first label.
  const rrsets: RRset[] = [];
  for (let name = owner; name.length >= header.apex.length; name = name.subarray(1 + name[0]!)) {
    const node = zoneNode(table, header, name);
    const isKept = ({ type }: RRset): boolean =>
      !(name === owner && dropsAlias && type === Type.ALIAS);
    if (node !== null) rrsets.push(...node.rrsets.values().filter(isKept), ...node.signatures);
  }

  // A shortcut for large requests: most names have no records of their own, and none but the apex
  // above them. All owners lie on one path, so the length identifies them. A conflict needs records
  // at the name itself, records between it and the apex, a DNAME, or signatures.
  const mayConflict = ({ owner: { length }, type }: RRset): boolean =>
    length === owner.length ||
    length > header.apex.length ||
    type === Type.DNAME ||
    type === Type.RRSIG;
  if (!rrsets.some(mayConflict)) return [];

  const octets = Buffer.from([...generateMasterFile(zoneSoa(table, header), rrsets)].join(""));
  const isReplaced = (fault: Fault) => replacesRecords && REPLACEABLE_FAULTS.includes(fault.key);
  const [before, after] = states.map((state) => {
    const steered = findSteering(state);
    const { faults } = readZone({ apex: key.parent, file: "zone", octets, steered });
    const errors = faults.filter((fault) => isError(fault) && !isReplaced(fault));
    // The line numbers refer to no real file.
    return errors.map(({ detail }) => detail.replace(/( file)? at zone:\d+/, ""));
  });

  const field = pathText(pathOfKey(key));
  return after!.filter((detail) => !before!.includes(detail)).map((detail) => ({ field, detail }));
}

/** Returns the RRsets that these steered names would replace, with empty RDATA. */
export function listReplacedRRsets(
  { table, control }: Pick<Memory, "table" | "control">,
  apex: string,
  names: readonly SteeredName[],
): RRset[] {
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  return [...Map.groupBy(names, ({ owner }) => owner)].flatMap(([owner, ownerNames]) => {
    const steered = ownerNames.flatMap(({ types }) => types.map(typeNumber));
    const node = header && zoneNode(table, header, nameFromText(owner)!);
    return [...(node?.rrsets.values() ?? [])]
      .filter(
        ({ type }) =>
          isSteeredAway(steered, type) || (type === Type.ALIAS && replacesAlias(ownerNames)),
      )
      .map((rrset) => ({ ...rrset, owner: rrset.owner.slice(), rdatas: [] }));
  });
}

/** An ALIAS gives the addresses of both families, so steering either of them replaces it. */
const replacesAlias = (names: readonly SteeredName[]): boolean =>
  names.some(({ types }) => types.some((type) => ["A", "AAAA", "CNAME"].includes(type)));

/** An upper bound for the regions of a country database. */
const COUNTRIES_MAX = 300;

/**
 * Checks that changed maps compile, and that the number of plans stays within its limit. A map is
 * compiled without its databases, which would take seconds. A request can name only files that are in use (guards.ts).
 */
export function findMapAndPlanErrors(
  core: Pick<CoreView, "maps">,
  before: DesiredState,
  { maps, pops, policies }: DesiredState,
): FieldError[] {
  if (maps === before.maps && policies === before.policies) return [];

  const errors: FieldError[] = [];
  const report = (field: string, faults: readonly Fault[]): void => {
    for (const { detail } of faults.filter(isError)) errors.push({ field, detail });
  };

  const regionCounts = new Map<string, number>();
  // An unchanged map has the regions that it was compiled with. For a changed one they are
  // estimated: those of the map without databases, plus what its ASNs, providers and database may
  // add.
  for (const map of maps) {
    const compiled = core.maps.get(map.id)?.regions.length ?? 0;
    regionCounts.set(map.id, compiled);
    if (map === findResource(before.maps, map.id)) continue;

    const { id, granularity, networks, defaultLocation } = map;
    const files = { cityFile: "", countryFile: "", asnFile: "" };
    const bare: GeoMap = { id, ...files, granularity, networks, asns: [], defaultLocation };
    // `placeNowhere` gives the faults an empty place, since the map is in no file.
    const { faults, regions } = compileMap({ map: bare, pops, place: placeNowhere("")([]) });
    report(pathText(["maps", id]), faults);
    const providers = map.splitsProviders ? PROVIDERS_MAX : 0;
    regionCounts.set(
      id,
      regions.length + map.asns.length + providers + estimateDatabaseRegions(core, map),
    );
  }

  report("policies", checkPlanRows(policies, regionCounts, placeNowhere("")));
  return errors;
}

/**
 * Checks the budget of signatures. A change that needs no more than before passes, because it may
 * be a step back towards the limit.
 */
export function findSignatureBudgetErrors(
  [before, after]: readonly [DesiredState, DesiredState],
  variantsMax: number,
): FieldError[] {
  const budget = computeSignatureBudget(after);
  const detail = describeBudgetExcess(budget, variantsMax);
  if (detail === null || budget.signatures <= computeSignatureBudget(before).signatures) return [];
  return [{ field: pathText(["policies", budget.largest!.policy]), detail }];
}

/**
 * Finds the policies that newly split clients between pools of different address families without the option `families`,
 * such as 90 % to a pool with only IPv4 and 10 % to one with IPv6 too.
 */
export function findFamilyErrors(states: readonly [DesiredState, DesiredState]): FieldError[] {
  return listNewUnequalShares(...states).map(({ id, detail }) => ({
    field: pathText(["policies", id]),
    detail,
  }));
}

/**
 * Estimates the regions that a database adds. The built-in one adds one for each country, or two if
 * the map is finer. A country file adds one for each country. For a city file, the compiled maps
 * that use the same one are the guide.
 */
function estimateDatabaseRegions({ maps }: Pick<CoreView, "maps">, map: GeoMap): number {
  if (map.isBuiltin) return (map.granularity === "country" ? 1 : 2) * COUNTRIES_MAX;
  if (map.cityFile === "") return map.countryFile === "" ? 0 : COUNTRIES_MAX;
  // `source[0]` is the configuration that a map was compiled from.
  const alike = [...maps.values()].filter(({ source }) => source[0].cityFile === map.cityFile);
  return Math.max(COUNTRIES_MAX, ...alike.map(({ regions }) => regions.length));
}
