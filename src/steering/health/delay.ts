// SPDX-License-Identifier: Apache-2.0
/**
 * Delays failover and failback: a pool can define how long after a change of the probe status
 * clients leave an endpoint or return to it. Each address family is handled separately. An endpoint
 * is in a group with the others of its pool at the same POP.
 *
 *   serving ─► failing ─► out ─► waiting ─► serving
 *       ▲─────────┘        ▲────────┘
 *
 * Invariants
 *   L1  A failing endpoint is reported as down at once, so the rest of its group takes its clients.
 *       But for `failoverMs` it "lingers": it still serves if none of its group is up, so that its
 *       POP keeps the clients. Only an endpoint that was up can linger, so the first outcome after
 *       a start decides at once.
 *   L2  An endpoint that was out must be up for `failbackMs` without a break, or until an operator
 *       resumes it.
 *   L3  A waiting endpoint is healthy. It counts as draining, and serves if nothing better is left.
 *   L4  Missing probe results change nothing: an endpoint that was out does not become unknown,
 *       which would be better than out.
 *   L5  While an operator forces a state, such as a drain, no failure counts, since a machine in
 *       maintenance is switched off. An endpoint that was out before stays out, unless it is forced
 *       up. The same holds while discovery reports an endpoint as starting.
 */
import { endpointFlags } from "../../base/layout/table.ts";
import type { HealthStatus } from "./types.ts";
import {
  type EndpointVerdict,
  earlierTime,
  type ForcedState,
  type JudgedStatus,
} from "./verdict.ts";

export interface DelayRule {
  readonly failoverMs: number;
  readonly failbackMs: number;
  /** The endpoint returns only on `azimuth resume`. */
  readonly manual: boolean;
}

/**
 * `serving`: it is up. `failing`: it is down, but lingers (L1). `out`: it is down, and has no
 * clients. `waiting`: it is up again, but gets none yet.
 */
export const delayPhases = ["serving", "failing", "out", "waiting"] as const;

export interface Delay {
  readonly phase: (typeof delayPhases)[number];
  /** When the phase began. */
  readonly since: number;
  /** When clients last began to return to it; null if they never had to. */
  readonly returnedAt: number | null;
}

/**
 * The keys under which an endpoint has delays: its address families, or `all` for an endpoint
 * without addresses, which is judged as a whole.
 */
export const delayWays = ["v4", "v6", "all"] as const;
export type EndpointDelays = Readonly<Partial<Record<(typeof delayWays)[number], Delay>>>;

const NO_DELAYS: EndpointDelays = {};

/**
 * Applies the delays to the verdict of the probes. Returns the verdict that steering uses, and the
 * state to pass as `before` next time.
 */
export function delayVerdict(
  verdict: EndpointVerdict,
  before: EndpointDelays = NO_DELAYS,
  rule: DelayRule,
  forced: ForcedState["state"] | null,
  now: number,
): { readonly verdict: EndpointVerdict; readonly delays: EndpointDelays } {
  const delays: { -readonly [family in keyof EndpointDelays]: Delay } = {};
  // By family: its status after the delay.
  const delayedStatuses: Partial<Record<keyof EndpointDelays, EndpointVerdict["v4"]>> = {};
  const isExcused = forced !== null || verdict.phase === "starting";
  let isSame = true;

  for (const family of delayWays) {
    const status = statusOf(verdict, family);
    if (status === null) continue;
    const old = forced === "up" ? undefined : before[family];
    const next = nextDelay(old, status, rule, isExcused, now, verdict.returnedAt);
    if (next !== undefined) delays[family] = next;
    isSame &&= next === before[family];
    delayedStatuses[family] = delayedStatus(next, status);
  }

  const changed = { ...verdict, ...computeDelayedFields(verdict, delayedStatuses, delays, rule) };
  return { verdict: changed, delays: isSame ? before : delays };
}

/** Ends the wait for failback, as `azimuth resume` does. */
export function resumeDelays(delays: EndpointDelays, now: number): EndpointDelays {
  const resumed = Object.entries(delays).map(([family, delay]) => [
    family,
    delay.phase === "waiting" ? { phase: "serving", since: now, returnedAt: now } : delay,
  ]);
  return Object.fromEntries(resumed);
}

/**
 * The phase to show to an operator, and when it ends. `endsAt` is null if it does not end by
 * itself.
 */
export function findPendingDelay(
  delays: EndpointDelays,
  { failoverMs, failbackMs, manual }: DelayRule,
): { readonly phase: "failing" | "waiting"; readonly endsAt: number | null } | null {
  const list = Object.values(delays);
  const pending = list.find(({ phase }) => phase === "waiting" || phase === "failing");
  if (pending === undefined) return null;
  if (pending.phase === "failing") return { phase: "failing", endsAt: pending.since + failoverMs };
  return { phase: "waiting", endsAt: manual ? null : pending.since + failbackMs };
}

/**
 * The status that the probes give a family, or the whole endpoint for `all`. Null if the endpoint
 * does not have this key.
 */
function statusOf({ status, v4, v6 }: EndpointVerdict, family: keyof EndpointDelays) {
  if (family !== "all") return (family === "v4" ? v4 : v6) as JudgedStatus | null;
  return v4 === null && v6 === null ? (status as JudgedStatus) : null;
}

