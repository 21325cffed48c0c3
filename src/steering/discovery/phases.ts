// SPDX-License-Identifier: Apache-2.0
/**
 * The phases of a target (a machine or process that a discovery source lists), and what each means
 * for its endpoint.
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

/**
 * Version 0.3 stores only `drain`, and serves such a target as a last resort, which equals
 * `leaving`.
 */
export function phaseOf({ phase, drain }: Target): Phase {
  return phase ?? (drain ? "leaving" : "ready");
}

export function hasEndpoint(target: Target): boolean {
  const phase = phaseOf(target);
  return phase !== "starting" && phase !== "gone";
}

/** Whether the target is meant to serve clients. */
export function isInService(target: Target): boolean {
  const phase = phaseOf(target);
  return phase === "ready" || phase === "failing";
}

/**
 * A source reports any target that is not ready as `starting`. If it was in service before, at the
 * same address or host, it is marked as `failing`.
 */
export function markFailingIfRelapsed(target: Target, before: Target | undefined): Target {
  if (target.phase !== "starting" || before === undefined || !isInService(before)) return target;
  const hasSameAddress = (["v4", "v6", "host"] as const).some(
    (key) => target[key] && target[key] === before[key],
  );
  return hasSameAddress ? { ...target, phase: "failing" } : target;
}
