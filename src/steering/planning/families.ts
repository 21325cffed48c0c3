// SPDX-License-Identifier: Apache-2.0
/**
 * An address family that cannot be probed is steered like the other family of its endpoint.
 *
 * A name server without IPv6 knows nothing of any IPv6 address. As `unknown`, such an address would stay in
 * the answers when its machine is dead, and take no part in slow starts and load sharing.
 */
import { remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { ways } from "../rules/ways.ts";

const IPV4 = { key: "v4", flag: endpointFlags.V4 } as const;
const IPV6 = { key: "v6", flag: endpointFlags.V6 } as const;
type Family = typeof IPV4 | typeof IPV6;

const areAllProbed = remembered((verdicts: readonly EndpointVerdict[]) =>
  verdicts.every(({ unprobed }) => unprobed === undefined),
);

/**
 * Gives each unprobed family the status of the endpoint's other family. `verdicts` are by endpoint
 * index. Returns the same list if everything can be probed.
 */
export function followOtherFamily(
  { endpoints }: EndpointIndex,
  verdicts: readonly EndpointVerdict[],
): readonly EndpointVerdict[] {
  if (areAllProbed(verdicts)) return verdicts;

  const members = Map.groupBy(verdicts, (_, i) => endpoints[i]!.parent);
  return verdicts.map((verdict, i) => {
    if (verdict.unprobed === undefined) return verdict;
    const [to, from] = verdict.unprobed === IPV4.flag ? [IPV4, IPV6] : [IPV6, IPV4];
    // A state that an operator has forced is kept.
    if (verdict.forced !== null && verdict[to.key] !== "unknown") return verdict;

    const { parent } = endpoints[i]!;
    // A member of a host has one address, and the host works as long as one of the others does.
    const model = findBestVerdict(from, parent === undefined ? [verdict] : members.get(parent)!);
    if (model === undefined) return verdict;

    const isMember = model !== verdict;
    const copyFamilyBit = (flags: number): number =>
      (isMember ? 0 : flags & ~to.flag) | ((flags & from.flag) === 0 ? 0 : to.flag);
    const { lingers, downFor, [from.key]: status } = model;
    const places = Object.entries(downFor ?? {}).map(
      ([place, outage]) =>
        [place, { ...outage, families: copyFamilyBit(outage.families) }] as const,
    );

    return {
      ...model,
      ...(verdict.leaving !== undefined && { leaving: verdict.leaving }),
      [from.key]: verdict[from.key],
      [to.key]: status,
      ...(status === "down" && { status }),
      ...(lingers !== undefined && { lingers: copyFamilyBit(lingers) }),
      ...(downFor !== undefined && { downFor: Object.fromEntries(places) }),
    };
  });
}

/** The verdict with the best status in a family. Undefined if that family is unknown too. */
function findBestVerdict({ key, flag }: Family, verdicts: readonly EndpointVerdict[]) {
  const rank = ({ [key]: status, lingers = 0 }: EndpointVerdict): number =>
    (lingers & flag) === 0 ? ways[status!] : ways.unknown;
  const [best] = verdicts
    .filter((verdict) => verdict[key] !== null)
    .sort((a, b) => rank(a) - rank(b));
  return best?.[key] === "unknown" ? undefined : best;
}
