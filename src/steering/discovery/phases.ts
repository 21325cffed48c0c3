// SPDX-License-Identifier: Apache-2.0
/**
 * The life cycle of a target, as its source reports it.
 *
 *   starting ─► ready ─► leaving ─► gone
 *                ▲ │
 *                │ ▼
 *              failing
 *
 * | Phase    | Endpoint | Clients                 | Counts for `minUpRatio` |
 * | starting | none     | never                   | no                      |
 * | ready    | probed   | while it is up          | yes                     |
 * | failing  | down     | by the all-down rule    | yes                     |
 * | leaving  | draining | if nothing else is left | no                      |
 * | gone     | none     | never                   | no                      |
 */
import type { Phase, Target } from "./types.ts";

/** Version 0.3 stores `drain` alone, and serves such a target as a last resort. */
export function phaseOf({ phase, drain }: Target): Phase {
  return phase ?? (drain ? "leaving" : "ready");
}

export function hasEndpoint(target: Target): boolean {
  const phase = phaseOf(target);
  return phase !== "starting" && phase !== "gone";
}

/** It is meant to have clients. */
export function isInService(target: Target): boolean {
  const phase = phaseOf(target);
  return phase === "ready" || phase === "failing";
}

/** Sources only know that a target is not ready. If it has been ready before, that is a failure. */
export function withHistory(target: Target, before: Target | undefined): Target {
  if (target.phase !== "starting" || before === undefined || !isInService(before)) return target;
  const isSame = (["v4", "v6", "host"] as const).some(
    (key) => target[key] && target[key] === before[key],
  );
  return isSame ? { ...target, phase: "failing" } : target;
}
