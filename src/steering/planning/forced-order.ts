// SPDX-License-Identifier: Apache-2.0
/**
 * Parses commands about forced states, such as `azimuth drain`, and applies them to the list of
 * these states. An "order" is one such command, and its "subject" is the POP, pool or endpoint that
 * it names (forced-subjects.ts).
 */

import { normaliseAddress } from "../../base/common/address.ts";
import type { ForcedState, Leaving } from "../health/verdict.ts";
import type { DesiredState } from "../resource/types.ts";
import { type ForcedSubject, listConfiguredDrains, subjectText } from "./forced.ts";
import { UNIT_MS } from "./forced-durations.ts";
import { type ForcedRefusal, findSubject, listConfiguredSubjects } from "./forced-subjects.ts";
import { findEndpointsAt } from "./machines.ts";

/**
 * `auto` ends any forced state, `undrain` only a drain. `resume` changes none: it lets endpoints return
 * that wait for it after a failure.
 */
export const forcedActions = ["drain", "undrain", "resume", "down", "up", "auto"] as const;
export type ForcedAction = (typeof forcedActions)[number];

/** The most characters of a reason (a line of a log) and of an author (the longest user name). */
export const REASON_MAX = 200;
export const AUTHOR_MAX = 64;
/**
 * The most forced states. For more, force a pool or a POP. Each state takes about 300 octets in the
 * file.
 */
export const FORCED_MAX = 4096;

export interface ForcedOrder {
  readonly action: ForcedAction;
  /** The subject as typed. Null means all that commands have forced, which only `auto` can end. */
  readonly subject: string | null;
  /** The duration. Null keeps the end of an equal present state, and otherwise means no end. */
  readonly forMs: number | null;
  /** For a drain: how long it takes until all clients have left. By default they leave at once. */
  readonly leaveMs?: number;
  /** An empty reason keeps that of an equal present state. */
  readonly reason: string;
  readonly author: string;
  /** UNIX time of the end, in place of `forMs`. Milliseconds. */
  readonly untilMs?: number;
  /**
   * With `leaveMs`: the drain starts so far advanced that the last clients leave at this UNIX time.
   * Milliseconds.
   */
  readonly emptyAtMs?: number;
  /** The end and the reason of the present state are not kept. */
  readonly replaces?: boolean;
}

/** An order to force something, or to end that. */
export interface ForcedRequest extends ForcedOrder {
  /** Carry it out even if clients then get worse endpoints, or none (preview.ts). */
  readonly force: boolean;
  /** Only report the consequences, and change nothing. */
  readonly dryRun: boolean;
  /** Whether a dry run predicts from the queries of this server (the default) or of the cluster. */
  readonly scope?: "server" | "cluster";
}

export interface ForcedDecision {
  /** Null for all subjects. For an address, the first of `machine.ordered`. */
  readonly subject: ForcedSubject | null;
  /** Given if the order names an address. */
  readonly machine?: {
    readonly address: string;
    /** Those of its endpoints that the order applies to. */
    readonly ordered: readonly ForcedSubject[];
    /** The others, which keep their states. */
    readonly skipped: readonly ForcedSubject[];
  };
  /** The whole list afterwards; the same one if nothing changes. */
  readonly states: readonly ForcedState[];
}

/**
 * Whether a text stays on one line and in its order wherever it is shown. It must have no control
 * characters, line ends or bidirectional marks.
 */
