// SPDX-License-Identifier: Apache-2.0
/**
 * Writes transitions (state changes of zones, endpoints and the like) to the log.
 *
 * Only successful zone loads can occur in tens of thousands, and a line for each would take a fifth
 * of the processor time of such a start. So beyond LINES_MAX in a second, only their number is
 * logged.
 */
import type { Log } from "./log.ts";
import type { Transition } from "./transitions.ts";

/** Zones loaded within GROUP_MS that get a line each. */
export const LINES_MAX = 100;
const GROUP_MS = 1000;

export function createTransitionLog(log: Log): (transition: Transition) => void {
  let loadCount = 0;
  const endGroup = (): void => {
    const unloggedCount = loadCount - LINES_MAX;
    if (unloggedCount > 0) log.info({ kind: "zone", count: unloggedCount }, "more zones loaded");
    loadCount = 0;
  };

  return ({ kind, subject, from, to, reason }) => {
    if (kind === "zone" && to.startsWith("loaded")) {
      loadCount += 1;
      if (loadCount === 1) setTimeout(endGroup, GROUP_MS).unref();
      if (loadCount > LINES_MAX) return;
    }

    const isWarning = kind === "probe" || (kind === "dnssec" && to === "bogus");
    log[isWarning ? "warn" : "info"]({ kind, subject, from, to, reason }, "transition");
  };
}
