// SPDX-License-Identifier: Apache-2.0
/**
 * Divides the weight of a host endpoint among its members: the addresses that its host name
 * resolves to (src/steering/discovery/hosts.ts).
 *
 * Invariants
 *   M1  In each family, the members that answer have together exactly the weight of the written
 *       endpoint. So its share of the clients does not depend on how many addresses it has, or on
 *       how many of them work. Only a slow start of a very small weight is rounded up.
 */
import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointIndex } from "./endpoints.ts";

/** How much traffic one endpoint of a group takes now. */
export interface MemberShare {
  /** Steps of its slow start that it has taken: RAMP_STEPS is all of its weight. */
  readonly ramp: number;
  /** The families (endpointFlags) that it answers with. With 0 it gets no clients. */
  readonly answers: number;
  /** For a member of a host endpoint: its effective weight, which replaces weight × ramp. */
  readonly part?: number;
  /** For a host endpoint: the families that its members answer with. */
  readonly byMembers?: number;
}

/** endpointFlags in which a written endpoint has clients, itself or by its members. */
export function servedFlags({ answers, byMembers = 0 }: MemberShare): number {
  return answers | byMembers;
}

/** Returns the `shares` of a group's endpoints with `part` and `byMembers` filled in. */
export function divideWeights(
  endpoints: readonly number[],
  index: EndpointIndex,
  shares: readonly MemberShare[],
): readonly MemberShare[] {
  const parentOf = (i: number): number | undefined => index.endpoints[endpoints[i]!]!.parent;
  if (endpoints.every((_, i) => parentOf(i) === undefined)) return shares;

  const members = Map.groupBy(endpoints.keys(), parentOf);
  const divided = [...shares];
  endpoints.forEach((host, hostPosition) => {
    const hostMembers = members.get(host);
    if (hostMembers === undefined) return;

    const weight = Math.max(1, index.endpoints[host]!.endpoint.weight);
    let [byMembers, ramp] = [0, 0];
    for (const flag of [endpointFlags.V4, endpointFlags.V6]) {
      const serving = hostMembers.filter((i) => (shares[i]!.answers & flag) !== 0);
      if (serving.length > 0) byMembers |= flag;
      const parts = divideByRamps(
        weight,
        serving.map((i) => shares[i]!.ramp),
      );
      serving.forEach((i, n) => {
        ramp = Math.max(ramp, shares[i]!.ramp);
        divided[i] = { ...shares[i]!, part: parts[n]! };
      });
    }
    divided[hostPosition] = {
      ...shares[hostPosition]!,
      ramp: ramp || shares[hostPosition]!.ramp,
      byMembers,
    };
  });
  return divided;
}

/**
 * Divides a weight into integers in proportion to `ramps`. One member at full strength is enough
 * for the whole weight.
 */
function divideByRamps(weight: number, ramps: readonly number[]): readonly number[] {
  let weightLeft = weight * Math.max(...ramps);
  let rampsLeft = ramps.reduce((sum, ramp) => sum + ramp, 0);
  return ramps.map((ramp, i) => {
    // Each of those that follow needs at least 1.
    const most = weightLeft - (ramps.length - 1 - i);
    const part = Math.max(1, Math.min(most, Math.round((weightLeft * ramp) / rampsLeft)));
    weightLeft -= part;
    rampsLeft -= ramp;
    return part;
  });
}
