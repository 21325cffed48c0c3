// SPDX-License-Identifier: Apache-2.0
/**
 * Forced states: operators set the state of endpoints, which overrides the results of probes.
 *
 * A forced state has a subject (an endpoint, a pool or a POP) and makes each endpoint of it draining,
 * down or up, in both address families. Draining is healthy, but takes no new clients.
 *
 * **Precedence.** One state decides for an endpoint: its own comes first, then that of its pool,
 * then that of its POP. A member of a host endpoint has that endpoint's after its own. For each of these, a command comes before `drain: true` in the
 * configuration, and that before a drain that the agent of the endpoint reports. Without any state
 * the probes decide. So `force up` of an endpoint wins over a drain of its POP. Only `force down`
 * overrides narrower drains that come from the configuration or an agent: an endpoint that is cut
 * off must not serve as a last resort because its schedule also drains it.
 *
 * **Time.** The end of a state is UNIX time, because it has to hold over a restart, and the caller
 * gives the present time. When the clock is set, `shiftForced` moves all states along: two hours stay
 * two hours. src/features/drain/service.ts watches the clock.
 *
 * **Gradual drains.** Clients leave in steps of the weight, beginning at the time of the command,
 * and return at the same pace. Until the last client has left, the probes decide whether the
 * endpoint serves.
 *
 * Invariants
 *   X1  A subject has at most one state set by a command: a new one replaces it.
 *   X2  A subject that is not configured keeps its state until the state ends, without any effect.
 *   X3  An endpoint that returns from draining or down counts as recovered at that moment: as after
 *       an outage, its clients return by the slow start of the policy and not all at once.
 */

import { remembered } from "../../base/common/remembered.ts";
import { isStagedId, plainId } from "../../base/common/staged-id.ts";
import { timeText } from "../../dns/protocol/fields-dnssec.ts";
import type { EndpointVerdict, ForcedState, Leaving } from "../health/verdict.ts";
import type { DesiredState } from "../resource/types.ts";
import { type EndpointIndex, type IndexedEndpoint, writtenId } from "../rules/endpoints.ts";
import type { TransitionNote } from "./effect.ts";
import type { Judged } from "./state.ts";

export type ForcedSubject = Pick<ForcedState, "scope" | "id">;

/** Forced states by the text of their subject. */
export type ForcedTable = ReadonlyMap<string, ForcedState>;

/** This server itself: no endpoint goes by it, but its anycast prefixes do (src/features/anycast/decide.ts). */
export const SERVER: ForcedSubject = { scope: "server", id: "server" };

/** A forced state that counts on one server alone. */
export interface LocalForced {
  readonly subject: string;
  readonly state: "draining" | "down" | "up";
}

/** `edge/fra1`, `pool:edge`, `pop:fra`, `server`: unambiguous, and understood by every verb. */
export function subjectText({ scope, id }: ForcedSubject): string {
  return scope === "endpoint" || scope === "server" ? id : `${scope}:${id}`;
}

/**
 * The states in force: of agents, of the configuration in their place, and those by verb in the place of
 * both. `drains`: endpoints whose agents want no new clients.
 */
export function forcedTable(
  desired: DesiredState,
  states: readonly ForcedState[],
  drains: Iterable<string> = [],
): ForcedTable {
  const reported = [...drains].map((id) => drainOf("endpoint", id, "agent"));
  const all = [...reported, ...configuredDrains(desired), ...states];
  return new Map(all.map((state) => [subjectText(state), state]));
}

/** The state that decides for an endpoint; null if the probes do. The precedence of the head. */
export function forcedFor(table: ForcedTable, one: IndexedEndpoint) {
  const { id, pool, pop, parent } = one;
  const ofHost = parent === undefined ? undefined : stateOf(table, writtenId(one));
  const ofPool = stateOf(table, subjectText({ scope: "pool", id: pool }));
  const ofPop = table.get(subjectText({ scope: "pop", id: pop.id }));
  const first = stateOf(table, id) ?? ofHost ?? ofPool ?? ofPop ?? null;
  if (first === null || first.state !== "draining" || first.source === "verb") return first;
  return [ofPool, ofPop].find((wider) => wider?.state === "down") ?? first;
}

/** A command for an endpoint or a pool also holds for what a staged revision makes of it. */
function stateOf(table: ForcedTable, subject: string): ForcedState | undefined {
  const own = table.get(subject);
  const plain = isStagedId(subject) ? table.get(plainId(subject)) : undefined;
  return plain === undefined || plain.source === "configuration" ? own : plain;
}

/** What `drain: true` stands for, by subject. */
export const configuredDrains = remembered(
  ({ pops, pools }: DesiredState): readonly ForcedState[] => {
    const drain = (scope: ForcedState["scope"], id: string) => drainOf(scope, id, "configuration");
    return [
      ...pops.flatMap((pop) => (pop.drain === true ? [drain("pop", pop.id)] : [])),
      ...pools.flatMap((pool) => [
        ...(pool.drain === true ? [drain("pool", pool.id)] : []),
        ...pool.endpoints.flatMap((one) =>
          one.drain === true
            ? [
                drainOf(
                  "endpoint",
                  `${pool.id}/${one.id}`,
                  one.from ? "discovery" : "configuration",
                ),
              ]
            : [],
        ),
      ]),
    ];
  },
);

