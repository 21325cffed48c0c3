// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of settings without effect: resources that nothing refers to, and capacities that no load
 * is measured for.
 */

import { listReferencedPolicyIds } from "../chain.ts";
import type { SectionName } from "../schema/schema.ts";
import type { PlainState, Pop } from "../types.ts";
import { addFindingAtKey, type CheckContext, WORDS } from "./check-context.ts";
import { listPoolProbeIds } from "./check-probes.ts";

/**
 * Warns of `capacities` for a resource that no entry of `loads` defines, since a misspelt name
 * would limit nothing. Without any `loads`, capacities serve only `what-if`, and are not checked.
 */
export function checkCapacities(context: CheckContext): void {
  const { state, broken } = context.decoded;
  if ((state.loads ?? []).length === 0 || broken.loads.size > 0) return;

  const known = new Set(state.loads!.flatMap(({ resources = {} }) => Object.keys(resources)));
  const check = ({ capacities }: Pick<Pop, "capacities">, ...path: string[]): void => {
    for (const name in capacities) {
      if (known.has(name)) continue;
      const detail = `no entry in loads defines the resource ${name}`;
      addFindingAtKey(context, "CONFIG_UNUSED", [...path, "capacities", name], detail);
    }
  };

  for (const pop of state.pops) check(pop, "pops", pop.id);
  for (const { id, endpoints } of state.pools) {
    for (const endpoint of endpoints) check(endpoint, "pools", id, "endpoints", endpoint.id);
  }
}

/**
 * Warns of resources that nothing refers to. A section is skipped if a broken resource might refer
 * to it.
 */
export function checkUnused(context: CheckContext, mapsOfAliases: readonly string[]): void {
  const { state, broken, steers } = context.decoded;
  const steering = steers.map((steer) => steer.steered.policy);
  for (const [section, users, usedIds] of listUses(state, steering, mapsOfAliases)) {
    if (broken[users].size > 0) continue;
    const used = new Set(usedIds);
    // The cast is only for the type checker: the rows of all these sections have an id.
    for (const row of state[section as "pools"] ?? []) {
      if (used.has(row.id)) continue;
      addFindingAtKey(
        context,
        "CONFIG_UNUSED",
        [section, row.id],
        describeUnused(section, row.id, users),
      );
    }
  }
}

type Users = Pick<PlainState, "pools" | "policies">;

/**
 * Lists for each section the section of its users, and the ids that these refer to. `steering` has
 * the policies of the steered names.
 */
function listUses(
  { pools, policies }: Users,
  steering: Iterable<string>,
  mapsOfAliases: readonly string[] = [],
): readonly [SectionName, SectionName, readonly string[]][] {
  return [
    ["probes", "pools", pools.flatMap(listPoolProbeIds)],
    ["loads", "pools", pools.flatMap((pool) => pool.load ?? [])],
    ["sources", "pools", pools.flatMap((pool) => pool.discover ?? [])],
    ["maps", "policies", [...policies.map((policy) => policy.map), ...mapsOfAliases]],
    ["pools", "policies", policies.flatMap((policy) => policy.match.flatMap((row) => row.pools))],
    ["policies", "zones", [...policies.flatMap(listReferencedPolicyIds), ...steering]],
  ];
}

const describeUnused = (section: SectionName, id: string, users: SectionName): string =>
  `${WORDS[section]} ${id} is not used by any of the ${users}`;

/**
 * Returns the texts of the CONFIG_UNUSED warnings that are false for `state`. A check of the files
 * alone does not see the users that were created through the API.
 */
export function listRefutedUnused(state: Users, steering: Iterable<string>): ReadonlySet<string> {
  return new Set(
    listUses(state, steering).flatMap(([section, users, ids]) =>
      ids.map((id) => describeUnused(section, id, users)),
    ),
  );
}
