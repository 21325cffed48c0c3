// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the names that lose addresses by an edit of the configuration, and the secondaries that keep old ones. Both
 * take two steps: the old table is read before the edit is served, and compared with the new one afterwards. Only the
 * compiled zone shows whether a name that is no longer steered has records.
 */

import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { presentHealth } from "../../steering/planning/lost-addresses.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { resentZones } from "../desired/wanted-transfers.ts";
import type { Loop } from "../jobs/loop.ts";
import { lostTargets, ownersToKnow, reviewAddresses } from "../review/addresses.ts";
import { type ServedNames, servedNames } from "../review/served-names.ts";
import { refusesTransfers, staleSecondaries } from "../review/zones.ts";
import { type AliasSources, reviewAliases } from "./aliases.ts";

export interface ConfigEdit {
  readonly before: DesiredState;
  readonly after: DesiredState;
  readonly changes: ListChanges<Zone>;
}

/** Copies from the table what the review will need to know of the state before the edit. */
export function readFormerNames({ before, after }: ConfigEdit, served: ServedNames) {
  const names = new Map(
    ownersToKnow(before, after).map((owner) => [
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

/** The returned function gives the harms, and is to be called when the edit is served. */
export function prepareAddressReview(
  host: AliasSources,
  loop: () => Loop,
  { before, after, changes }: ConfigEdit,
  former: ReturnType<typeof readFormerNames>,
): () => string[] {
  const lost = lostTargets(before, changes, () => host.services.aliasTargets().keys());
  return () => {
    const { recordTypes, endOf } = servedNames(host.memory);
    const present = { state: after, recordTypes, endOf };
    return [
      ...reviewAddresses(former, present, presentHealth(loop().core), Date.now()),
      ...reviewAliases(host, lost.effects(recordTypes)),
    ];
  };
}

/** Zones whose flattened records an edit of steering has changed. Secondaries fetch them only if the serial rises. */
export class ResteeredZones {
  readonly #memory: Memory;
  readonly #loop: () => Loop;
  /** By apex: the serial and the state that its secondaries have. The operator may raise the serial a little later. */
  readonly #sent = new Map<
    string,
    { readonly serial: number | null; readonly state: DesiredState }
  >();
  /** The apexes that no reload has warned of. */
  readonly #unreported = new Set<string>();

  constructor(memory: Memory, loop: () => Loop) {
    this.#memory = memory;
    this.#loop = loop;
  }

  add({ before, after }: Pick<ConfigEdit, "before" | "after">): void {
    const waiting = new Set(this.#listUnraised());
    for (const apex of resentZones(before, after)) {
      this.#unreported.add(apex);
      if (waiting.has(apex)) continue;
      this.#sent.set(apex, { serial: this.#loop().signing.sourceSerial(apex), state: before });
    }

    // An edit that is taken back leaves the secondaries with the right records.
    for (const [state, apexes] of Map.groupBy(waiting, (apex) => this.#sent.get(apex)!.state)) {
      const different = new Set(resentZones(state, after));
      for (const apex of apexes) if (!different.has(apex)) this.#sent.delete(apex);
    }
  }

  /** Leaves out zones that refused transfers before: their secondaries are still trying, and get the new records. */
  listStale(): string[] {
    return this.#listUnraised().filter(
      (apex) => !refusesTransfers(zoneAt(this.#sent.get(apex)!.state, apex)!),
    );
  }

  /** The zones that still have their old serial. Forgets the others. A signed zone raises it by itself. */
  #listUnraised(): string[] {
    if (this.#sent.size === 0) return [];

    const { isSigned } = servedNames(this.#memory);
    for (const [apex, { serial }] of this.#sent) {
      const keepsSerial = serial !== null && serial === this.#loop().signing.sourceSerial(apex);
      if (!keepsSerial || isSigned(apex)) this.#sent.delete(apex);
    }
    return [...this.#sent.keys()];
  }

  listHarms(): string[] {
    return staleSecondaries(this.#listUnraised().filter((apex) => this.#unreported.has(apex)));
  }

  markReported(): void {
    this.#unreported.clear();
  }
}