function drainOf(
  scope: ForcedState["scope"],
  id: string,
  source: ForcedState["source"],
): ForcedState {
  const { author, reason, since, until } = { author: "", reason: "", since: null, until: null };
  return { scope, id, state: "draining", source, author, reason, since, until };
}

/**
 * Verdicts by endpoint index: those of the probes, with the forced states on top. `clock`: null for what
 * comes of gradual drains in the end.
 */
export function overlayForced(
  index: EndpointIndex,
  judged: readonly EndpointVerdict[],
  table: ForcedTable,
  clock: ForcedClock | null,
): readonly EndpointVerdict[] {
  if (table.size === 0) return judged;
  const isNamed = findNamed(index, table);
  return judged.map((verdict, i) => {
    const one = index.endpoints[i]!;
    const forced = isNamed[i] ? forcedFor(table, one) : null;
    if (forced === null) return verdict;
    const { phase } = one.endpoint;
    if (phase !== undefined && forced.state === "draining") return inPhase(verdict, forced, phase);
    const leaving = clock === null ? null : leavingNow(table, one, forced, verdict, clock);
    return forceVerdict(verdict, forced, leaving);
  });
}

/** The clock of the core, and what leads from it to UNIX time. Milliseconds. */
export interface ForcedClock {
  readonly now: number;
  readonly unixOffsetMs: number;
}

/** What is left of a gradual drain, on the clock of the core; null: nobody is there to leave. */
function leavingNow(
  table: ForcedTable,
  { pool, pop }: IndexedEndpoint,
  forced: ForcedState,
  { status }: EndpointVerdict,
  { now, unixOffsetMs }: ForcedClock,
): Leaving | null {
  if (forced.leaving === undefined || (status !== "up" && status !== "degraded")) return null;
  const wider = [`pool:${pool}`, `pop:${pop.id}`].flatMap((name) => table.get(name) ?? []);
  // Its clients have left already.
  if (wider.some((one) => one !== forced && one.state !== "up" && one.leaving === undefined)) {
    return null;
  }
  const { from, ms } = forced.leaving;
  const began = from - unixOffsetMs;
  return now < began + ms ? { from: began, ms } : null;
}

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
      reason: reasonOf(forced),
      forced,
      leaving,
    };
  }
  // Machines that are drained are switched off next: then they must not even be a last resort.
  const familyStatus = (judged: EndpointVerdict["v4"]): EndpointVerdict["v4"] =>
    judged === null || (state === "draining" && judged === "down") ? judged : state;
  const isWhole = verdict.v4 === null && verdict.v6 === null;
  return {
    status: isWhole && state === "draining" && verdict.status === "down" ? "down" : state,
    v4: familyStatus(verdict.v4),
    v6: familyStatus(verdict.v6),
    // What probes see must not change shares or TTLs now.
    recoveredAt: null,
    returnedAt: null,
    suspect: false,
    reason: reasonOf(forced),
    forced,
  };
}

/** What the source of an endpoint reports goes before a gradual drain. */
function inPhase(
  verdict: EndpointVerdict,
  forced: ForcedState,
  phase: "leaving" | "failing",
): EndpointVerdict {
  const drained = forceVerdict(verdict, forced, null);
  if (phase === "leaving") return { ...drained, phase };
  const [v4, v6] = [verdict.v4 && "down", verdict.v6 && "down"] as const;
  return { ...drained, status: "down", v4, v6, reason: "its source reports that it is not ready" };
}

function reasonOf(forced: ForcedState): string {
  return `${forced.scope === "endpoint" ? "" : `${subjectText(forced)}, `}${forcedText(forced)}`;
}

/** The verdicts that steering goes by; remembers who is out of service, and who came back (X3). */
export function forceVerdicts(
  { desired, endpoints, judged, returns, drains }: Judged,
  forcedStates: readonly ForcedState[],
  clock: ForcedClock,
): readonly EndpointVerdict[] {
  const { now } = clock;
  const table = forcedTable(desired, forcedStates, drains);
  const verdicts = overlayForced(endpoints, judged, table, clock);
  for (const id of returns.keys()) if (!endpoints.at.has(id)) returns.delete(id);
  if (table.size + returns.size === 0) return verdicts;
  return verdicts.map((verdict, i) => {
    const { id } = endpoints.endpoints[i]!;
    const { forced } = verdict;
    if (forced !== null) {
      if (forced.state === "up") returns.delete(id);
      else returns.set(id, { at: null, leaving: verdict.leaving ?? leftLongAgo(forced) });
      return verdict;
    }
    const returned = returns.get(id);
    if (returned === undefined) return verdict;
    const { at, leaving } = returned;
    const back = at ?? now - stayedMs(leaving, now);
    if (at === null) returns.set(id, { at: back, leaving });
    return {
      ...verdict,
      ...(leaving === undefined ? {} : { returnMs: leaving.ms }),
      recoveredAt: Math.max(verdict.recoveredAt ?? back, back),
      returnedAt: Math.max(verdict.returnedAt ?? back, back),
    };
  });
}

