// SPDX-License-Identifier: Apache-2.0
/**
 * Finds before a change what otherwise only the compilers would find, when it is stored already: steered
 * names that do not fit their zone, maps that cannot be built, and too many plans.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { masterFile } from "../../dns/zone/master.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import type { FieldError } from "../../runtime/http/problem.ts";
import { budgetExcess, budgetOf } from "../../serving/sign/budget.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone, zoneNode, zoneSoa } from "../../serving/table/zone-records.ts";
import { PROVIDERS_MAX } from "../../steering/geo/providers.ts";
import { resourceOf, zoneAt } from "../../steering/resource/changes.ts";
import { checkPlanRows } from "../../steering/resource/check/check.ts";
import { pathOfKey, type ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { pathText, placeNowhere } from "../../steering/resource/place.ts";
import { namesAt } from "../../steering/resource/steered-names.ts";
import type { DesiredState, GeoMap, SteeredName } from "../../steering/resource/types.ts";
import { compileMap } from "../compile/map.ts";
import { readZone } from "../compile/zone.ts";
import type { CoreView } from "../core/state.ts";

const isError = (one: Fault): boolean => severityOf(one) === "error";

/** Records of the name itself, which a change may replace. */
const IN_THE_WAY: readonly Fault["key"][] = ["ZONE_STEERED_STATIC", "ZONE_STEERED_CNAME"];

/** Runs the checks of a zone on the nodes from its apex to the name, so its size does not count. */
export function nameErrors(
  { table, control }: Pick<Memory, "table" | "control">,
  key: ResourceKey,
  states: readonly [before: DesiredState, after: DesiredState],
  replacesRecords: boolean,
): FieldError[] {
  const header = sourceZone(table, currentRoot(control), nameFromText(key.parent)!);
  if (header === null) return [];
  const rrsets: RRset[] = [];
  const owner = nameFromText(key.id)!;
  const dropsAlias =
    replacesRecords && replacesAlias(namesAt(zoneAt(states[1], key.parent)?.steered ?? [], key.id));
  for (let name = owner; name.length >= header.apex.length; name = name.subarray(1 + name[0]!)) {
    const node = zoneNode(table, header, name);
    const isKept = ({ type }: RRset): boolean =>
      !(name === owner && dropsAlias && type === Type.ALIAS);
    if (node !== null) rrsets.push(...node.rrsets.values().filter(isKept), ...node.signatures);
  }
  // Most names of a large request have nothing but the apex above them.
  const matters = ({ owner: { length }, type }: RRset): boolean =>
    length === owner.length ||
    length > header.apex.length ||
    type === Type.DNAME ||
    type === Type.RRSIG;
  if (!rrsets.some(matters)) return [];
  const octets = Buffer.from([...masterFile(zoneSoa(table, header), rrsets)].join(""));
  const [before, after] = states.map((state) => {
    const steered = namesAt(zoneAt(state, key.parent)?.steered ?? [], key.id);
    const { faults } = readZone({ apex: key.parent, file: "zone", octets, steered });
    return faults
      .filter((one) => isError(one) && !(replacesRecords && IN_THE_WAY.includes(one.key)))
      .map(({ detail }) => detail.replace(/( file)? at zone:\d+/, ""));
  });
  const field = pathText(pathOfKey(key));
  return after!.filter((detail) => !before!.includes(detail)).map((detail) => ({ field, detail }));
}

/** The RRsets that steered names of a zone replace, without their records. */
export function setsInTheWay(
  { table, control }: Pick<Memory, "table" | "control">,
  apex: string,
  names: readonly SteeredName[],
): RRset[] {
  const header = sourceZone(table, currentRoot(control), nameFromText(apex)!);
  return [...Map.groupBy(names, ({ owner }) => owner)].flatMap(([owner, own]) => {
    const steered = own.flatMap(({ types }) => types.map(typeNumber));
    const node = header && zoneNode(table, header, nameFromText(owner)!);
    return [...(node?.rrsets.values() ?? [])]
      .filter(
        ({ type }) => isSteeredAway(steered, type) || (type === Type.ALIAS && replacesAlias(own)),
      )
      .map((rrset) => ({ ...rrset, owner: rrset.owner.slice(), rdatas: [] }));
  });
}

/** An ALIAS stands for the addresses of both families. */
const replacesAlias = (names: readonly SteeredName[]): boolean =>
  names.some(({ types }) => types.some((type) => ["A", "AAAA", "CNAME"].includes(type)));

/** A country database has fewer. */
const COUNTRIES_MAX = 300;

/** New maps are built from their rules alone: their databases are in use already. */
export function steeringErrors(
  core: Pick<CoreView, "maps">,
  before: DesiredState,
  { maps, pops, policies }: DesiredState,
): FieldError[] {
  if (maps === before.maps && policies === before.policies) return [];

  const errors: FieldError[] = [];
  const report = (field: string, faults: readonly Fault[]): void => {
    for (const { detail } of faults.filter(isError)) errors.push({ field, detail });
  };
  const counts = new Map<string, number>();
  for (const map of maps) {
    const compiled = core.maps.get(map.id)?.regions.length ?? 0;
    counts.set(map.id, compiled);
    if (map === resourceOf(before.maps, map.id)) continue;
    const { id, granularity, networks, defaultLocation } = map;
    const files = { cityFile: "", countryFile: "", asnFile: "" };
    const bare: GeoMap = { id, ...files, granularity, networks, asns: [], defaultLocation };
    const { faults, regions } = compileMap({ map: bare, pops, place: placeNowhere("")([]) });
    report(pathText(["maps", id]), faults);
    const providers = map.splitsProviders ? PROVIDERS_MAX : 0;
    counts.set(id, regions.length + map.asns.length + providers + regionsOfDatabase(core, map));
  }
  report("policies", checkPlanRows(policies, counts, placeNowhere("")));
  return errors;
}

/** A change that needs no more than before passes: it may be a step back below the limit. */
export function budgetErrors(
  [before, after]: readonly [DesiredState, DesiredState],
  variantsMax: number,
): FieldError[] {
  const budget = budgetOf(after);
  const detail = budgetExcess(budget, variantsMax);
  if (detail === null || budget.signatures <= budgetOf(before).signatures) return [];
  return [{ field: pathText(["policies", budget.largest!.policy]), detail }];
}

/** An estimate, by the maps that have the same database. */
function regionsOfDatabase({ maps }: Pick<CoreView, "maps">, map: GeoMap): number {
  if (map.isBuiltin) return (map.granularity === "country" ? 1 : 2) * COUNTRIES_MAX;
  if (map.cityFile === "") return map.countryFile === "" ? 0 : COUNTRIES_MAX;
  const alike = [...maps.values()].filter(({ source }) => source[0].cityFile === map.cityFile);
  return Math.max(COUNTRIES_MAX, ...alike.map(({ regions }) => regions.length));
}
