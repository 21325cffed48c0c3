// SPDX-License-Identifier: Apache-2.0
/**
 * The part of review.ts that finds the names which lose addresses. A name that loses its own is a `loss`, which some paths
 * refuse even without `node.requireForce`. One that loses them at the end of a CNAME or ALIAS chain is an ordinary harm.
 */

import { NO_CHANGES } from "../../base/common/sorted-list.ts";
import {
  listOwnersToLookUp,
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
  reviewSteeredNames,
} from "./addresses.ts";
import type { Candidate, CandidateRecords, Findings, Served } from "./candidate.ts";
import type { ServedNames } from "./served-names.ts";

/** `names` reads the table before the change, and is not used after this call. */
export function beginAddressReview(served: Served, candidate: Candidate, names: ServedNames) {
  const { zones = NO_CHANGES, steering, isRequest } = candidate;
  const { readHealth, nowMs } = served;

  // Records matter only for names that begin or cease to be steered, which is a change of their zone.
  const changesZones = zones.removed.length + zones.put.length > 0;
  const owners = steering && changesZones ? listOwnersToLookUp(...steering) : [];
  const former = new Map(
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

    const compare = ({ followsChains }: { readonly followsChains: boolean }): string[] => {
      const readFormerTypes: RecordTypes = (owner) => {
        const name = former.get(owner);
        // A chain that leaves this server may have led to no address. Null, for unknown, reports no loss.
        return name === undefined || (followsChains && "unknown" in name.end) ? null : name.types;
      };
      const before = {
        state: steering[0],
        recordTypes: readFormerTypes,
        endOf: (owner: string) => former.get(owner)?.end,
      };
      const after = {
        state: steering[1],
        recordTypes,
        endOf: (owner: string) => records?.endOf?.(owner),
      };
      return reviewAddresses(before, after, readHealth(), nowMs, !followsChains);
    };
    const losses = requestLosses ?? compare({ followsChains: false });
    const all = records && owners.length > 0 ? compare({ followsChains: true }) : [];
    return { losses, harms: [...repointed, ...all.filter((line) => !losses.includes(line))] };
  }
  return { owners, finish };
}
