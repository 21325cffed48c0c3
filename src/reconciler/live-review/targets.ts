// SPDX-License-Identifier: Apache-2.0
/**
 * The targets of edited CNAME and ALIAS records. The zones of one reload are served one by one, so old targets are
 * followed in the table from before the first of them, and new ones in the table after the last.
 */
import type { Repointed } from "../../base/common/chain-end.ts";
import { isHeld, releaseHold, takeHold } from "../../runtime/dataplane/publisher.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { presentHealth } from "../../steering/planning/lost-addresses.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import { reviewRepointed } from "../review/addresses.ts";
import type { Zones } from "../review/pointers.ts";
import { servedNames, zonesInTable } from "../review/served-names.ts";

export interface Snapshot {
  readonly state: DesiredState;
  /** The present ones instead, if the table has needed their room. */
  readonly zones: Zones;
  release(): void;
}

export function takeSnapshot({ publisher }: Loop, state: DesiredState): Snapshot {
  const { table, control } = publisher.memory;
  const present = () => zonesInTable(table, currentRoot(control));
  const [hold, held] = [takeHold(publisher, { isWeak: true }), present()];
  return {
    state,
    zones: (apex) => (isHeld(publisher, hold) ? held : present())(apex),
    release: () => releaseHold(publisher, hold),
  };
}

export function reviewServedTargets(
  { core, publisher }: Loop,
  before: DesiredState,
  names: readonly Repointed[],
): string[] {
  const { endOf } = servedNames(publisher.memory);
  const followed = names.map(({ ends: [had, has], ...rest }): Repointed => {
    return { ...rest, ends: [had, "unknown" in has ? endOf(has.unknown) : has] };
  });
  return reviewRepointed(followed, [before, core.desired], () => presentHealth(core), Date.now());
}
