// SPDX-License-Identifier: Apache-2.0
/** Lists the data that a policy may answer with, so that a search finds steered names by it. */
import { addressFromText, addressText } from "../../../base/common/address.ts";
import { getOrCompute } from "../../../base/common/remembered.ts";
import { Type, typeNumber } from "../../../dns/protocol/iana.ts";
import { collectPolicyReach } from "../../../steering/resource/chain.ts";
import { createPolicyFinder, findResource } from "../../../steering/resource/changes.ts";
import type { DesiredState, Endpoint } from "../../../steering/resource/types.ts";

export type Steering = Pick<DesiredState, "policies" | "pools">;

/**
 * Returns a test for whether any endpoint of a policy, healthy or not, has matching data of a type.
 * Results are cached, because a million names may share a policy.
 */
export function createPolicyDataTest(
  { policies, pools }: Steering,
  matches: (text: string) => boolean,
): (policy: string, type: number) => boolean {
  const finder = createPolicyFinder(policies);
  const [byPolicy, byPool] = [new Map<string, boolean>(), new Map<string, boolean>()];
  const isInPool = (id: string, type: number): boolean =>
    getOrCompute(byPool, `${type} ${id}`, () => {
      const { endpoints = [] } = findResource(pools, id) ?? {};
      return endpoints.some((endpoint) => listEndpointData(endpoint, type).some(matches));
    });

  return (id, type) =>
    getOrCompute(byPolicy, `${type} ${id}`, () => {
      const policy = finder.get(id);
      const used = policy === undefined ? [] : [...collectPolicyReach(policy, finder).pools];
      return used.some((pool) => isInPool(pool, type));
    });
}

function listEndpointData({ v4, v6, target, host, records = [] }: Endpoint, type: number) {
  const names = [target ?? [], host ?? []].flat();
  if (type !== Type.A && type !== Type.AAAA)
    return [...names, ...records.flatMap((set) => (typeNumber(set.type) === type ? set.data : []))];

  const address = type === Type.A ? v4 : v6;
  return address === null ? names : [...names, addressText(addressFromText(address)!)];
}
