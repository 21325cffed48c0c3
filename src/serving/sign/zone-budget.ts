// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the signatures that the steered and hinted names of a zone need, before any variant is
 * listed, and refuses a zone that needs too many.
 */
import { nameToText } from "../../dns/protocol/names.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { Basis } from "./draft.ts";
import { COST, type Spend } from "./effort.ts";
import { listSteeredHints } from "./hint-variants.ts";
import { listPolicyOffers } from "./offers.ts";
import { refuseSigning } from "./refusal.ts";
import { listTailoredNodes, shardCount } from "./source.ts";
import { createHintSource, hasHints } from "./steered.ts";
import { countVariants } from "./variants.ts";

/** A node that is steered or has hints. */
export interface Tailored {
  readonly node: ShardNode;
  /** The most signatures that one key makes for its variants. */
  readonly variants: number;
}

/**
 * Lists the nodes that are steered or have hints. It walks the whole zone, unless the header shows
 * that there are none.
 */
export function findTailored({ source, states }: Basis, spend: Spend): Tailored[] {
  const { policies, hinted } = source.built;
  if (policies.length === 0 && !hinted) return [];
  spend(shardCount(source) * COST.walk);

  const counts = new Map<string, number>();
  const countCached = (policy: number, type: number): number => {
    const key = `${policy} ${type}`;
    if (!counts.has(key)) counts.set(key, countVariants(states, policies[policy]!, type));
    return counts.get(key)!;
  };
  const countEndpoints = (policy: string): number =>
    listPolicyOffers(states, policy).reduce((sum, { endpoints }) => sum + endpoints.length, 0);

  const tailored: Tailored[] = [];
  for (let shard = 0; shard < shardCount(source); shard += 1) {
    for (const node of listTailoredNodes(source, shard)) {
      spend(2 * COST.read);
      let variants = 0;
      for (const { policy, type } of node.steered) variants += countCached(policy, type) + 1;
      for (const rrset of node.rrsets.values().filter(hasHints)) {
        const hints = listSteeredHints(rrset, createHintSource(source));
        variants += 3 * Math.max(0, ...hints.map(({ policy }) => countEndpoints(policy))) + 1;
      }
      tailored.push({ node, variants });
    }
  }
  return tailored;
}

/**
 * The limit is for one key and one version of each policy. A change or a rollout needs that room for
 * each version, and must not be refused between two configurations that are within the limit.
 */
export function checkZoneVariantBudget(
  { source, states }: Basis,
  tailored: readonly Tailored[],
  variantsMax: number,
): void {
  const { apex, policies } = source.built;
  const sum = tailored.reduce((total, { variants }) => total + variants, 0);
  const versions = policies.reduce(
    (most, id) => Math.max(most, listPolicyOffers(states, id).length),
    1,
  );
  if (sum <= variantsMax * versions) return;

  const { node, variants } = tailored.reduce((a, b) => (b.variants > a.variants ? b : a));
  refuseSigning(
    "DNSSEC_BUDGET",
    `${nameToText(apex)} needs ${sum} signatures, ${variants} of them for ${nameToText(node.name)}, ` +
      `but ${variantsMax * versions} are allowed; lower \`answers\`, let names share one steered ` +
      "name by CNAME or wildcard, or raise node.signing.variantsMax",
  );
}
