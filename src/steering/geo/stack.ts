// SPDX-License-Identifier: Apache-2.0
/**
 * Stacks the layers of one address family into one partition of slots, and splits the networks of
 * dynamic records and large providers. build.ts has the order of the layers, and defines `Steps`.
 */

import { nameProviderRegion } from "../../base/common/provider-region.ts";
import { isRecordRegion, namePlacedRegion } from "../../base/common/record-network.ts";
import { geoLayers, REGION_COUNT_MAX } from "./layers.ts";
import {
  combineSteps,
  NONE,
  overlaySteps,
  type Steps,
  stepsFromNetworks,
  sweepSteps,
} from "./partition.ts";
import { type Prefix, parsePrefix } from "./prefix.ts";
import { privatePrefixes } from "./private.ts";
import { chooseProviders } from "./providers.ts";
import { type PrefixValue, stepsOfPrefixes } from "./rules.ts";
import { DEFAULT_SLOT, type FoldInput, PRIVATE_SLOT, type Slot } from "./slots.ts";
import type { WalkedDatabase } from "./types.ts";

const privateList: readonly PrefixValue[] = privatePrefixes.map((text) => ({
  prefix: parsePrefix(text) as Prefix,
  value: PRIVATE_SLOT,
}));

/** The partition of one address family at three stages. */
interface Layers {
  /** The database and the geofeeds only. */
  readonly geo: Steps;
  /** All layers but the operator's networks. */
  readonly located: Steps;
  /** All layers. */
  readonly folded: Steps;
}

/**
 * The layers that are lists of networks, each with its slot. `nets` are the operator's networks.
 */
interface Lists extends Readonly<Record<"resolvers" | "nets", readonly PrefixValue[]>> {
  readonly feeds: readonly (readonly PrefixValue[])[];
}

/**
 * Stacks the layers of one family, the weakest first. `geoSlots` and `asnSlots` give the slot of
 * each record of their database.
 */
export function foldFamily(
  input: FoldInput,
  family: 4 | 6,
  geoSlots: Uint32Array,
  asnSlots: Uint32Array,
  { feeds, resolvers, nets }: Lists,
): Layers {
  const geo = feeds.reduce(
    (under, feed) => overlaySteps(under, stepsOfPrefixes(feed, family)),
    stepsOfDatabase(input.geo, family, geoSlots, DEFAULT_SLOT),
  );
  let folded = resolvers.length === 0 ? geo : overlaySteps(geo, stepsOfPrefixes(resolvers, family));
  // A map without ASN rules skips the costly pass over the ASN database.
  if (asnSlots.some((slot) => slot !== NONE)) {
    folded = overlaySteps(folded, stepsOfDatabase(input.asn, family, asnSlots, NONE));
  }
  const located = overlaySteps(folded, stepsOfPrefixes(privateList, family));
  return { geo, located, folded: overlaySteps(located, stepsOfPrefixes(nets, family)) };
}

/**
 * Splits each network of a dynamic record into one slot per place that it covers. Most policies of
 * the map have no row for that network, and need the place of each client, not that of most of the
 * network.
 */
export function splitRecordNetworks(slots: Slot[], v4: Layers, v6: Layers): [Steps, Steps] {
  // By slot: the places that its network covers. Null if the slot is not that of a dynamic record.
  const placesBySlot = slots.map(({ name }) => (isRecordRegion(name) ? new Set<string>() : null));
  if (placesBySlot.every((places) => places === null)) return [v4.folded, v6.folded];

  // `under` is the slot that the address would have without the operator's networks.
  for (const { folded, located } of [v4, v6]) {
    sweepSteps(folded, located, (_high, _low, slot, under) =>
      placesBySlot[slot]?.add(slots[under]!.name),
    );
  }

  // By slot: the new slot for each of its places. A network in only one place keeps its name.
  const parts = placesBySlot.map((places, slot) => {
    if (places === null) return null;
    const { name: network, layer } = slots[slot]!;
    const addPart = (place: string): [string, number] => {
      const name = places.size === 1 ? network : namePlacedRegion(network, place);
      return [place, slots.push({ name, layer, place }) - 1];
    };
    return new Map([...places].map(addPart));
  });

  const findPart = (slot: number, under: number): number =>
    parts[slot]?.get(slots[under]!.name) ?? slot;
  const split = ({ folded, located }: Layers): Steps => combineSteps(folded, located, findPart);
  return [split(v4), split(v6)];
}

/**
 * Gives large providers slots of their own. Networks of rules, of listed resolvers and of unknown
 * clients are not split.
 */
export function splitProviders(
  { map, asn }: FoldInput,
  slots: Slot[],
  v4: Steps,
  v6: Steps,
): [Steps, Steps] {
  if (!map.splitsProviders || asn === null) return [v4, v6];

  // The values of these steps are AS numbers, not slots.
  const asnByRecord = Uint32Array.from(asn.records, (record) => record.asn || NONE);
  const asnsV4 = stepsOfDatabase(asn, 4, asnByRecord, NONE);
  const asnsV6 = stepsOfDatabase(asn, 6, asnByRecord, NONE);
  // By slot: its path, or "" if it is not to be split.
  const places = slots.map(({ name, layer }) =>
    layer >= geoLayers.CONTINENT && layer <= geoLayers.CITY ? name : "",
  );
  const room = Math.max(0, REGION_COUNT_MAX - slots.length);

  // By slot and AS number: the new slot of that provider.
  const bySlot: Map<number, number>[] = [];
  for (const { slot, parent, asn: number } of chooseProviders(v4, asnsV4, places).slice(0, room)) {
    (bySlot[slot] ??= new Map()).set(number, slots.length);
    slots.push({ name: nameProviderRegion(parent, number), layer: slots[slot]!.layer, parent });
  }

  const findSlot = (slot: number, number: number): number => bySlot[slot]?.get(number) ?? slot;
  return [combineSteps(v4, asnsV4, findSlot), combineSteps(v6, asnsV6, findSlot)];
}

/**
 * Partitions one family by the database. `slots` gives each record's value, and `otherwise` fills
 * the gaps.
 */
export function stepsOfDatabase(
  database: WalkedDatabase | null,
  family: 4 | 6,
  slots: Uint32Array,
  otherwise: number,
): Steps {
  const empty = { highs: new Uint32Array(0), lows: null, lengths: new Uint8Array(0) };
  if (database === null) return stepsFromNetworks(empty, () => otherwise, otherwise);

  const isV4 = family === 4;
  const records = isV4 ? database.v4Records : database.v6Records;
  const networks = {
    highs: isV4 ? database.v4Starts : database.v6High,
    lows: isV4 ? null : database.v6Low,
    lengths: isV4 ? database.v4Lengths : database.v6Lengths,
  };

  const valueAt = (i: number): number => {
    const slot = slots[records[i]!]!;
    return slot === NONE ? otherwise : slot;
  };
  return stepsFromNetworks(networks, valueAt, otherwise);
}
