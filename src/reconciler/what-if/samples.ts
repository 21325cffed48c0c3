// SPDX-License-Identifier: Apache-2.0
/**
 * Representative clients: a few addresses of each region, weighted by the number of addresses in
 * the region. When two maps are compared, each pair of regions gets its own, so a network that
 * changes its region is never missed, even if it is small.
 *
 * Addresses are not users, but they are good enough to compare two configurations. Operators with
 * better data can provide a list of clients (`query-list.ts`).
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import type { MapNetworks } from "../../serving/table/map-networks.ts";
import { v4Octets } from "../../steering/geo/prefix.ts";
import { usedLeaves } from "../../steering/geo/sizes.ts";

export interface SampleClient {
  /** 4 or 16 octets. */
  readonly address: Uint8Array;
  /** Part of all clients; the parts add up to 1. */
  readonly part: number;
}

interface Cell {
  size: number;
  /** Addresses of it that were passed. */
  passed: number;
  picked: number;
  wanted: number;
}

/** Samples one or two maps, each pair once: thousands of policies may use the same. */
export function createSampler(
  count: number,
): (maps: readonly MapNetworks[]) => readonly SampleClient[] {
  const byFirst = new Map<unknown, Map<unknown, readonly SampleClient[]>>();
  return (maps) =>
    getOrCompute(
      getOrCompute(byFirst, maps[0], () => new Map()),
      maps[1],
      () => sampleClients(maps, count),
    );
}

/** About `count` clients. */
export function sampleClients(
  maps: readonly MapNetworks[],
  count: number,
): readonly SampleClient[] {
  const isUsed = usedLeaves(maps.map(({ leaves }) => leaves));
  const cells = new Map<number, Cell>();
  let used = 0;
  walk(maps, (_, size, key, leaves) => {
    const cell = cells.get(key) ?? { size: 0, passed: 0, picked: 0, wanted: 1 };
    cells.set(key, cell);
    if (!leaves.some(isUsed)) return;
    cell.size += size;
    used += size;
  });
  for (const cell of cells.values()) {
    cell.wanted = Math.max(1, Math.round((count * cell.size) / used));
  }
  const samples: SampleClient[] = [];
  walk(maps, (start, size, key, leaves) => {
    const cell = cells.get(key)!;
    if (cell.size > 0 && !leaves.some(isUsed)) return;
    // Evenly through the cell. An unused address has no weight, but shows where it is sent.
    const pace = (cell.size || size) / cell.wanted;
    while (cell.picked < cell.wanted && (cell.picked + 0.5) * pace < cell.passed + size) {
      const at = start + Math.floor((cell.picked + 0.5) * pace - cell.passed);
      samples.push({ address: v4Octets(at), part: cell.size / used / cell.wanted });
      cell.picked += 1;
    }
    cell.passed += size;
  });
  return samples;
}

/** Calls `visit` for each run of addresses that no map divides. */
function walk(
  maps: readonly MapNetworks[],
  visit: (start: number, size: number, key: number, leaves: readonly number[]) => void,
): void {
  const at = maps.map(() => 0);
  // A map has a million runs, so nothing is allocated for one.
  const leaves = maps.map(() => 0);
  const findEnd = (i: number): number => maps[i]!.starts[at[i]! + 1] ?? 2 ** 32;
  for (let start = 0; start < 2 ** 32; ) {
    let end = 2 ** 32;
    let key = 0;
    for (let i = 0; i < maps.length; i += 1) {
      end = Math.min(end, findEnd(i));
      leaves[i] = maps[i]!.leaves[at[i]!]!;
      key = key * 0x10000 + (leaves[i]! & 0xffff);
    }

    visit(start, end - start, key, leaves);
    for (let i = 0; i < maps.length; i += 1) if (findEnd(i) === end) at[i]! += 1;
    start = end;
  }
}
