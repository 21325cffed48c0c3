// SPDX-License-Identifier: Apache-2.0
/**
 * Delays failover and failback: a pool can define how long after a change of the probe status
 * clients leave an endpoint or return to it. Each address family is handled separately.
 *
 *   serving ─► failing ─► out ─► waiting ─► serving
 *       ▲─────────┘        ▲────────┘
 *
 * Invariants
 *   L1  A failing endpoint keeps its clients for `failoverMs`; only an endpoint that was up has
 *       any. So the first outcome after a start still decides at once.
 *   L2  An endpoint that was out must be up for `failbackMs` without a break, or until an operator
 *       resumes it.
 *   L3  A waiting endpoint is healthy. It counts as draining, and serves if nothing better is left.
 *   L4  Missing probe results change nothing: an endpoint that was out does not become unknown,
 *       which would be better than out.
 *   L5  While something is forced no failure counts, since a machine in maintenance is switched
 *       off. An endpoint that was out before stays out, unless it is forced up. The same holds
 *       while an endpoint is starting.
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
 * `serving`: it is up. `failing`: it is down, but keeps its clients. `out`: it is down, and has
 * none. `waiting`: it is up again, but gets none yet.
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
 * The keys under which an endpoint has delays. `all` is for an endpoint without addresses, which is
 * judged as a whole.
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
  const delays: { -readonly [way in keyof EndpointDelays]: Delay } = {};
  // By family: its status after the delay.
  const judged: Partial<Record<keyof EndpointDelays, EndpointVerdict["v4"]>> = {};
  const isExcused = forced !== null || verdict.phase === "starting";
  let isSame = true;

  for (const way of delayWays) {
    const status = statusOf(verdict, way);
    if (status === null) continue;
    const old = forced === "up" ? undefined : before[way];
    const next = nextDelay(old, status, rule, isExcused, now, verdict.returnedAt);
    if (next !== undefined) delays[way] = next;
    isSame &&= next === before[way];
    judged[way] = delayedStatus(next, status);
  }

  const changed = { ...verdict, ...computeDelayedFields(verdict, judged, delays, rule) };
  return { verdict: changed, delays: isSame ? before : delays };
}

/** Ends the wait for failback, as `azimuth resume` does. */
export function resumeDelays(delays: EndpointDelays, now: number): EndpointDelays {
  const resumed = Object.entries(delays).map(([way, delay]) => [
    way,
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
function statusOf({ status, v4, v6 }: EndpointVerdict, way: keyof EndpointDelays) {
  if (way !== "all") return (way === "v4" ? v4 : v6) as JudgedStatus | null;
  return v4 === null && v6 === null ? (status as JudgedStatus) : null;
}

/**
 * The state machine in the head, for one family. Returns undefined if there is nothing to remember.
 */
function nextDelay(
  old: Delay | undefined,
  status: JudgedStatus,
  rule: DelayRule,
  isExcused: boolean,
  now: number,
  recoveredAt: number | null,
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
    const stays = phase === "failing" && now < old!.since + rule.failoverMs;
    return stays || phase === "out" ? old : { phase: "out", since: now, returnedAt: null };
  }

  // It is up. After an outage it waits for `failbackMs`, or for an operator (L2).
  if (phase === "serving") return old;
  // It was failing and has recovered in time, or it has no state yet. So it has no wait.
  if (!wasOut) {
    return { phase: "serving", since: now, returnedAt: old ? old.returnedAt : recoveredAt };
  }

  const upSince = phase === "waiting" ? old!.since : now;
  if (!rule.manual && now >= upSince + rule.failbackMs) {
    return { phase: "serving", since: now, returnedAt: now };
  }
  return phase === "waiting" ? old : { phase: "waiting", since: now, returnedAt: null };
}

function delayedStatus(delay: Delay | undefined, status: JudgedStatus): EndpointVerdict["v4"] {
  if (delay?.phase === "out") return "down";
  return delay?.phase === "waiting" ? "draining" : status;
}

/** The fields of the verdict that the delays change. */
function computeDelayedFields(
  verdict: EndpointVerdict,
  judged: Partial<Record<keyof EndpointDelays, EndpointVerdict["v4"]>>,
  delays: EndpointDelays,
  { failoverMs, failbackMs, manual }: DelayRule,
): Partial<EndpointVerdict> {
  const { v4 = null, v6 = null } = judged;
  const status = combineDelayedFamilies(
    Object.values(judged).flatMap((familyStatus) => familyStatus ?? []),
  );
  const phases = Object.values(delays).map(({ phase }) => phase);

  // The endpoint has returned when the first of its families that are up did. If one of them never
  // left, the time is null.
  const upDelays = delayWays.flatMap((way) => (judged[way] === "up" && delays[way]) || []);
  const returnedAt =
    upDelays.length === 0 ? null : upDelays.map((delay) => delay.returnedAt).reduce(earlierTime);
  const recoveredAt =
    returnedAt === null ? verdict.recoveredAt : Math.max(verdict.recoveredAt ?? 0, returnedAt);

  let reason = status === "up" ? "" : verdict.reason;
  // The families in which it is down but keeps its clients.
  let lingers = 0;
  if (phases.includes("waiting")) {
    const when = manual ? "on `azimuth resume`" : `after ${failbackMs / 1000} s`;
    reason = `healthy again, gets clients ${when}`;
  } else if (phases.includes("failing") && status !== "unknown") {
    const isFailing = (way: keyof EndpointDelays) =>
      delays[way]?.phase === "failing" && judged[way] === "down";
    lingers = (isFailing("v4") ? endpointFlags.V4 : 0) | (isFailing("v6") ? endpointFlags.V6 : 0);
    if (status === "down") lingers |= endpointFlags.OTHER;
    reason = `${verdict.reason}; its POP keeps its clients for ${failoverMs / 1000} s`;
  }
  return { status, v4, v6, returnedAt, recoveredAt, reason, lingers };
}

/**
 * Like `combineFamilies` of verdict.ts, but waiting families (draining) rank between up and down.
 */
function combineDelayedFamilies(
  judged: readonly NonNullable<EndpointVerdict["v4"]>[],
): HealthStatus {
  const has = (status: (typeof judged)[number]): boolean => judged.includes(status);
  if (has("down")) return judged.every((status) => status === "down") ? "down" : "degraded";
  if (has("draining")) return has("up") ? "degraded" : "draining";
  return has("up") ? "up" : "unknown";
}
