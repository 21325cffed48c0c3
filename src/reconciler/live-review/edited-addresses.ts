// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews an edit of the configuration for names that lose their addresses. It reads the old table
 * before the edit is served, and compares it with the new table afterwards, because only the
 * compiled zone shows whether a name that is no longer steered has ordinary records.
 */

import type { ListChanges } from "../../base/common/sorted-list.ts";
import { readPresentHealth } from "../../steering/planning/answer-sources.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import { findLostAliasTargets, listOwnersToLookUp, reviewAddresses } from "../review/addresses.ts";
import { readServedNames, type ServedNames } from "../review/served-names.ts";
import { type AliasSources, reviewAliases } from "./aliases.ts";

export interface ConfigEdit {
  readonly before: DesiredState;
  readonly after: DesiredState;
  readonly changes: ListChanges<Zone>;
}

/**
 * Copies from the table what the review will need to know of the state before the edit. For each
 * owner, these are the types of its ordinary records, and `end`: where its chain of CNAME, ALIAS
 * and DNAME records ends.
 */
export function readFormerNames({ before, after }: ConfigEdit, served: ServedNames) {
  const names = new Map(
    listOwnersToLookUp(before, after).map((owner) => [
      owner,
      { types: served.recordTypes(owner), end: served.endOf(owner) },
    ]),
  );
  return {
    state: before,
    recordTypes: (owner: string) => names.get(owner)?.types ?? null,
    endOf: (owner: string) => names.get(owner)?.end,
  };
}

/** Returns a function that lists the warnings. Call it once the edit is served. */
export function prepareAddressReview(
  host: AliasSources,
  loop: () => Loop,
  { before, after, changes }: ConfigEdit,
  former: ReturnType<typeof readFormerNames>,
): () => string[] {
  const lostTargets = findLostAliasTargets(before, changes, () =>
    host.services.aliasTargets().keys(),
  );
  return () => {
    const { recordTypes, endOf } = readServedNames(host.memory);
    const present = { state: after, recordTypes, endOf };
    return [
      ...reviewAddresses(former, present, readPresentHealth(loop().core), Date.now()),
      ...reviewAliases(host, lostTargets.effects(recordTypes)),
    ];
  };
}
