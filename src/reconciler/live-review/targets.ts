// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews CNAME and ALIAS records whose target was edited. The zones of one reload are served one
 * after another, so a chain of targets could mix old and new zones. Old targets are therefore
 * followed in a snapshot of the table from before the first zone, and new targets in the table
 * after the last.
 */
import type { Repointed } from "../../base/common/chain-end.ts";
import { isHeld, releaseHold, takeHold } from "../../runtime/dataplane/publisher.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import type { Zones } from "../review/pointers.ts";
import { readServedNames, zonesInTable } from "../review/served-names.ts";

export interface Snapshot {
  readonly state: DesiredState;
  /**
   * The zones at the time of the snapshot, or the present zones if the table has had to reuse that
   * memory.
   */
  readonly zones: Zones;
  release(): void;
}

export function takeSnapshot({ publisher }: Loop, state: DesiredState): Snapshot {
  const { table, control } = publisher.memory;
  const readPresentZones = () => zonesInTable(table, currentRoot(control));
  // A hold keeps the memory of this table from being reused. A publication may end a weak one.
  const hold = takeHold(publisher, { isWeak: true });
  const heldZones = readPresentZones();
  return {
    state,
    zones: (apex) => (isHeld(publisher, hold) ? heldZones : readPresentZones())(apex),
    release: () => releaseHold(publisher, hold),
  };
}

/** Continues each new chain in the present table. `unknown` is the name at which its zone's review stopped. */
export function followTargets({ publisher }: Loop, names: readonly Repointed[]): Repointed[] {
  const { endOf } = readServedNames(publisher.memory);
  return names.map(({ ends: [oldEnd, newEnd], ...rest }) => {
    return { ...rest, ends: [oldEnd, "unknown" in newEnd ? endOf(newEnd.unknown) : newEnd] };
  });
}
