// SPDX-License-Identifier: Apache-2.0
/**
 * Packs a new configuration for the failover thread, and unpacks it there. A resource that this
 * thread already has is sent as its index in the previous configuration. That saves a copy, and
 * preserves the object's identity, on which cached results depend.
 */

import { alignRows } from "../../base/common/sorted-list.ts";
import { extractSteeringRules, RULE_PARTS } from "../../steering/planning/state.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { reusePool } from "../../steering/resource/reuse-pool.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Part = (typeof RULE_PARTS)[number];

export type SentRules = Omit<DesiredState, Part> & Record<Part, readonly (object | number)[]>;

export function packRules(state: DesiredState, previous: DesiredState): SentRules {
  const sent: SentRules = { loads: [], ...extractSteeringRules(state) };
  for (const part of RULE_PARTS) {
    const list: readonly { readonly id: string }[] = state[part] ?? [];
    const oldIndexes = alignRows(previous[part] ?? [], list, ({ id }) => id);
    sent[part] = list.map((resource, i) => (oldIndexes[i]! < 0 ? resource : oldIndexes[i]!));
  }
  return sent;
}

export function unpackRules(sent: SentRules, previous: DesiredState): DesiredState {
  const state = { ...sent };
  for (const part of RULE_PARTS) {
    const [list, oldList = []] = [sent[part], previous[part]];
    const isSame = list.length === oldList.length && list.every((entry, i) => entry === i);
    state[part] = isSame
      ? oldList
      : list.map((entry) => (typeof entry === "number" ? oldList[entry]! : entry));
  }

  const { pools, ...others } = state as DesiredState;
  if (pools === previous.pools) return { ...others, pools };
  return {
    ...others,
    pools: pools.map((pool) => reusePool(pool, findResource(previous.pools, pool.id))),
  };
}
