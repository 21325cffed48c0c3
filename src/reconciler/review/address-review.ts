// SPDX-License-Identifier: Apache-2.0
/**
 * The part of review.ts that finds the names which lose addresses. A name that loses its own is a `loss`, which some paths
 * refuse even without `node.requireForce`. One that loses them at the end of a CNAME or ALIAS chain is an ordinary harm.
 */

import type { ChainEnd } from "../../base/common/chain-end.ts";
import { NO_CHANGES } from "../../base/common/sorted-list.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import {
  type Answering,
  listOwnersToLookUp,
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
  reviewSteeredNames,
} from "./addresses.ts";
import type { Candidate, CandidateRecords, Findings, Served } from "./candidate.ts";
import type { ServedNames } from "./served-names.ts";

/** By owner: what the table had before the change. */
type FormerNames = ReadonlyMap<
  string,
  { readonly types: readonly number[] | null; readonly end: ChainEnd }
>;

/** `names` reads the table before the change, and is not used after this call. */
export function beginAddressReview(served: Served, candidate: Candidate, names: ServedNames) {
  const { zones = NO_CHANGES, steering, isRequest } = candidate;
  const { readHealth, nowMs } = served;

  // Records matter only for names that begin or cease to be steered, which is a change of their zone.
  const changesZones = zones.removed.length + zones.put.length > 0;
  const owners = steering && changesZones ? listOwnersToLookUp(...steering) : [];
  const former: FormerNames = new Map(
    owners.map((owner) => [owner, { types: names.recordTypes(owner), end: names.endOf(owner) }]),
  );
  // A request that ends the steering of a name means to, so only the names that stay steered count as its losses.
  const requestLosses =
    steering && isRequest
      ? reviewSteeredNames(steering, readHealth(), nowMs, names.hasAddress)
      : null;

  function finish(
    recordTypes: RecordTypes,
    records: CandidateRecords | null,
  ): Pick<Findings, "losses" | "harms"> {
    const states = steering ?? records?.states ?? [served.state, served.state];
    const repointed = reviewRepointed(records?.repointed ?? [], states, readHealth, nowMs);
    if (!steering) return { losses: [], harms: repointed };

    const [stateBefore, stateAfter] = steering;
    const after: Answering = {
      state: stateAfter,
      recordTypes,
      endOf: (owner) => records?.endOf?.(owner),
    };
    const compare = (options: { readonly followsChains: boolean }): string[] => {
      const before = answerAsBefore(stateBefore, former, options);
      return reviewAddresses(before, after, readHealth(), nowMs, options);
    };
    const losses = requestLosses ?? compare({ followsChains: false });
    // Only the chains of `owners` are known. What is lost only when they are followed is a harm.
    const withChains = records && owners.length > 0 ? compare({ followsChains: true }) : [];
    const chainHarms = withChains.filter((line) => !losses.includes(line));
    return { losses, harms: [...repointed, ...chainHarms] };
  }
  return { owners, finish };
}

function answerAsBefore(
  state: DesiredState,
  former: FormerNames,
  { followsChains }: { readonly followsChains: boolean },
): Answering {
  return {
    state,
    endOf: (owner) => former.get(owner)?.end,
    recordTypes(owner) {
      const name = former.get(owner);
      if (name === undefined) return null;
      // A chain that leaves this server may have led to no address, so the name counts as unknown.
      return followsChains && "unknown" in name.end ? null : name.types;
    },
  };
}
