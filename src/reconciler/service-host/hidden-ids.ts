// SPDX-License-Identifier: Apache-2.0
/**
 * Removes hidden ids from an explanation. An ALIAS is served by a generated policy and pool, whose
 * ids are not shown to the operator.
 */

import { isHidden, policyText } from "../../base/common/alias-id.ts";
import type { ExplainDocument } from "../../state/documents/documents.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";

type ExplainedSteering = NonNullable<ExplainDocument["steering"]>;

/**
 * Shows the policy of an ALIAS under the name of the record, and its fixed addresses without pool,
 * POP or map.
 */
export function withoutHidden(steering: ExplainedSteering): ExplainedSteering {
  const { policy, map, branch, shares, candidates, sites, dropped } = steering;
  if (!isHidden(policy)) return steering;
  // The id of a branch begins with that of its policy. Only that part is replaced.
  const toShownId = (id: string): string => {
    const policyId = policyOfBranch(id);
    return policyText(policyId) + id.slice(policyId.length);
  };
  return {
    ...steering,
    policy: toShownId(policy),
    map: isHidden(map) ? "" : map,
    ...(branch !== undefined && { branch: toShownId(branch) }),
    ...(shares && {
      shares: shares.map((share) => ({ ...share, branch: toShownId(share.branch) })),
    }),
    candidates: candidates.map(toShownEndpoint),
    sites: sites.filter(({ pool }) => !isHidden(pool)),
    dropped: dropped.filter(({ endpoint }) => !isHidden(endpoint)),
  };
}

/** Strips the hidden pool from the id `pool/endpoint`, and blanks the hidden POP. */
export function toShownEndpoint<T extends { readonly endpoint: string; readonly pop: string }>(
  entry: T,
): T {
  return isHidden(entry.pop)
    ? { ...entry, endpoint: entry.endpoint.split("/")[1]!, pop: "" }
    : entry;
}
