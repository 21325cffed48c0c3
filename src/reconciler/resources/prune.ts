// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the policies, pools, probes and POPs that a change leaves without a user.
 *
 * Invariant
 *   only-orphans   A resource that had no user before the change stays, and so does everything that it uses.
 *
 * Maps stay too, because they hold what was learned about clients, and the next steered name will
 * need one.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { includesRole, type Role } from "../../state/documents/roles.ts";
import { policyIdFromEntry } from "../../steering/resource/chain.ts";
import {
  keyText,
  type ResourceKey,
  toWholeResourceKey,
} from "../../steering/resource/overlay/keys.ts";
import { listSteeredPolicyIds } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Policy, Pool } from "../../steering/resource/types.ts";
import type { States } from "../review/changed-endpoints.ts";
import type { ResourceChange } from "./types.ts";

type Kind = "policies" | "pools" | "probes" | "pops";

/**
 * Returns the deletions of the orphans. Resources that `changes` name explicitly are left alone.
 */
export function listOrphans(
  [before, after]: States,
  changes: readonly ResourceChange[],
  role: Role,
): ResourceChange[] {
  const named = new Set(changes.map((change) => keyText(toWholeResourceKey(change))));
  const kinds: Kind[] = ["policies", "pools"];
  // Only an admin may create a probe, so another caller could not undo its deletion.
  if (includesRole(role, "admin")) kinds.push("probes");
  // A discovery source may later list an endpoint at any POP.
  if (!after.sources?.length) kinds.push("pops");

  const usedBefore = listUsed(before, new Set());
  // Hidden resources are generated for ALIAS records, and cannot be deleted.
  const candidates = kinds
    .flatMap((kind) => after[kind].map(({ id }) => toKey(kind, id)))
    .filter((key) => !isHidden(key.id))
    .filter((key) => usedBefore.has(keyText(key)) && !named.has(keyText(key)));

  // Each round adds the resources that only the orphans of the previous round used. The loop ends
  // when a round adds none. A value of null makes each change a deletion.
  let orphans: ResourceKey[] = [];
  for (;;) {
    const used = listUsed(after, new Set(orphans.map(keyText)));
    const unused = candidates.filter((key) => !used.has(keyText(key)));
    if (unused.length === orphans.length) return unused.map((key) => ({ ...key, value: null }));
    orphans = unused;
  }
}

const toKey = (kind: Kind, id: string): ResourceKey => ({ kind, parent: "", id });

/**
 * Returns the `keyText` of everything that a steered name or a resource refers to. References from
 * `deleted` resources do not count.
 */
function listUsed(state: DesiredState, deleted: ReadonlySet<string>): ReadonlySet<string> {
  const used = new Set<string>();
  const markUsed = (kind: Kind, id: string) => used.add(keyText(toKey(kind, id)));
  // Whether the references of a resource count. Those of the hidden resources of an ALIAS do not,
  // because they only repeat those of its target.
  const stays = (kind: Kind) => (resource: Policy | Pool) =>
    !isHidden(resource.id) && !deleted.has(keyText(toKey(kind, resource.id)));

  for (const { steered } of state.zones)
    for (const id of listSteeredPolicyIds(steered)) markUsed("policies", id);

  for (const { match } of state.policies.filter(stays("policies"))) {
    for (const entry of match.flatMap((row) => row.pools)) {
      // An entry names a pool, or another policy; `policy` is null for a pool.
      const policy = policyIdFromEntry(entry);
      markUsed(policy === null ? "pools" : "policies", policy ?? entry);
    }
  }

  for (const pool of state.pools.filter(stays("pools"))) {
    for (const { probes = [] } of [pool, ...pool.endpoints])
      for (const id of probes) markUsed("probes", id);
    for (const { pop } of pool.endpoints) markUsed("pops", pop);
  }

  for (const { networks, asns, reachability } of state.maps) {
    // A map's rule may place its clients at a POP. Other locations match no POP, so marking them
    // does no harm.
    for (const { location } of [...networks, ...asns]) markUsed("pops", location ?? "");
    for (const id of reachability?.pools ?? []) markUsed("pools", id);
  }
  return used;
}