export function isPlainText(text: string): boolean {
  return !/[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/u.test(text);
}

/**
 * Schedules a gradual drain; undefined means that clients leave at once. If the subject was
 * serving, the drain starts now. If it is out already, it stays out. A running drain continues from
 * its position, because a new rate must not bring clients back.
 */
function scheduleLeaving(
  { leaveMs, emptyAtMs }: ForcedOrder,
  old: ForcedState | undefined,
  unixMs: number,
): Leaving | undefined {
  if (leaveMs === undefined) return undefined;
  if (emptyAtMs !== undefined) return { from: Math.min(unixMs, emptyAtMs - leaveMs), ms: leaveMs };
  if (old === undefined || old.state === "up") return { from: unixMs, ms: leaveMs };
  if (old.leaving === undefined) return undefined;

  const progress = Math.min(1, Math.max(0, (unixMs - old.leaving.from) / old.leaving.ms));
  return { from: Math.round(unixMs - progress * leaveMs), ms: leaveMs };
}

/** A repeated order keeps the parts of the earlier one that it does not set. */
function mergeWithEarlierOrder(
  { forMs, untilMs, reason }: ForcedOrder,
  old: ForcedState | undefined,
  unixMs: number,
): Pick<ForcedState, "until" | "reason"> {
  return {
    until: untilMs ?? (forMs === null ? (old?.until ?? null) : unixMs + forMs),
    reason: reason === "" ? (old?.reason ?? "") : reason,
  };
}

const STATE_OF = { drain: "draining", down: "down", up: "up" } as const;

/**
 * Applies an order to `states`, and returns the new list or a refusal. `unixMs` is the present
 * time. `drains` are the endpoints whose agents want no new clients.
 */
export function decideForced(
  desired: DesiredState,
  states: readonly ForcedState[],
  order: ForcedOrder,
  unixMs: number,
  drains: ReadonlySet<string> = new Set(),
): ForcedDecision | ForcedRefusal {
  const { action } = order;
  if (order.subject === null) {
    if (action !== "auto")
      return {
        refusal: `${action} needs a subject: a POP, pool, endpoint or address`,
        unknown: false,
      };
    return { subject: null, states: states.length === 0 ? states : [] };
  }

  const isEnding = action === "undrain" || action === "auto";
  const configured = listConfiguredSubjects(desired);
  const names = new Set(configured.map(subjectText));
  // The state of a subject that has left the configuration can still be ended (forced.ts X2).
  const orphaned = states.filter((state) => !names.has(subjectText(state)));
  const subject = findSubject(order.subject, isEnding ? [...configured, ...orphaned] : configured);

  const decideFor: Decide = (target, before) =>
    decideSubject(desired, before, { order, subject: target, unixMs, drains });
  if (!("refusal" in subject)) return decideFor(subject, states);

  // An IPv4 address is also a valid id, and a POP or pool with that id comes first.
  const address = subject.unknown ? normaliseAddress(order.subject) : null;
  return address === null ? subject : decideMachine(desired, states, action, address, decideFor);
}

/** Applies the order to one subject, given the states so far. */
type Decide = (
  subject: ForcedSubject,
  states: readonly ForcedState[],
) => ForcedDecision | ForcedRefusal;

/** All subjects of a decision; none if it is about all states. */
export function listSubjects({ subject, machine }: ForcedDecision): readonly ForcedSubject[] {
  return machine?.ordered ?? (subject === null ? [] : [subject]);
}

/** The name of a decision's subject in results. */
export function nameDecided({ subject, machine }: ForcedDecision): string {
  return machine?.address ?? (subject === null ? "all" : subjectText(subject));
}

/** Applies an order to the endpoints with an address. One refusal refuses the whole order. */
function decideMachine(
  desired: DesiredState,
  states: readonly ForcedState[],
  action: ForcedAction,
  address: string,
  decideFor: Decide,
): ForcedDecision | ForcedRefusal {
  const endpoints = findEndpointsAt(desired, address).map(
    (id) => ({ scope: "endpoint", id }) as const,
  );
  if (endpoints.length === 0)
    return { refusal: `no endpoint has the address ${address}`, unknown: true };

  const stateByName = new Map(states.map((state) => [subjectText(state), state.state]));
  const concerned = endpoints.filter(({ id }) => isConcerned(action, stateByName.get(id)));
  // If the action applies to none of them, the reply for a single endpoint explains why.
  const ordered = concerned.length > 0 ? concerned : endpoints;

  let next = states;
  for (const subject of ordered) {
    const decided = decideFor(subject, next);
    if ("refusal" in decided) return decided;
    next = decided.states;
  }

  const skipped = endpoints.filter((subject) => !ordered.includes(subject));
  return { subject: ordered[0]!, machine: { address, ordered, skipped }, states: next };
}

/**
 * Whether an action applies to an endpoint in this state. A drain skips one that is forced down,
 * since its end would bring it back.
 */
function isConcerned(action: ForcedAction, state: ForcedState["state"] | undefined): boolean {
  if (action === "drain") return state !== "down";
  if (action === "undrain") return state === "draining";
  return action !== "auto" || state !== undefined;
}

interface SubjectOrder {
  readonly order: ForcedOrder;
  readonly subject: ForcedSubject;
  readonly unixMs: number;
  readonly drains: ReadonlySet<string>;
}

/**
 * Applies an order to one subject: it sets a state, or ends one. `resume` leaves the list as it is.
 */
function decideSubject(
  desired: DesiredState,
  states: readonly ForcedState[],
  { order, subject, unixMs, drains }: SubjectOrder,
): ForcedDecision | ForcedRefusal {
  const { action } = order;
  const { scope, id } = subject;
  if (action === "resume") return { subject: { scope, id }, states };

  const name = subjectText(subject);
  const old = states.find((state) => subjectText(state) === name);
  const others = states.filter((state) => state !== old);
  const refuse = (refusal: string): ForcedRefusal => ({ refusal, unknown: false });

  // A new state replaces the old one of the subject (forced.ts X1).
  const isEnding = action === "undrain" || action === "auto";
  if (!isEnding) {
    if (others.length >= FORCED_MAX) {
      return refuse(
        `there are already ${FORCED_MAX} forced states: force a pool or a POP instead of single endpoints`,
      );
    }
    const next = buildForcedState(order, subject, STATE_OF[action], old, unixMs);
    if (typeof next === "string") return refuse(next);
    return { subject: { scope, id }, states: [...others, next] };
  }

  if (action === "undrain" && old !== undefined && old.state !== "draining") {
    return refuse(
      `${name} is not drained but forced ${old.state}. To end that, run \`azimuth force auto ${name}\``,
    );
  }
  if (old !== undefined) return { subject: { scope, id }, states: others };

  // No command has forced the subject, and a drain from another source cannot be ended here.
  const isByAgent = scope === "endpoint" && drains.has(id);
  const drainer = describeOtherDrain(desired, name, isByAgent);
  if (drainer !== null) return refuse(`${name} is drained by ${drainer}`);
  return { subject: { scope, id }, states };
}

/** Builds the state that replaces `old`. Returns a message instead if the order is refused. */
function buildForcedState(
  order: ForcedOrder,
  { scope, id }: ForcedSubject,
  state: ForcedState["state"],
  old: ForcedState | undefined,
  unixMs: number,
): ForcedState | string {
  const isRepeated = old?.state === state && order.replaces !== true;
  const { until, reason } = mergeWithEarlierOrder(order, isRepeated ? old : undefined, unixMs);
  const leaving = scheduleLeaving(order, old, unixMs);
  if (leaving !== undefined && until !== null && leaving.from + leaving.ms > until) {
    const minutes = Math.ceil(leaving.ms / UNIT_MS.m);
    return `at this rate clients need ${minutes} min to leave, but the drain ends sooner: raise the rate or the duration`;
  }

  return {
    scope,
    id,
    state,
    source: "verb",
    author: order.author,
    reason,
    since: unixMs,
    until,
    ...(leaving === undefined ? {} : { leaving }),
  };
}

/**
 * Names the source other than a command that drains a subject, and how to end that. Null if there
 * is none.
 */
function describeOtherDrain(
  desired: DesiredState,
  name: string,
  isByAgent: boolean,
): string | null {
  const configured = listConfiguredDrains(desired).find((drain) => subjectText(drain) === name);
  const forceUp = `run \`azimuth force up ${name}\``;
  if (configured?.source === "discovery") return `its source. To overrule that, ${forceUp}`;
  if (configured !== undefined) return "the configuration. To end that, remove `drain: true` there";
  if (!isByAgent) return null;
  return `its agent. To end that, remove the drain file on that machine, or ${forceUp}`;
}