function leftLongAgo({ leaving }: ForcedState): Leaving | undefined {
  return leaving && { ...leaving, from: Number.NEGATIVE_INFINITY };
}

/** Clients that have not left need not return: this part of the return is done at its start. */
function stayedMs(leaving: Leaving | undefined, now: number): number {
  return leaving === undefined ? 0 : Math.max(0, leaving.ms - Math.max(0, now - leaving.from));
}

/** Servers send them to each other every second. */
export const LOCAL_FORCED_MAX = 20;

/** States by which this server answers differently from the rest of its cluster; the widest first. */
export function localForcedOf(states: readonly ForcedState[]): readonly LocalForced[] {
  const own = states.filter(({ shared, scope }) => shared !== true && scope !== "server");
  return own
    .toSorted((a, b) => Number(a.scope === "endpoint") - Number(b.scope === "endpoint"))
    .slice(0, LOCAL_FORCED_MAX)
    .map((one) => ({ subject: subjectText(one), state: one.state }));
}

/** The states that have not ended at `unixMs`; the same list if all go on. */
export function expireForced(
  states: readonly ForcedState[],
  unixMs: number,
): readonly ForcedState[] {
  const left = states.filter(({ until }) => until === null || until > unixMs);
  return left.length === states.length ? states : left;
}

/** The same states after the clock was set forward by `byMs`, or back if that is negative. */
export function shiftForced(states: readonly ForcedState[], byMs: number): readonly ForcedState[] {
  const move = (time: number | null): number | null => (time === null ? null : time + byMs);
  return states.map(({ leaving, ...one }) => ({
    ...one,
    since: move(one.since),
    until: move(one.until),
    ...(leaving === undefined ? {} : { leaving: { ...leaving, from: leaving.from + byMs } }),
  }));
}

/**
 * States that were kept while nobody watched the clock. If it now shows a time before a state began,
 * it was set back, and the state lasts no longer than it was meant to.
 */
export function resumeForced(
  states: readonly ForcedState[],
  unixMs: number,
): readonly ForcedState[] {
  const resumed = states.map((one) =>
    one.since === null || one.since <= unixMs ? one : shiftForced([one], unixMs - one.since)[0]!,
  );
  return expireForced(resumed, unixMs);
}

/** `kernel update, until 2026-12-18 14:00 UTC, by ops`. */
export function forcedText({ source, author, reason, until, leaving }: ForcedState): string {
  const parts = [
    ...(reason === "" ? [] : [reason]),
    ...(leaving === undefined ? [] : [`empty at ${momentText(leaving.from + leaving.ms)}`]),
    ...(until === null ? [] : [`until ${momentText(until)}`]),
    `by ${sourceText(source, author)}`,
  ];
  return parts.join(", ");
}

/** The author of the forced state. */
export function sourceText(source: ForcedState["source"], author: string): string {
  return {
    verb: author,
    configuration: "the configuration",
    agent: "its agent",
    discovery: "its source",
  }[source];
}

/** `2026-12-18 14:00 UTC`. */
function momentText(unixMs: number): string {
  const [, year, month, day, hour, minute] = /^(\d{4})(..)(..)(..)(..)/.exec(
    timeText(Math.floor(unixMs / 1000)),
  )!;
  return `${year}-${month}-${day} ${hour}:${minute} UTC`;
}

/** That all servers have it by now is no change for clients. */
const sameButShared = (one: ForcedState | undefined): string =>
  JSON.stringify({ ...one, shared: undefined });

/** Notes on states that began or ended between two tables; `why` is the reason for the ended ones. */
export function noteForced(
  before: ForcedTable,
  after: ForcedTable,
  why: string,
): readonly TransitionNote[] {
  const subjects = [...new Set([...before.keys(), ...after.keys()])].sort();
  return subjects.flatMap((name): TransitionNote[] => {
    const old = before.get(name);
    const next = after.get(name);
    if (sameButShared(old) === sameButShared(next)) return [];
    const from = old?.state ?? "auto";
    const to = next?.state ?? "auto";
    const reason = next === undefined ? why : forcedText(next);
    return [{ subject: "forced", name, from, to: from === to ? `${to}, changed` : to, reason }];
  });
}

const lastNamed = new WeakMap<
  EndpointIndex,
  { readonly subjects: string; readonly isNamed: readonly boolean[] }
>();

/** By endpoint: whether the table has a state for it. Every tick asks that, as long as anything is drained. */
function findNamed(index: EndpointIndex, table: ForcedTable): readonly boolean[] {
  const subjects = Array.from(table, ([subject, { source }]) => `${subject} ${source}`).join();
  const last = lastNamed.get(index);
  if (last?.subjects === subjects) return last.isNamed;

  const isNamed = index.endpoints.map((endpoint) => forcedFor(table, endpoint) !== null);
  lastNamed.set(index, { subjects, isNamed });
  return isNamed;
}
