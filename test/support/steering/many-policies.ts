// SPDX-License-Identifier: Apache-2.0
/** A small CDN with enough policies and regions to share rows. */
import { nextRandom, type Prng } from "../prng.ts";

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
export const mapping = <T>(prefix: string, count: number, make: (i: number) => T) =>
  Object.fromEntries(range(count).map((i) => [`${prefix}${i}`, make(i)]));

export const POPS = 6;

/** Region `i` has the network 10.i.0.0/16. Pool `k` lacks POP `k`, and the last pool has IPv6. */
export function createSections(policies: number, regions: number) {
  const listEndpoints = (pool: number) =>
    mapping("e", 2 * (POPS - 1), (i) => ({
      pop: `pop${(pool + 1 + (i >> 1)) % POPS}`,
      v4: `198.18.${pool}.${i}`,
      capacity: 100,
      ...(pool === 2 && { v6: `2001:db8::${i}` }),
    }));
  const networks = mapping("r", regions, (i) => ({
    prefixes: [`10.${i}.0.0/16`],
    latitude: 40 + (i % 7),
    longitude: (i * 11) % 53,
  }));

  return {
    pops: mapping("pop", POPS, (i) => ({ latitude: 40 + i, longitude: 10 * i })),
    maps: { world: { networks, default: "EU" } },
    pools: mapping("pool", 3, (pool) => ({ endpoints: listEndpoints(pool) })),
    policies: mapping<object>("n", policies, () => ({ pool: "pool0" })),
    zones: { "a.test": { file: "a.zone", steer: mapping("n", policies, (i) => `n${i}`) } },
  };
}

/** Few choices, so that drawn policies often have parts in common. It may name the policy `n0`. */
export function drawPolicy(random: Prng, mayName = true): object {
  const oneOf = <T>(...list: T[]): T => list[nextRandom(random) % list.length]!;
  const drawList = () =>
    oneOf<unknown>(
      "pool0",
      "pool1",
      "pool2",
      ["pool0", "pool1"],
      ["pool0", "pool2"],
      ["pool2", "pool0"],
      ["pool2", "pool1"],
      [{ pool0: 3, pool1: 1 }, "pool2"],
      mayName ? ["pool1", "policy:n0"] : "pool0",
    );
  return {
    match: { ...oneOf({}, { "net/r1": drawList() }, { EU: drawList() }), default: drawList() },
    ...oneOf<object>(
      {},
      {},
      {},
      { ttlSecs: 77 },
      { spread: 2 },
      { order: "weight" },
      { families: "together" },
      { skip: 1 },
      { fence: true },
      { allDown: "none" },
      { slowStartSecs: 7 },
    ),
  };
}
