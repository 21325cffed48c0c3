// SPDX-License-Identifier: Apache-2.0
/**
 * Applies forced states to the verdicts on endpoints, with gradual drains and the return from them.
 * forced.ts has the precedence of states, and the invariants X1 to X3.
 */

import type { EndpointVerdict, ForcedState, Leaving } from "../health/verdict.ts";
import type { EndpointIndex, IndexedEndpoint } from "../rules/endpoints.ts";
import {
  buildForcedTable,
  type ForcedTable,
  findForcedState,
  forcedText,
  subjectText,
} from "./forced.ts";
import type { Judged } from "./state.ts";

/**
 * Applies the forced states to the verdicts, by endpoint index. With a null `clock`, gradual drains
 * count as complete.
 */
export function overlayForced(
  index: EndpointIndex,
  judged: readonly EndpointVerdict[],
  table: ForcedTable,
  clock: ForcedClock | null,
): readonly EndpointVerdict[] {
  if (table.size === 0) return judged;

  const verdicts = [...judged];
  for (const i of findNamed(index, table)) {
    const [verdict, endpoint] = [judged[i]!, index.endpoints[i]!];
    const forced = findForcedState(table, endpoint)!;
    // `phase` is why a discovery source drains the endpoint.
    const { phase } = endpoint.endpoint;
    verdicts[i] =
      phase !== undefined && forced.state === "draining"
        ? applySourcePhase(verdict, forced, phase)
        : forceVerdict(
            verdict,
            forced,
            clock && findRunningDrain(table, endpoint, forced, verdict, clock),
          );
  }
  return verdicts;
}

/** The time of the core, and the offset that converts it to UNIX time. Milliseconds. */
export interface ForcedClock {
  readonly now: number;
  readonly unixOffsetMs: number;
}

/**
 * The gradual drain of an endpoint on the clock of the core. Null if it is over, or the endpoint
 * has no clients.
 */
function findRunningDrain(
  table: ForcedTable,
  { pool, pop }: IndexedEndpoint,
  forced: ForcedState,
  { status }: EndpointVerdict,
  { now, unixOffsetMs }: ForcedClock,
): Leaving | null {
  if (forced.leaving === undefined || (status !== "up" && status !== "degraded")) return null;

  const wider = [`pool:${pool}`, `pop:${pop.id}`].flatMap((name) => table.get(name) ?? []);
  // An immediate drain or outage of its pool or POP has already removed its clients.
  if (
    wider.some((state) => state !== forced && state.state !== "up" && state.leaving === undefined)
  ) {
    return null;
  }

  const { from, ms } = forced.leaving;
  const began = from - unixOffsetMs;
  return now < began + ms ? { from: began, ms } : null;
}

/**
 * Returns the verdict under a forced state. During a gradual drain (`leaving`), each family keeps
 * the status of its probes.
 */
function forceVerdict(
  verdict: EndpointVerdict,
  forced: ForcedState,
  leaving: Leaving | null,
): EndpointVerdict {
  const { state } = forced;
  if (leaving !== null) {
    return {
      ...verdict,
      status: state,
      returnedAt: null,
      reason: describeReason(forced),
      forced,
      leaving,
    };
  }

  // A drained family that probes find down stays down. Drained machines are switched off next, and
  // must then not even be a last resort.
  const familyStatus = (judged: EndpointVerdict["v4"]): EndpointVerdict["v4"] =>
    judged === null || (state === "draining" && judged === "down") ? judged : state;
  const hasNoFamilies = verdict.v4 === null && verdict.v6 === null;
  return {
    status: hasNoFamilies && state === "draining" && verdict.status === "down" ? "down" : state,
    v4: familyStatus(verdict.v4),
    v6: familyStatus(verdict.v6),
    // The results of probes must not change shares or TTLs while a state is forced.
    recoveredAt: null,
    returnedAt: null,
    suspect: false,
    reason: describeReason(forced),
    forced,
  };
}

/**
 * The verdict of a drained endpoint that its source reports as leaving or failing. That overrides a
 * gradual drain.
 */
function applySourcePhase(
  verdict: EndpointVerdict,
  forced: ForcedState,
  phase: "leaving" | "failing",
): EndpointVerdict {
  const drained = forceVerdict(verdict, forced, null);
  if (phase === "leaving") return { ...drained, phase };
  // A family that the endpoint lacks stays null.
  const [v4, v6] = [verdict.v4 && "down", verdict.v6 && "down"] as const;
  return { ...drained, status: "down", v4, v6, reason: "its source reports that it is not ready" };
}

function describeReason(forced: ForcedState): string {
  return `${forced.scope === "endpoint" ? "" : `${subjectText(forced)}, `}${forcedText(forced)}`;
}

/**
 * Returns the verdicts that steering uses. It records in `returns` which endpoints are forced out
 * and when they came back, so that these get a slow start (X3).
 */
export function forceVerdicts(
  { desired, endpoints, judged, returns, drains }: Judged,
  forcedStates: readonly ForcedState[],
  clock: ForcedClock,
): readonly EndpointVerdict[] {
  const { now } = clock;
  const table = buildForcedTable(desired, forcedStates, drains);
  if (table.size + returns.size === 0) return judged;

  const verdicts = [...overlayForced(endpoints, judged, table, clock)];
  for (const i of findNamed(endpoints, table)) {
    const [{ id }, { forced, leaving }] = [endpoints.endpoints[i]!, verdicts[i]!];
    if (forced!.state === "up") returns.delete(id);
    else returns.set(id, { at: null, leaving: leaving ?? asFinishedDrain(forced!) });
  }

  for (const [id, { at, leaving }] of returns) {
    const i = endpoints.at.get(id);
    if (i === undefined) returns.delete(id);
    if (i === undefined || verdicts[i]!.forced !== null) continue;

    // `at` is null at the first call after the forced state has ended, and is set then. After an
    // unfinished gradual drain it is dated back, so that the slow start begins at the weight that
    // was left.
    const returnTime = at ?? now - stayedMs(leaving, now);
    if (at === null) returns.set(id, { at: returnTime, leaving });

    const verdict = verdicts[i]!;
    verdicts[i] = {
      ...verdict,
      ...(leaving === undefined ? {} : { returnMs: leaving.ms }),
      recoveredAt: Math.max(verdict.recoveredAt ?? returnTime, returnTime),
      returnedAt: Math.max(verdict.returnedAt ?? returnTime, returnTime),
    };
  }
  return verdicts;
}

/** A finished gradual drain. It is kept because clients return at the same pace. */
function asFinishedDrain({ leaving }: ForcedState): Leaving | undefined {
  return leaving && { ...leaving, from: Number.NEGATIVE_INFINITY };
}

/**
 * The part of a gradual drain that had not yet run. The return skips as much, since those clients
 * never left.
 */
function stayedMs(leaving: Leaving | undefined, now: number): number {
  return leaving === undefined ? 0 : Math.max(0, leaving.ms - Math.max(0, now - leaving.from));
}

const lastNamed = new WeakMap<
  EndpointIndex,
  { readonly subjects: string; readonly named: readonly number[] }
>();

/** The endpoints for which the table has a state. Cached, because every tick needs them. */
function findNamed(index: EndpointIndex, table: ForcedTable): readonly number[] {
  const subjects = Array.from(table, ([subject, { source }]) => `${subject} ${source}`).join();
  const last = lastNamed.get(index);
  if (last?.subjects === subjects) return last.named;

  const { endpoints } = index;
  const named = [...endpoints.keys()].filter((i) => findForcedState(table, endpoints[i]!) !== null);
  lastNamed.set(index, { subjects, named });
  return named;
}
