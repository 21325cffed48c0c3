// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the policies, pools, probes and POPs that a change leaves without a user.
 *
 * Invariant
 *   only-orphans   What had no user before the change stays, and so does all that it uses.
 *
 * Maps stay too: they hold what was learned about clients, and the next name needs one.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { includesRole, type Role } from "../../state/documents/roles.ts";
import { namedPolicy } from "../../steering/resource/chain.ts";
import { keyText, type ResourceKey, wholeOf } from "../../steering/resource/overlay/keys.ts";
import { policiesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Policy, Pool } from "../../steering/resource/types.ts";
import type { States } from "../review/changed-endpoints.ts";
import type { ResourceChange } from "./types.ts";

type Kind = "policies" | "pools" | "probes" | "pops";

/** The deletions. What `changes` name themselves is left to them. */
export function listOrphans(
  [before, after]: States,
  changes: readonly ResourceChange[],
  role: Role,
): ResourceChange[] {
  const named = new Set(changes.map((change) => keyText(wholeOf(change))));
  const kinds: Kind[] = ["policies", "pools"];
  // Only an admin could bring a probe back by an undo.
  if (includesRole(role, "admin")) kinds.push("probes");
  // A source may list an endpoint at any POP later.
  if (!after.sources?.length) kinds.push("pops");

  const usedBefore = listUsed(before, new Set());
  const candidates = kinds
    .flatMap((kind) => after[kind].map(({ id }) => toKey(kind, id)))
    .filter((key) => !isHidden(key.id))
    .filter((key) => usedBefore.has(keyText(key)) && !named.has(keyText(key)));

  // Each round finds what the orphans of the last one have used.
  let orphans: ResourceKey[] = [];
  for (;;) {
    const used = listUsed(after, new Set(orphans.map(keyText)));
    const found = candidates.filter((key) => !used.has(keyText(key)));
    if (found.length === orphans.length) return found.map((key) => ({ ...key, value: null }));
    orphans = found;
  }
}

const toKey = (kind: Kind, id: string): ResourceKey => ({ kind, parent: "", id });

/** By `keyText`: all that a steered name or a resource refers to, unless that resource is `gone`. */
function listUsed(state: DesiredState, gone: ReadonlySet<string>): ReadonlySet<string> {
  const used = new Set<string>();
  const use = (kind: Kind, id: string): void => void used.add(keyText(toKey(kind, id)));
  // The hidden resources of an ALIAS only follow its target.
  const stays = (kind: Kind) => (resource: Policy | Pool) =>
    !isHidden(resource.id) && !gone.has(keyText(toKey(kind, resource.id)));

  for (const { steered } of state.zones) for (const id of policiesIn(steered)) use("policies", id);

  for (const { match } of state.policies.filter(stays("policies"))) {
    for (const entry of match.flatMap((row) => row.pools)) {
      const policy = namedPolicy(entry);
      use(policy === null ? "pools" : "policies", policy ?? entry);
    }
  }

  for (const pool of state.pools.filter(stays("pools"))) {
    for (const { probes = [] } of [pool, ...pool.endpoints])
      for (const id of probes) use("probes", id);
    for (const { pop } of pool.endpoints) use("pops", pop);
  }

  for (const { networks, asns, reachability } of state.maps) {
    for (const { location } of [...networks, ...asns]) use("pops", location ?? "");
    for (const id of reachability?.pools ?? []) use("pools", id);
  }
  return used;
}
