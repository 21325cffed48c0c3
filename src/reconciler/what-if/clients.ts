// SPDX-License-Identifier: Apache-2.0
/** Sums up clients by their regions before and after a change, since all clients of a region get the same plan. */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../../steering/geo/types.ts";
import { listAllRegions, type Pair } from "../../steering/planning/moves/compare.ts";
import { type Admitted, findRefusingTrial } from "./admitted.ts";
import type { SampleClient } from "./samples.ts";

/** Parallel lists: `parts[i]` of all clients are in the region `regions[0][i]` before, and in `regions[1][i]` after. */
export interface Clients {
  readonly regions: Pair<ArrayLike<number>>;
  readonly parts: ArrayLike<number>;
  /** 0 if `allowQuery` refuses them before the change, 1 if after it. */
  readonly refusingSide: number | null;
}

export function groupClients<C extends SampleClient>(
  clients: readonly C[],
  locate: (client: C) => Pair<number>,
  admitted?: Admitted,
): readonly Clients[] {
  const bySide = Map.groupBy(clients, ({ address }) =>
    admitted === undefined ? null : findRefusingTrial(admitted, address),
  );
  return Array.from(bySide, ([refusingSide, alike]) => {
    const regions: Pair<number[]> = [[], []];
    const parts: number[] = [];
    const indexOf = new Map<string, number>();
    for (const client of alike) {
      const [old, next] = locate(client);
      const index = getOrCompute(indexOf, `${old} ${next}`, () => indexOf.size);
      regions[0][index] = old;
      regions[1][index] = next;
      parts[index] = (parts[index] ?? 0) + client.part;
    }
    return { regions, parts, refusingSide };
  });
}

/** All clients of a map that does not change, by the number of addresses. */
export const weighRegions = remembered((regions: readonly Region[]): readonly Clients[] => {
  const total = regions.reduce((sum, { addresses = 1 }) => sum + addresses, 0);
  const all = listAllRegions(regions);
  const parts = regions.map(({ addresses = 1 }) => addresses / total);
  return [{ regions: [all, all], parts, refusingSide: null }];
});
