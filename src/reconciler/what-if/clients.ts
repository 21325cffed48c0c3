// SPDX-License-Identifier: Apache-2.0
/** Sums up clients by their regions before and after a change, since all clients of a region get the same plan. */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Region } from "../../steering/geo/types.ts";
import { listAllRegions, type Pair } from "../../steering/planning/moves/compare.ts";
import { type Admitted, findRefusingTrial } from "./admitted.ts";
import type { SampleClient } from "./samples.ts";

/** An index into its lists stands for all clients with these two regions. */
export interface Clients {
  readonly regions: Pair<ArrayLike<number>>;
  /** The fraction of all clients. */
  readonly parts: ArrayLike<number>;
  /** The side whose `allowQuery` refuses them, or -1. */
  readonly refusing: number;
}

export function groupClients<C extends SampleClient>(
  clients: readonly C[],
  locate: (client: C) => Pair<number>,
  admitted?: Admitted,
): readonly Clients[] {
  const bySide = Map.groupBy(clients, ({ address }) =>
    admitted === undefined ? -1 : findRefusingTrial(admitted, address),
  );
  return Array.from(bySide, ([refusing, alike]) => {
    const [before, after, parts]: [number[], number[], number[]] = [[], [], []];
    const indexOf = new Map<string, number>();
    for (const client of alike) {
      const [old, next] = locate(client);
      const index = getOrCompute(indexOf, `${old} ${next}`, () => indexOf.size);
      [before[index], after[index], parts[index]] = [old, next, (parts[index] ?? 0) + client.part];
    }
    return { regions: [before, after] as const, parts, refusing };
  });
}

/** All clients of a map that does not change, by the number of addresses. */
export const weighRegions = remembered((regions: readonly Region[]): readonly Clients[] => {
  const total = regions.reduce((sum, { addresses = 1 }) => sum + addresses, 0);
  const all = listAllRegions(regions);
  const parts = regions.map(({ addresses = 1 }) => addresses / total);
  return [{ regions: [all, all], parts, refusing: -1 }];
});