/**
 * The state machine in the head, for one family. Returns undefined if there is nothing to remember.
 * `undelayedReturnedAt` is when the endpoint returned according to its probes alone, and is used if
 * it has no state yet.
 */
function nextDelay(
  old: Delay | undefined,
  status: JudgedStatus,
  rule: DelayRule,
  isExcused: boolean,
  now: number,
  undelayedReturnedAt: number | null,
): Delay | undefined {
  const phase = old?.phase;
  const wasOut = phase === "out" || phase === "waiting";

  // While the endpoint is forced or starting, no new failure counts (L5).
  if (isExcused && !wasOut) return undefined;
  // Missing probe results change nothing (L4).
  if (status === "unknown") return phase === "serving" ? undefined : old;

  // A serving endpoint is failing for `failoverMs`, and then out (L1).
  if (status === "down") {
    if (phase === "serving" && rule.failoverMs > 0)
      return { ...old!, phase: "failing", since: now };
    // A failing one stays so until its time is over. Any other is out, also one that was waiting or
    // has no state.
    const stays = phase === "failing" && now < old!.since + rule.failoverMs;
    return stays || phase === "out" ? old : { phase: "out", since: now, returnedAt: null };
  }

  // It is up. After an outage it waits for `failbackMs`, or for an operator (L2).
  if (phase === "serving") return old;
  // It was failing and has recovered in time, or it has no state yet. So it has no wait.
  if (!wasOut) {
    return { phase: "serving", since: now, returnedAt: old ? old.returnedAt : undelayedReturnedAt };
  }

  const upSince = phase === "waiting" ? old!.since : now;
  if (!rule.manual && now >= upSince + rule.failbackMs) {
    return { phase: "serving", since: now, returnedAt: now };
  }
  return phase === "waiting" ? old : { phase: "waiting", since: now, returnedAt: null };
}

/**
 * The status that steering gets. In the other phases it is that of the probes: a failing family is
 * down, and only `lingers` of the verdict shows that it may still serve.
 */
function delayedStatus(delay: Delay | undefined, status: JudgedStatus): EndpointVerdict["v4"] {
  if (delay?.phase === "out") return "down";
  return delay?.phase === "waiting" ? "draining" : status;
}

/**
 * Computes the fields of the verdict that the delays change: the statuses, the times, the reason
 * and `lingers`.
 */
function computeDelayedFields(
  verdict: EndpointVerdict,
  delayedStatuses: Partial<Record<keyof EndpointDelays, EndpointVerdict["v4"]>>,
  delays: EndpointDelays,
  { failoverMs, failbackMs, manual }: DelayRule,
): Partial<EndpointVerdict> {
  const { v4 = null, v6 = null } = delayedStatuses;
  const status = combineDelayedFamilies(
    Object.values(delayedStatuses).flatMap((familyStatus) => familyStatus ?? []),
  );
  const phases = Object.values(delays).map(({ phase }) => phase);

  // `returnedAt` is when the endpoint began to serve again after it had served in no family. That
  // is the earliest return among its families that are up, and null if one of them never left.
  const upDelays = delayWays
    .filter((family) => delayedStatuses[family] === "up")
    .flatMap((family) => delays[family] ?? []);
  const returnedAt =
    upDelays.length === 0 ? null : upDelays.map((delay) => delay.returnedAt).reduce(earlierTime);
  // `recoveredAt` is the last recovery of any of its probes. A delayed return counts as one.
  const recoveredAt =
    returnedAt === null ? verdict.recoveredAt : Math.max(verdict.recoveredAt ?? 0, returnedAt);

  let reason = status === "up" ? "" : verdict.reason;
  // The families in which it is down but lingers (L1), as a mask of `endpointFlags`.
  let lingers = 0;
  if (phases.includes("waiting")) {
    const when = manual ? "on `azimuth resume`" : `after ${failbackMs / 1000} s`;
    reason = `healthy again, gets clients ${when}`;
  } else if (phases.includes("failing") && status !== "unknown") {
    const isFailing = (family: keyof EndpointDelays) =>
      delays[family]?.phase === "failing" && delayedStatuses[family] === "down";
    lingers = (isFailing("v4") ? endpointFlags.V4 : 0) | (isFailing("v6") ? endpointFlags.V6 : 0);
    // Records other than addresses, such as a CNAME, follow the status of the whole endpoint.
    if (status === "down") lingers |= endpointFlags.OTHER;
    reason = `${verdict.reason}; its POP keeps its clients for ${failoverMs / 1000} s`;
  }
  return { status, v4, v6, returnedAt, recoveredAt, reason, lingers };
}

/**
 * Like `combineFamilies` of verdict.ts, but waiting families (draining) rank between up and down.
 */
function combineDelayedFamilies(
  statuses: readonly NonNullable<EndpointVerdict["v4"]>[],
): HealthStatus {
  const has = (status: (typeof statuses)[number]): boolean => statuses.includes(status);
  if (has("down")) return statuses.every((status) => status === "down") ? "down" : "degraded";
  if (has("draining")) return has("up") ? "degraded" : "draining";
  return has("up") ? "up" : "unknown";
}
