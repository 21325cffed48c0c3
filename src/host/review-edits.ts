// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews the files that a server loads by itself: edits without a cluster, and the revision that replaces its own
 * files when it joins one. Later revisions were reviewed before they were made.
 *
 * The watcher is often faster than the operator, whose reload then finds no change. So the harms of the last edit of
 * each file are kept until a reload has reported them.
 */
import { reasonOf } from "../base/reason.ts";
import { presentHealth } from "../control/lost-addresses.ts";
import type { Memory } from "../dataplane/memory.ts";
import { finishInSlices } from "../http/work-queue.ts";
import type { Loop } from "../loop/loop.ts";
import type { EditedZone } from "../loop/parts.ts";
import { zoneChanges } from "../resource/changes.ts";
import type { DesiredState } from "../resource/types.ts";
import { ownersToKnow, reviewAddresses } from "../review/addresses.ts";
import { servedNames } from "../review/served-names.ts";
import { reviewBuilt } from "../review/versions.ts";
import { reviewZones } from "../review/zones.ts";
import { unpackZone } from "../table/packed-zone.ts";
import type { Log } from "../telemetry/log.ts";
import type { LastGood } from "../threads/messages.ts";

export interface EditReview {
  /** Before `state` is fed to the loop. */
  configured(loaded: LastGood, state: DesiredState): void;
  edited(zone: EditedZone): void;
  tick(): void;
  /** The harms that no reload has reported yet. To be called when the files are served. */
  take(): Promise<readonly string[]>;
  /** What the cluster has ended of its own files. */
  ofJoining(): readonly string[];
}

/** Files with harms that are kept until the next reload. */
const FILES_MAX = 100;
const CONFIGURATION = "";

export function createEditReview(memory: Memory, log: Log, loop: () => Loop): EditReview {
  /** By apex. */
  const unreported = new Map<string, readonly string[]>();
  let last: LastGood | undefined;
  let joining: readonly string[] = [];
  let isJoining = false;
  let running: Promise<unknown> = Promise.resolve();
  /** Whether a name that is no longer steered has records shows only when its zone is compiled. */
  let addresses: (() => readonly string[]) | null = null;
  const keep = (key: string, harms: readonly string[], earlier: readonly string[] = []): void => {
    if (earlier.length + harms.length === 0) return void unreported.delete(key);
    if (unreported.size >= FILES_MAX) unreported.delete(unreported.keys().next().value!);
    unreported.set(key, [...earlier, ...harms]);
    if (last?.revision !== undefined) joining = [...joining, ...harms].slice(0, FILES_MAX);
    for (const harm of harms) log.warn({ harm }, "the edited configuration does harm");
  };
  // A review that fails must not keep the files from being served.
  const fail = (error: unknown) => log.error({ reason: reasonOf(error) }, "the review has failed");
  const settle = (): void => {
    try {
      if (addresses !== null) keep(CONFIGURATION, addresses(), unreported.get(CONFIGURATION));
    } catch (error) {
      fail(error);
    }
    addresses = null;
    isJoining = false;
  };
  return {
    configured(loaded, state) {
      const [previous, { core }] = [last, loop()];
      last = loaded;
      if (previous === undefined || previous === loaded || previous.revision !== undefined) return;
      const before = core.desired;
      const changes = zoneChanges(before, state);
      // Zone folders bring other zones with the same text.
      const isSameText = previous.digest === loaded.digest;
      if (isSameText && changes.removed.length === 0 && before.zones.length === state.zones.length)
        return;
      settle();
      isJoining = loaded.revision !== undefined;
      const served = servedNames(memory);
      keep(CONFIGURATION, reviewZones(before, changes, served));
      const had = new Map(ownersToKnow(before, state).map((one) => [one, served.recordTypes(one)]));
      addresses = () =>
        reviewAddresses(
          { state: before, recordTypes: (owner) => had.get(owner) ?? null },
          { state, recordTypes: servedNames(memory).recordTypes },
          presentHealth(core),
          Date.now(),
        );
    },
    edited({ apex, before: { views, header, policies }, built }) {
      if (last?.revision !== undefined && !isJoining) return;
      const work = finishInSlices(reviewBuilt(views, header, policies, unpackZone(built)));
      const done = work.then((harms) => keep(apex, harms), fail);
      running = running.then(() => done);
    },
    tick() {
      if (addresses !== null && loop().serving.awaited() !== "job") settle();
    },
    async take() {
      settle();
      await running;
      const all = [...new Set([...unreported.values()].flat())];
      unreported.clear();
      return all;
    },
    ofJoining: () => joining,
  };
}
