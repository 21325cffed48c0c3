// SPDX-License-Identifier: Apache-2.0
/**
 * The members of a host endpoint share its weight (src/steering/discovery/hosts.ts).
 *
 * Invariants
 *   M1  In each family, the members that answer have together exactly the weight of the written
 *       endpoint. So its share of the clients does not depend on how many addresses it has, or on
 *       how many of them work. Only a slow start of a very small weight is rounded up.
 */
import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointIndex } from "./endpoints.ts";

/** What a member of a group takes now. */
export interface MemberShare {
  /** Steps of its slow start that it has taken: RAMP_STEPS is all of its weight. */
  readonly ramp: number;
  /** endpointFlags that it answers with; 0 takes nothing. */
  readonly answers: number;
  /** Of a member of a host endpoint: what it has instead of weight × ramp. */
  readonly part?: number;
  /** Of a host endpoint: endpointFlags that its members answer with. */
  readonly byMembers?: number;
}

/** endpointFlags in which a written endpoint has clients, itself or by its members. */
export function servedFlags({ answers, byMembers = 0 }: MemberShare): number {
  return answers | byMembers;
}

/** `shares` of the endpoints of a group, with `part` and `byMembers`. */
export function divideWeights(
  endpoints: readonly number[],
  index: EndpointIndex,
  shares: readonly MemberShare[],
): readonly MemberShare[] {
  const parentOf = (i: number): number | undefined => index.endpoints[endpoints[i]!]!.parent;
  if (endpoints.every((_, i) => parentOf(i) === undefined)) return shares;
  const members = Map.groupBy(endpoints.keys(), parentOf);
  const divided = [...shares];
  endpoints.forEach((written, at) => {
    const own = members.get(written);
    if (own === undefined) return;
    const weight = Math.max(1, index.endpoints[written]!.endpoint.weight);
    let [byMembers, ramp] = [0, 0];
    for (const flag of [endpointFlags.V4, endpointFlags.V6]) {
      const serving = own.filter((i) => (shares[i]!.answers & flag) !== 0);
      if (serving.length > 0) byMembers |= flag;
      const parts = divide(
        weight,
        serving.map((i) => shares[i]!.ramp),
      );
      serving.forEach((i, n) => {
        ramp = Math.max(ramp, shares[i]!.ramp);
        divided[i] = { ...shares[i]!, part: parts[n]! };
      });
    }
    divided[at] = { ...shares[at]!, ramp: ramp || shares[at]!.ramp, byMembers };
  });
  return divided;
}

/** Whole numbers in proportion to `ramps`. One member at full strength is enough for the whole weight. */
function divide(weight: number, ramps: readonly number[]): readonly number[] {
  let left = weight * Math.max(...ramps);
  let rampsLeft = ramps.reduce((sum, ramp) => sum + ramp, 0);
  return ramps.map((ramp, i) => {
    // Each of those that follow needs at least 1.
    const most = left - (ramps.length - 1 - i);
    const part = Math.max(1, Math.min(most, Math.round((left * ramp) / rampsLeft)));
    left -= part;
    rampsLeft -= ramp;
    return part;
  });
}
