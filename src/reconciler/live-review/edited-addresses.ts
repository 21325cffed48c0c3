// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews an edit of the configuration for two harms: names that lose their addresses, and
 * secondaries that keep old addresses. Each review has two steps: it reads the old table before the
 * edit is served, and compares it with the new table afterwards. This is needed because only the
 * compiled zone shows whether a name that is no longer steered has ordinary records.
 */

import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { readPresentHealth } from "../../steering/planning/answer-sources.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { listZonesToResend } from "../desired/wanted-transfers.ts";
import type { Loop } from "../jobs/loop.ts";
import { findLostAliasTargets, listOwnersToLookUp, reviewAddresses } from "../review/addresses.ts";
import { readServedNames, type ServedNames } from "../review/served-names.ts";
import { refusesTransfers } from "../review/zone-settings.ts";
import { warnOfStaleSecondaries } from "../review/zones.ts";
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

/**
 * Tracks the zones whose flattened records (steered names, as a transfer sends them) were changed
 * by an edit of steering. Secondaries fetch the new records only if the serial rises. Such a zone
 * is "unraised" while it still has the serial from before the edit.
 */
export class ResteeredZones {
  readonly #memory: Memory;
  readonly #loop: () => Loop;
  /**
   * By apex: the serial and the desired state that the zone's secondaries still have. They are
   * kept, because the operator may raise the serial a little later.
   */
  readonly #secondaryVersions = new Map<
    string,
    { readonly serial: number | null; readonly state: DesiredState }
  >();
  /** The apexes of which no reload has warned yet. */
  readonly #unreported = new Set<string>();

  constructor(memory: Memory, loop: () => Loop) {
    this.#memory = memory;
    this.#loop = loop;
  }

  /** Notes an edit, before it is served. */
  add({ before, after }: Pick<ConfigEdit, "before" | "after">): void {
    const unraised = new Set(this.#pruneAndListUnraised());
    for (const apex of listZonesToResend(before, after)) {
      this.#unreported.add(apex);
      // After several edits without a new serial, the secondaries still have the oldest state.
      if (unraised.has(apex)) continue;
      this.#secondaryVersions.set(apex, {
        serial: this.#loop().signing.sourceSerial(apex),
        state: before,
      });
    }
    this.#forgetUndone(unraised, after);
  }

  /** Forgets the zones whose secondaries have the right records again, because edits were undone. */
  #forgetUndone(unraised: ReadonlySet<string>, after: DesiredState): void {
    const bySecondaryState = Map.groupBy(
      unraised,
      (apex) => this.#secondaryVersions.get(apex)!.state,
    );
    for (const [state, apexes] of bySecondaryState) {
      const different = new Set(listZonesToResend(state, after));
      for (const apex of apexes) if (!different.has(apex)) this.#secondaryVersions.delete(apex);
    }
  }

  /**
   * Lists the zones whose secondaries have old records. It leaves out zones that refused transfers
   * before the edit: their secondaries are still retrying, and will get the new records.
   */
  listStale(): string[] {
    return this.#pruneAndListUnraised().filter(
      (apex) => !refusesTransfers(findZoneByApex(this.#secondaryVersions.get(apex)!.state, apex)!),
    );
  }

  /**
   * Lists the zones that still have their old serial, and forgets the others. It also forgets
   * signed zones, which raise their serial by themselves.
   */
  #pruneAndListUnraised(): string[] {
    if (this.#secondaryVersions.size === 0) return [];

    const { isSigned } = readServedNames(this.#memory);
    for (const [apex, { serial }] of this.#secondaryVersions) {
      const keepsSerial = serial !== null && serial === this.#loop().signing.sourceSerial(apex);
      if (!keepsSerial || isSigned(apex)) this.#secondaryVersions.delete(apex);
    }
    return [...this.#secondaryVersions.keys()];
  }

  /**
   * Returns the warnings for the unraised zones that no reload has reported yet. Unlike
   * `listStale`, it includes zones that refused transfers.
   */
  listHarms(): string[] {
    return warnOfStaleSecondaries(
      this.#pruneAndListUnraised().filter((apex) => this.#unreported.has(apex)),
    );
  }

  markReported(): void {
    this.#unreported.clear();
  }
}
