// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the verdicts before and after a tick, and makes a note for each endpoint and POP whose
 * status has changed.
 */

import { nameWithFollower } from "../../base/common/follower-text.ts";
import { isRoutineChange, listRegionalOutages, regionText } from "../health/endpoint-status.ts";
import type { HealthStatus } from "../health/types.ts";
import type { EndpointVerdict } from "../health/verdict.ts";
import type { TransitionNote } from "./effect.ts";
import { findDrainFollower, type LoadTable } from "./loads.ts";
import type { Judged } from "./state.ts";

/**
 * Returns a note for each endpoint and POP whose status has changed. There are none right after a
 * new configuration, when `before` has another length.
 */
export function noteTransitions(
  judged: Judged,
  before: Judged["verdicts"],
  loads: LoadTable,
): readonly TransitionNote[] {
  const after = judged.verdicts;
  const notes: TransitionNote[] = [];
  if (before === after || before.length !== after.length) return notes;

  judged.endpoints.endpoints.forEach(({ id, endpoint }, i) => {
    if (before[i] === after[i]) return;

    const { lingers = 0 } = before[i]!;
    const { reason, lingers: lingersAfter = 0 } = after[i]!;
    const [from, status] = [statusText(before[i]!), statusText(after[i]!)];
    // With a failover delay, an endpoint first goes down and only later loses its clients.
    // `lingers` has the families in which it still keeps them.
    const to =
      from === "down" && status === "down" && lingersAfter < lingers ? "out of service" : status;

    // Discovered endpoints come and go by the hundred, and would push everything else out of the history.
    if (from === to || (endpoint.from && isRoutineChange(before[i]!, after[i]!))) return;

    const [wasByAgent, isByAgent] = [before, after].map(
      (verdicts) => verdicts[i]!.forced?.source === "agent",
    );
    // If the agent has begun or ended a drain through a follower, the note names that follower.
    const follower = wasByAgent === isByAgent ? undefined : findDrainFollower(loads, id);
    const cause = reason || (follower === undefined ? "probes pass" : "its agent ended the drain");
    notes.push({
      subject: "endpoint",
      name: id,
      from,
      to,
      reason: nameWithFollower(cause, follower),
    });
  });
  return notes.length === 0 ? notes : [...notes, ...notePops(judged, before)];
}

/** The status for the log, such as `up` or `down for EU`. */
function statusText(verdict: EndpointVerdict): string {
  const regions = listRegionalOutages(verdict).map(({ region }) => regionText(region));
  return regions.length === 0 ? verdict.status : `down for ${regions.join(", ")}`;
}

/** One note for each POP whose status has changed. */
function notePops({ endpoints, verdicts }: Judged, before: Judged["verdicts"]): TransitionNote[] {
  // The configured endpoints, without the addresses that host names resolved to.
  const written = endpoints.endpoints
    .keys()
    .filter((i) => endpoints.endpoints[i]!.parent === undefined);
  const places = Map.groupBy(written, (i) => endpoints.endpoints[i]!.pop.id);
  return [...places].flatMap(([name, members]): TransitionNote[] => {
    if (members.every((i) => verdicts[i] === before[i])) return [];

    const popVerdicts = members.map((i) => verdicts[i]!);
    const from = popText(members.map((i) => before[i]!));
    const to = popText(popVerdicts);
    if (from === to) return [];

    const upCount = popVerdicts.filter(({ status }) => status === "up").length;
    const counts = `${upCount} of ${members.length} endpoints are up`;
    const reason = popVerdicts.every(({ downFor }) => downFor !== undefined)
      ? popVerdicts[0]!.reason
      : counts;
    return [{ subject: "pop", name, from, to, reason }];
  });
}

/** The status of a POP, or `down for EU` if all its endpoints are down for the same regions. */
function popText(endpoints: readonly EndpointVerdict[]): string {
  const [text, ...others] = new Set(endpoints.map(statusText));
  const isDownRegionally = others.length === 0 && endpoints[0]!.downFor !== undefined;
  return isDownRegionally ? text! : computePopStatus(endpoints.map(({ status }) => status));
}

/**
 * A POP with serving endpoints is up, or degraded if any is down, degraded or draining. Without
 * serving ones it is unknown, down or draining, in this order.
 */
export function computePopStatus(endpoints: readonly HealthStatus[]): HealthStatus {
  const has = (status: HealthStatus): boolean => endpoints.includes(status);
  const isOut = has("down") || has("draining");
  if (has("up") || has("degraded")) return isOut || has("degraded") ? "degraded" : "up";
  if (has("unknown")) return "unknown";
  return has("down") ? "down" : "draining";
}
