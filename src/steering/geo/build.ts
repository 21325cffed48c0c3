// SPDX-License-Identifier: Apache-2.0
/**
 * Builds a map, which assigns every client address to a region. It *folds* geographic databases and
 * the operator's rules into one partition of the address space. Where layers overlap, the stronger
 * one wins:
 *
 *   default < continent < country < subdivision < city < geofeeds < resolvers < ASN < private < operator networks
 *
 * The first five come from one database with the most exact location of each network, so they form
 * one layer of disjoint networks. Networks of resolvers get the location of their users instead of
 * their own. Private blocks override ASNs, because a database that places 10.0.0.0/8 is wrong. A
 * network of a dynamic record is split by the places that it covers. A layer is held as `Steps`:
 * sorted start addresses, each with a value that lasts until the next start. A *path* names a
 * place, such as `EU/DE`.
 *
 * Invariants
 *   B1  Neighbours with the same region are merged before they become ECS scopes, and no scope
 *       covers a network with another answer (RFC 7871 §7.2.1).
 *   B2  The result depends on the contents of the input, not on the order of rules or records.
 *   B3  The regions are `default` and those that contain at least one network.
 */

import { hasError } from "../../base/common/faults.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import { geoLayers, leafValue, REGION_COUNT_MAX } from "./layers.ts";
import { type Cover, coverFromSteps, type Steps } from "./partition.ts";
import { type Placement, placeRules } from "./places.ts";
import { buildPathAliases, computeMeanCoordinates, pointOfPath } from "./regions.ts";
import { addMapFault, type Findings, readAsnRules, readNetworkRules } from "./rules.ts";
import {
  addFeedSlots,
  addGeoSlots,
  addResolverSlots,
  addRuleSlots,
  DEFAULT_SLOT,
  type FoldInput,
  findAsnSlots,
  type Slot,
} from "./slots.ts";
import { foldFamily, splitProviders, splitRecordNetworks } from "./stack.ts";
import type { FoldedMap, Region } from "./types.ts";

/**
 * Pure. It takes about half a second per million networks. Its faults are the rows MAP_… of the
 * catalogue.
 */
export function foldMap(input: FoldInput): Result<FoldedMap> {
  // The steps: add slots for all sources; stack the layers of each family; find the places of the
  // rules; split regions by record networks and providers; number the regions in use; cut the steps
  // into CIDR networks.
  const { map, geo } = input;
  const place = input.place ?? { file: "", line: 0, column: 0 };
  const findings: Findings = { faults: [], place, mapId: map.id };

  const slots: Slot[] = [
    { name: "default", layer: geoLayers.DEFAULT },
    { name: "default", layer: geoLayers.PRIVATE },
  ];
  const geoSlots = addGeoSlots(input, slots, findings);
  const asnRuleSlots = addRuleSlots("asn", map.asns, geoLayers.ASN, slots, findings);
  const netRuleSlots = addRuleSlots("net", map.networks, geoLayers.NETWORK, slots, findings);
  const slotByAsn = readAsnRules(map.asns, asnRuleSlots, findings);
  const nets = readNetworkRules(map.networks, netRuleSlots, findings);
  const asnSlots = findAsnSlots(input, slotByAsn, findings);
  const resolvers = addResolverSlots(input, slots);
  // By path: the mean coordinates, and the other spelling (subdivision by name or by code).
  const [means, aliases] = [
    computeMeanCoordinates(geo),
    buildPathAliases(geo, map.granularity, input.stateCodes),
  ];
  const lists = { feeds: addFeedSlots(input, means, aliases, slots), resolvers, nets };

  const v4 = foldFamily(input, 4, geoSlots, asnSlots, lists);
  const v6 = foldFamily(input, 6, geoSlots, asnSlots, lists);

  const slotPaths = slots.map((slot) => (slot.name === "default" ? "" : slot.name));
  const placed = placeRules({ map, pops: input.pops, means, v4, v6, slotPaths, findings });
  if (hasError(findings.faults)) return bad(findings.faults);

  const [stepsV4, stepsV6] = splitProviders(input, slots, ...splitRecordNetworks(slots, v4, v6));
  const byName = new Map(slots.map((slot) => [slot.name, slot]));
  const names = listUsedNames(slots, [stepsV4, stepsV6]);
  if (names.length > REGION_COUNT_MAX) {
    const detail = `the map has ${names.length} regions: choose a coarser granularity than ${map.granularity}`;
    addMapFault(findings, "MAP_REGIONS_TOO_MANY", detail);
    return bad(findings.faults);
  }

  const indexes = new Map(names.map((name, i) => [name, i]));
  // By slot: the index of its region and its layer, packed. An unused slot may get region 0.
  const leafWords = slots.map((slot) => leafValue(indexes.get(slot.name) ?? 0, slot.layer));
  // Maps tell apart all 32 bits of an IPv4 address, and the first 64 of an IPv6 address.
  const coverV4 = coverFromSteps(stepsV4, 32);
  const coverV6 = coverFromSteps(stepsV6, 64);

  // A region that was split off copies the location and coordinates of its `parent` or `place`.
  const buildRegion = (name: string): Region => {
    const { parent, place } = byName.get(name)!;
    if (parent !== undefined) return { ...buildRegion(parent), name, parent };
    if (place === "default") return { ...buildRegion(place), name, isUnplaced: true };
    if (place !== undefined) return { ...buildRegion(place), name };

    const alias = aliases.get(name);
    const region = placed.get(name) ?? regionOfPath(name, pointOfPath(name, means));
    return alias === undefined ? region : { ...region, alias };
  };

  const folded: FoldedMap = {
    regions: names.map(buildRegion),
    v4Starts: coverV4.highs,
    v4Leaves: buildLeaves(coverV4, leafWords),
    v6High: coverV6.highs,
    v6Low: coverV6.lows,
    v6Leaves: buildLeaves(coverV6, leafWords),
  };
  return good(folded, findings.faults);
}

/** Lists the region names that some network has, and `default` (B3), sorted by code units. */
function listUsedNames(slots: readonly Slot[], families: readonly Steps[]): readonly string[] {
  const used = new Uint8Array(slots.length);
  used[DEFAULT_SLOT] = 1;
  for (const { values } of families) {
    for (let i = 0; i < values.size; i += 1) used[values.items[i]!] = 1;
  }
  return [...new Set(slots.filter((_, i) => used[i] === 1).map((slot) => slot.name))].toSorted(
    byCodeUnit,
  );
}

function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function regionOfPath(path: string, point: Placement["point"]): Region {
  const latitude = point?.latitude ?? null;
  return { name: path, location: path, latitude, longitude: point?.longitude ?? null };
}

/**
 * Packs a leaf for each network: the region in bits 0..15, the prefix length in bits 16..23, and
 * the layer above them. `leafWords` has region and layer by slot.
 */
function buildLeaves(cover: Cover, leafWords: readonly number[]): Uint32Array {
  const leaves = new Uint32Array(cover.values.length);
  for (let i = 0; i < leaves.length; i += 1) {
    leaves[i] = leafWords[cover.values[i]!]! | (cover.lengths[i]! << 16);
  }
  return leaves;
}
