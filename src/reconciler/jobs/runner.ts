// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the queue of zones (queue.ts) with the jobs. src/reconciler/core/next-job.ts chooses the
 * next job of a zone, and the runner starts it.
 */

import { chooseNextJob, type ZoneFacts } from "../core/next-job.ts";
import { findFollowedStates, type LoopState } from "./loop-state.ts";
import { reloadZone } from "./parts.ts";
import { type Runner } from "./queue.ts";
import { recheckBasisWaiters } from "./served-rows.ts";
import { createRowFacts } from "./wanted-rows.ts";

/** Every version of a zone that this server makes begins here. */
export function createRunner(loop: LoopState): Runner {
  const { builds, edits, signing } = loop;
  const facts: ZoneFacts = {
    ...createRowFacts(loop),
    now: loop.now,
    orderOf: (zone) => signing.orderOf(zone),
    zoneOf: loop.table.zoneOf,
    followedStates: () => findFollowedStates(loop),
    isReceived: loop.received.has,
    canEditFiles: builds.canEdit,
  };
  // Whether a zone with changed rows has had a step since the last flush. The flush then reports
  // how far the store is served.
  let hasSeenRows = false;

  return {
    step(work) {
      hasSeenRows ||= work.rows !== null;
      const { kind, isCancelled } = work.running ?? {};
      // A running build is interrupted if its zone has changed again or is gone.
      if (kind === "build" && (work.isOutdated || isCancelled)) builds.interrupt(work);
      if (kind === "sign" && isCancelled) work.abort?.abort();

      const job = chooseNextJob(loop.core, work, facts);
      if (job === null) return false;
      switch (job.kind) {
        case "reload":
          reloadZone(loop, work.apex);
          return false;
        case "build":
          return builds.build(work);
        case "check":
          builds.check(work);
          return true;
        case "edit-files":
          builds.edit(work);
          return true;
        case "edit-rows":
          edits.ofRows(work);
          return true;
        // All other kinds are steps of signing.
        default:
          return signing.run(work, job);
      }
    },
    flush(isUrgent, backlog) {
      builds.flush(isUrgent, backlog);
      recheckBasisWaiters(loop);
      // A report lists all zones that lag. If they are many, the reports at ticks and publications
      // are enough.
      if (hasSeenRows && (isUrgent || loop.queue.works.size < REPORTED_ZONES_MAX))
        loop.store.report();
      hasSeenRows = false;
    },
  };
}

/** With this many zones in the queue, only an urgent flush reports how far the store is served. */
const REPORTED_ZONES_MAX = 1000;
