// SPDX-License-Identifier: Apache-2.0
/**
 * Forced states: operators set the state of endpoints, which overrides the results of probes.
 *
 * A forced state has a subject (an endpoint, a pool or a POP) and makes each endpoint of it draining,
 * down or up, in both address families. Draining is healthy, but takes no new clients.
 *
 * **Precedence.** One state decides for an endpoint: its own comes first, then that of its pool,
 * then that of its POP. For a member of a host endpoint, the state of the host comes right after
 * its own. For each of these, a command (source `verb`) comes before `drain: true` in the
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
import type { ForcedState } from "../health/verdict.ts";
import type { DesiredState } from "../resource/types.ts";
import { type IndexedEndpoint, writtenId } from "../rules/endpoints.ts";
import type { TransitionNote } from "./effect.ts";

export type ForcedSubject = Pick<ForcedState, "scope" | "id">;

/** Forced states by the text of their subject. */
export type ForcedTable = ReadonlyMap<string, ForcedState>;

/**
 * This server itself. Its state affects no endpoint, but its anycast prefixes
 * (src/features/anycast/decide.ts).
 */
export const SERVER: ForcedSubject = { scope: "server", id: "server" };

/** A forced state that counts on one server alone. */
export interface LocalForced {
  readonly subject: string;
  readonly state: "draining" | "down" | "up";
}

/**
 * The unambiguous name of a subject, which every command accepts: `edge/fra1`, `pool:edge`,
 * `pop:fra` or `server`.
 */
export function subjectText({ scope, id }: ForcedSubject): string {
  return scope === "endpoint" || scope === "server" ? id : `${scope}:${id}`;
}

/**
 * Builds the table of the states in force. For one subject, a command (`states`) wins over the
 * configuration, and that over an agent. `drains` are the endpoints whose agents want no new
 * clients.
 */
export function buildForcedTable(
  desired: DesiredState,
  states: readonly ForcedState[],
  drains: Iterable<string> = [],
): ForcedTable {
  const reported = [...drains].map((id) => createDrain("endpoint", id, "agent"));
  const all = [...reported, ...listConfiguredDrains(desired), ...states];
  return new Map(all.map((state) => [subjectText(state), state]));
}

/**
 * The state that decides for an endpoint, by the precedence in the head. Null if the probes decide.
 */
export function findForcedState(table: ForcedTable, endpoint: IndexedEndpoint) {
  const { id, pool, pop, parent } = endpoint;
  const ofHost = parent === undefined ? undefined : lookUpState(table, writtenId(endpoint));
  const ofPool = lookUpState(table, subjectText({ scope: "pool", id: pool }));
  const ofPop = table.get(subjectText({ scope: "pop", id: pop.id }));

  const narrowest = lookUpState(table, id) ?? ofHost ?? ofPool ?? ofPop ?? null;
  // The narrowest state wins, unless it is a drain that no command has ordered. Such a drain yields
  // to a "down" of the pool or POP.
  if (narrowest === null || narrowest.state !== "draining" || narrowest.source === "verb")
    return narrowest;
  return [ofPool, ofPop].find((wider) => wider?.state === "down") ?? narrowest;
}

/**
 * Looks up a subject. A command for an endpoint or a pool also applies to its copy in a staged
 * revision (`www~12` beside `www`), and wins over the copy's own state. A drain in the
 * configuration of the original does not apply to the copy.
 */
function lookUpState(table: ForcedTable, subject: string): ForcedState | undefined {
  const exact = table.get(subject);
  const plain = isStagedId(subject) ? table.get(plainId(subject)) : undefined;
  return plain === undefined || plain.source === "configuration" ? exact : plain;
}

/** The forced states that `drain: true` in the configuration or from discovery implies. */
export const listConfiguredDrains = remembered(
  ({ pops, pools }: DesiredState): readonly ForcedState[] => {
    const drain = (scope: ForcedState["scope"], id: string) =>
      createDrain(scope, id, "configuration");
    return [
      ...pops.flatMap((pop) => (pop.drain === true ? [drain("pop", pop.id)] : [])),
      ...pools.flatMap((pool) => [
        ...(pool.drain === true ? [drain("pool", pool.id)] : []),
        ...pool.endpoints.flatMap((endpoint) =>
          endpoint.drain === true
            ? [
                createDrain(
                  "endpoint",
                  `${pool.id}/${endpoint.id}`,
                  endpoint.from ? "discovery" : "configuration",
                ),
              ]
            : [],
        ),
      ]),
    ];
  },
);

function createDrain(
  scope: ForcedState["scope"],
  id: string,
  source: ForcedState["source"],
): ForcedState {
  const { author, reason, since, until } = { author: "", reason: "", since: null, until: null };
  return { scope, id, state: "draining", source, author, reason, since, until };
}

/** The most local states that are listed, because servers send them to each other every second. */
export const LOCAL_FORCED_MAX = 20;

/** States by which this server answers differently from the rest of its cluster; the widest first. */
export function listLocalForced(states: readonly ForcedState[]): readonly LocalForced[] {
  const local = states.filter(({ shared, scope }) => shared !== true && scope !== "server");
  return local
    .toSorted((a, b) => Number(a.scope === "endpoint") - Number(b.scope === "endpoint"))
    .slice(0, LOCAL_FORCED_MAX)
    .map((forced) => ({ subject: subjectText(forced), state: forced.state }));
}

/** The states that have not ended at `unixMs`; the same list if all go on. */
export function expireForced(
  states: readonly ForcedState[],
  unixMs: number,
): readonly ForcedState[] {
  const remaining = states.filter(({ until }) => until === null || until > unixMs);
  return remaining.length === states.length ? states : remaining;
}

/** The same states after the clock was set forward by `byMs`, or back if that is negative. */
export function shiftForced(states: readonly ForcedState[], byMs: number): readonly ForcedState[] {
  const move = (time: number | null): number | null => (time === null ? null : time + byMs);
  return states.map(({ leaving, ...state }) => ({
    ...state,
    since: move(state.since),
    until: move(state.until),
    ...(leaving === undefined ? {} : { leaving: { ...leaving, from: leaving.from + byMs } }),
  }));
}

/**
 * Restores saved states after a restart. If the clock shows a time before a state began, it was set
 * back. The state is then shifted, so that it lasts no longer than intended.
 */
export function resumeForced(
  states: readonly ForcedState[],
  unixMs: number,
): readonly ForcedState[] {
  const resumed = states.map((state) =>
    state.since === null || state.since <= unixMs
      ? state
      : shiftForced([state], unixMs - state.since)[0]!,
  );
  return expireForced(resumed, unixMs);
}

/** Describes a state, such as `kernel update, until 2026-12-18 14:00 UTC, by ops`. */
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
  // `timeText` gives YYYYMMDDHHmmSS.
  const [, year, month, day, hour, minute] = /^(\d{4})(..)(..)(..)(..)/.exec(
    timeText(Math.floor(unixMs / 1000)),
  )!;
  return `${year}-${month}-${day} ${hour}:${minute} UTC`;
}

/** A text for comparing states. It ignores `shared`, which changes nothing for clients. */
const toComparableText = (state: ForcedState | undefined): string =>
  JSON.stringify({ ...state, shared: undefined });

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
    if (toComparableText(old) === toComparableText(next)) return [];

    const from = old?.state ?? "auto";
    const to = next?.state ?? "auto";
    const reason = next === undefined ? why : forcedText(next);
    return [{ subject: "forced", name, from, to: from === to ? `${to}, changed` : to, reason }];
  });
}
