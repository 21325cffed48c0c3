// SPDX-License-Identifier: Apache-2.0
/**
 * A configuration on its way to the failover thread. A resource that this thread has already is sent as its
 * index there. That saves the copy, and keeps the object, by which all that was computed from it is found.
 */

import { alignRows } from "../../base/common/sorted-list.ts";
import { RULE_PARTS, steeringRules } from "../../steering/planning/state.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { reusePool } from "../../steering/resource/reuse-pool.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Part = (typeof RULE_PARTS)[number];

export type SentRules = Omit<DesiredState, Part> & Record<Part, readonly (object | number)[]>;

export function packRules(state: DesiredState, before: DesiredState): SentRules {
  const sent: SentRules = { loads: [], ...steeringRules(state) };
  for (const part of RULE_PARTS) {
    const list: readonly { readonly id: string }[] = state[part] ?? [];
    const places = alignRows(before[part] ?? [], list, ({ id }) => id);
    sent[part] = list.map((resource, i) => (places[i]! < 0 ? resource : places[i]!));
  }
  return sent;
}

export function unpackRules(sent: SentRules, before: DesiredState): DesiredState {
  const state = { ...sent };
  for (const part of RULE_PARTS) {
    const [list, old = []] = [sent[part], before[part]];
    const isSame = list.length === old.length && list.every((entry, i) => entry === i);
    state[part] = isSame
      ? old
      : list.map((entry) => (typeof entry === "number" ? old[entry]! : entry));
  }
  const { pools, ...others } = state as DesiredState;
  return {
    ...others,
    pools: pools.map((pool) => reusePool(pool, resourceOf(before.pools, pool.id))),
  };
}
