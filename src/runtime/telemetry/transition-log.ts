// SPDX-License-Identifier: Apache-2.0
/**
 * Writes transitions to the log.
 *
 * Only successful loads of zones can occur in tens of thousands, and a line for each would take a
 * fifth of the processor time of such a start. So after the first ones only their number is logged.
 */
import type { Log } from "./log.ts";
import type { Transition } from "./transitions.ts";

/** Zones loaded within GROUP_MS that get a line each. */
export const LINES_MAX = 100;
const GROUP_MS = 1000;

/** Writes transitions to `log`. */
export function createTransitionLog(log: Log): (transition: Transition) => void {
  let loaded = 0;
  const endGroup = (): void => {
    const more = loaded - LINES_MAX;
    if (more > 0) log.info({ kind: "zone", count: more }, "more zones loaded");
    loaded = 0;
  };
  return ({ kind, subject, from, to, reason }) => {
    if (kind === "zone" && to.startsWith("loaded")) {
      loaded += 1;
      if (loaded === 1) setTimeout(endGroup, GROUP_MS).unref();
      if (loaded > LINES_MAX) return;
    }
    const isGrave = kind === "probe" || (kind === "dnssec" && to === "bogus");
    log[isGrave ? "warn" : "info"]({ kind, subject, from, to, reason }, "transition");
  };
}
