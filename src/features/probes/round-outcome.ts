// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the last result of a round of probes (rounds.ts) counts for or against its
 * target.
 */
import { applyInversion } from "../../base/common/probe.ts";
import {
  type AttemptMark,
  countsAgainst,
  listCutFamilies,
  type Ways,
} from "../../steering/health/abstain.ts";
import type { Outcome } from "../../steering/health/types.ts";
import type { ProbeResult } from "../../steering/plugins/probe.ts";

/**
 * Turns the last result of a round into its outcome. `isCutOff` means that this server cannot reach
 * its control targets.
 */
export function buildOutcome(
  ways: Ways,
  mark: AttemptMark,
  result: ProbeResult,
  isCutOff: boolean,
  at: number,
): Outcome {
  const { target } = mark;
  const { passed, rttMs, certificate, noVerdict } = result;
  const { key } = target;

  // An abstained outcome counts neither for nor against the target. With `holds`, the target keeps
  // its last status until the prober can judge again, instead of letting it expire.
  if (result.blocked || isCutOff) {
    const cutOff =
      "result ignored, because this server cannot reach its control targets (node.controls)";
    const reason = result.blocked ? result.reason : cutOff;
    return {
      key,
      passed,
      rttMs,
      at,
      reason,
      abstained: true,
      holds: true,
      ...(result.blocked && { blocked: true }),
    };
  }

  // Decides whether an unreachable target is itself at fault, or this machine's network is. It is a
  // function because `countsAgainst` uses up evidence, and may be called only once in a round.
  const countsAgainstTarget = () =>
    target.probe.observe
      ? !listCutFamilies(ways).includes(target.family)
      : countsAgainst(ways, mark, at);
  const isOwnNetworkDown = !result.abstained && result.noWayOut && !countsAgainstTarget();
  const reason = isOwnNetworkDown
    ? `the network of the prober is down: ${result.reason}`
    : result.reason;
  const abstained = result.abstained || isOwnNetworkDown;

  const plain = { key, passed, rttMs, at, reason, abstained, certificate };
  const outcome = abstained ? plain : applyInversion(target.probe, plain);
  // `noVerdict`: a probe whose verdict comes from outside has none.
  return noVerdict ? { ...outcome, noVerdict } : outcome;
}
