// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the clients that may query a name in each of two trials, by the `allowQuery` of its zone.
 *
 * A client counts as refused in one trial only if the other trial admits it. An address in neither list may still get
 * answers, as the client subnet (ECS) that a listed resolver sends. So its answers are compared as usual.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { contains, type Prefix, parsePrefix } from "../../steering/geo/prefix.ts";
import { refusesSomeClients } from "../../steering/resource/access-rules.ts";
import { findEnclosingZone } from "../../steering/resource/changes.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

/** For each trial: the listed networks, or null if the zone is public. */
export type Admitted = readonly (readonly Prefix[] | null)[];

/**
 * Returns a function that gives the lists of a name, or undefined if it is public in both trials.
 * Equal lists are the same object.
 */
export function createAdmittedFinder(
  states: readonly Pick<DesiredState, "zones">[],
): (owner: string) => Admitted | undefined {
  const byText = new Map<string, Admitted>();
  return (owner) => {
    const lists = states.map((state) => {
      const transfer = findEnclosingZone(state, owner)?.transfer;
      const rules = transfer && findQueryRules(transfer);
      // A rule with only a key names no address.
      return refusesSomeClients(rules) ? rules!.flatMap(({ prefix }) => prefix ?? []) : null;
    });
    if (lists.every((list) => list === null)) return undefined;

    return getOrCompute(byText, JSON.stringify(lists), () =>
      lists.map((list) => list?.map((text) => parsePrefix(text) as Prefix) ?? null),
    );
  };
}

/** Returns the index of the trial that refuses a client whom the other admits, or null. */
export function findRefusingTrial(admitted: Admitted, client: Uint8Array): number | null {
  const admits = admitted.map(
    (list) => list === null || list.some((network) => contains(network, client)),
  );
  return admits.includes(true) && admits.includes(false) ? admits.indexOf(false) : null;
}
