// SPDX-License-Identifier: Apache-2.0
/**
 * Parses commands about forced states, and applies them to the list of these states.
 *
 * Ambiguous or unknown ids are errors. An id that a POP and a pool share must be written `pop:fra`
 * or `pool:fra`. For an unknown id the most similar one is suggested, but not used.
 */
import { normaliseAddress } from "../../base/common/address.ts";
import { isHidden } from "../../base/common/alias-id.ts";
import { isStagedId, plainId } from "../../base/common/staged-id.ts";
import type { ForcedState, Leaving } from "../health/verdict.ts";
import { suggestionText } from "../resource/suggest.ts";
import type { DesiredState } from "../resource/types.ts";
import { configuredDrains, type ForcedSubject, SERVER, subjectText } from "./forced.ts";
import { findEndpointsAt } from "./machines.ts";

/**
 * `auto` ends any forced state, `undrain` only a drain. `resume` changes none: it lets endpoints return
 * that wait for it after a failure.
 */
export const forcedActions = ["drain", "undrain", "resume", "down", "up", "auto"] as const;
export type ForcedAction = (typeof forcedActions)[number];

/** Characters of a reason and of an author: a line of a log, and the longest name of a user. */
export const REASON_MAX = 200;
export const AUTHOR_MAX = 64;
/** For more, force a pool or a POP. Each state has about 300 octets in the file. */
export const FORCED_MAX = 4096;
/** A year: what is out of service for longer belongs into the configuration. */
export const FORCED_MS_MAX = 366 * 86_400_000;

export interface ForcedOrder {
  readonly action: ForcedAction;
  /** As typed; null for all that commands have forced, which only `auto` can end. */
  readonly subject: string | null;
  /** Null: without end, or with the end that the same state has already. */
  readonly forMs: number | null;
  /** Of a drain: how long it takes until all clients have left. Not given: they leave at once. */
  readonly leaveMs?: number;
  /** "": none, or the one that the same state has already. */
  readonly reason: string;
  readonly author: string;
  /** UNIX time of the end, in place of `forMs`. Milliseconds. */
  readonly untilMs?: number;
  /** With `leaveMs`: the drain is so far that the last clients leave at this UNIX time. Milliseconds. */
  readonly emptyAtMs?: number;
  /** The end and the reason of the present state are not kept. */
  readonly replaces?: boolean;
}

/** An order to force something, or to end that. */
export interface ForcedRequest extends ForcedOrder {
  /** Also if clients get worse endpoints then, or none (Preview). */
  readonly force: boolean;
  /** Tell what would come of it, and change nothing. */
  readonly dryRun: boolean;
  /** Whose queries the prediction of a dry run counts; not given: those of this server. */
  readonly scope?: "server" | "cluster";
}

export interface ForcedDecision {
  /** Null: all. Of an address: the first of `machine.ordered`. */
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

/** Why an order is not carried out. `unknown`: nothing has the name. */
export interface ForcedRefusal {
  readonly refusal: string;
  readonly unknown: boolean;
}

/**
 * Text that stays one line and in its order wherever it is shown: no control characters, no line ends,
 * none of the marks that turn the direction of what follows.
 */
export function isPlainText(text: string): boolean {
  return !/[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/u.test(text);
}

const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 } as const;

/** The message for a text that `parseDuration` refuses. */
export const DURATION_WORDS = `such as 90s, 15m, 2h, 1d or 1h30m, at most ${FORCED_MS_MAX / UNIT_MS.d} days`;

/** Milliseconds of `90s`, `15m`, `2h`, `1d`, `1h30m`; null for anything else, and for none or too many. */
export function parseDuration(text: string): number | null {
  const parts = /^(?:(\d{1,9})d)?(?:(\d{1,9})h)?(?:(\d{1,9})m)?(?:(\d{1,9})s)?$/.exec(text);
  if (parts === null) return null;
  const ms = Object.values(UNIT_MS).reduce(
    (sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0),
    0,
  );
  return ms > 0 && ms <= FORCED_MS_MAX ? ms : null;
}

/** The message for a text that `parseRate` refuses. */
export const RATE_WORDS = "such as 5%/min or 20%/h, at least 0.1%/min and at most 100%";
const LEAVE_MS_MAX = 1000 * UNIT_MS.m;

/** Milliseconds in which all clients have left, at `5%/min` or `20%/h`; null for anything else. */
export function parseRate(text: string): number | null {
  const parts = /^(\d{1,3}(?:\.\d{1,3})?) ?% ?\/ ?(min|m|h)$/.exec(text.trim());
  if (parts === null) return null;
  const ms = (100 / Number(parts[1])) * (parts[2] === "h" ? UNIT_MS.h : UNIT_MS.m);
  return Number(parts[1]) <= 100 && ms <= LEAVE_MS_MAX ? Math.round(ms) : null;
}

const ID = "[A-Za-z0-9][A-Za-z0-9._-]{0,62}";
/** Endpoints from outside have longer ids: `cloud@2001:db8::7`, `eu:cache-7`. */
const MEMBER = "[A-Za-z0-9][A-Za-z0-9._:@-]{0,254}";
const SUBJECT = new RegExp(`^(?:(?:(pop|pool):)?(${ID})|(?:endpoint:)?(${ID}/${MEMBER}))$`);

/**
 * What the word itself says; `scope` is null if it can be a POP or a pool. Null if it is no subject. A
 * name of a staged revision means what it will be called: a command applies to both versions (forced.ts).
 */
export function parseSubject(
  text: string,
): { readonly scope: ForcedSubject["scope"] | null; readonly id: string } | null {
  const found = SUBJECT.exec(plainId(text));
  if (found === null) return null;
  const [, scope, id, endpoint] = found;
  if (endpoint !== undefined) return { scope: "endpoint", id: endpoint };
  return { scope: (scope as "pop" | "pool" | undefined) ?? null, id: id! };
}

/** Whether an order can name it: a POP, a pool, an endpoint, or the address of a machine. */
export function isSubjectOrAddress(text: string): boolean {
  return parseSubject(text) !== null || normaliseAddress(text) !== null;
}

/** The one of `known` that is meant. */
export function findSubject(
  text: string,
  known: readonly ForcedSubject[],
): ForcedSubject | ForcedRefusal {
  const asked = parseSubject(text);
  const named = known.filter(
    ({ scope, id }) => id === asked?.id && (asked.scope === null || asked.scope === scope),
  );
  // A POP or pool may have the name, too, and had it first.
  const found = named.length > 1 ? named.filter((one) => one !== SERVER) : named;
  if (found.length === 1) return found[0]!;
  if (found.length > 1) {
    const names = found.map(subjectText).join(" or ");
    return { refusal: `${text} is ambiguous: write ${names}`, unknown: false };
  }
  // People know their machines by the last part of the name.
  const machines = known.filter(({ scope, id }) => scope === "endpoint" && id.endsWith(`/${text}`));
  const names = machines.map(subjectText).slice(0, MACHINES_NAMED);
  const hint =
    names.length > 0
      ? `; did you mean ${names.join(" or ")}?`
      : suggestionText(text, [...known.map(({ id }) => id), ...known.map(subjectText)]);
  return { refusal: `there is no POP, pool or endpoint ${text}${hint}`, unknown: true };
}

/** Of endpoints with the same last part so many are suggested. */
const MACHINES_NAMED = 5;

/** Those of a staged revision too, by the names that they will have. */
export function configuredSubjects({
  pops,
  pools,
}: Pick<DesiredState, "pops" | "pools">): readonly ForcedSubject[] {
  const all = [
    ...pops.map(({ id }): ForcedSubject => ({ scope: "pop", id })),
    ...pools.map(({ id }): ForcedSubject => ({ scope: "pool", id })),
    ...pools.flatMap((pool) =>
      pool.endpoints.map(
        ({ id }): ForcedSubject => ({ scope: "endpoint", id: `${pool.id}/${id}` }),
      ),
    ),
    SERVER,
  ].filter(({ id }) => !isHidden(id));
  if (!pools.some(({ id }) => isStagedId(id))) return all;
  const plain = all.map((one) => (one === SERVER ? one : { ...one, id: plainId(one.id) }));
  return [...new Map(plain.map((one) => [subjectText(one), one])).values()];
}

/** A running drain continues from its position: a new rate must not bring clients back. */
function leavingOf(
  { leaveMs, emptyAtMs }: ForcedOrder,
  old: ForcedState | undefined,
  unixMs: number,
): Leaving | undefined {
  if (leaveMs === undefined) return undefined;
  if (emptyAtMs !== undefined) return { from: Math.min(unixMs, emptyAtMs - leaveMs), ms: leaveMs };
  if (old === undefined || old.state === "up") return { from: unixMs, ms: leaveMs };
  if (old.leaving === undefined) return undefined;
  const gone = Math.min(1, Math.max(0, (unixMs - old.leaving.from) / old.leaving.ms));
  return { from: Math.round(unixMs - gone * leaveMs), ms: leaveMs };
}

/** A repeated order keeps the parts of the earlier one that it does not set. */
function inheritedOf(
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
 * What an order makes of `states` (forced.ts X1); `unixMs` is the present time. `drains`: endpoints whose
 * agents want no new clients.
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
  const ends = action === "undrain" || action === "auto";
  const configured = configuredSubjects(desired);
  const names = new Set(configured.map(subjectText));
  // What has left the configuration can still be let go (forced.ts X2).
  const gone = states.filter((one) => !names.has(subjectText(one)));
  const subject = findSubject(order.subject, ends ? [...configured, ...gone] : configured);
  const decideFor: Decide = (own, before) =>
    decideSubject(desired, before, { order, subject: own, unixMs, drains });
  if (!("refusal" in subject)) return decideFor(subject, states);

  // An IPv4 address is also a valid id, and a POP or pool with that id comes first.
  const address = subject.unknown ? normaliseAddress(order.subject) : null;
  return address === null ? subject : decideMachine(desired, states, action, address, decideFor);
}

type Decide = (
  subject: ForcedSubject,
  states: readonly ForcedState[],
) => ForcedDecision | ForcedRefusal;

/** All subjects of a decision; none if it is about all states. */
export function listSubjects({ subject, machine }: ForcedDecision): readonly ForcedSubject[] {
  return machine?.ordered ?? (subject === null ? [] : [subject]);
}

/** As results name it. */
export function nameDecided({ subject, machine }: ForcedDecision): string {
  return machine?.address ?? (subject === null ? "all" : subjectText(subject));
}

/** One refusal refuses the whole order. */
function decideMachine(
  desired: DesiredState,
  states: readonly ForcedState[],
  action: ForcedAction,
  address: string,
  decideFor: Decide,
): ForcedDecision | ForcedRefusal {
  const all = findEndpointsAt(desired, address).map((id) => ({ scope: "endpoint", id }) as const);
  if (all.length === 0) return { refusal: `no endpoint has the address ${address}`, unknown: true };

  const stateByName = new Map(states.map((state) => [subjectText(state), state.state]));
  const concerned = all.filter(({ id }) => isConcerned(action, stateByName.get(id)));
  // If it concerns none of them, the reply for a single endpoint says why.
  const ordered = concerned.length > 0 ? concerned : all;

  let next = states;
  for (const subject of ordered) {
    const decided = decideFor(subject, next);
    if ("refusal" in decided) return decided;
    next = decided.states;
  }

  const skipped = all.filter((subject) => !ordered.includes(subject));
  return { subject: ordered[0]!, machine: { address, ordered, skipped }, states: next };
}

/** An endpoint that is forced down stays so, since the end of the drain would bring it back. */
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

function decideSubject(
  desired: DesiredState,
  states: readonly ForcedState[],
  { order, subject, unixMs, drains }: SubjectOrder,
): ForcedDecision | ForcedRefusal {
  const { action } = order;
  const ends = action === "undrain" || action === "auto";
  const { scope, id } = subject;
  const name = subjectText(subject);
  const old = states.find((one) => subjectText(one) === name);
  if (action === "resume") return { subject: { scope, id }, states };
  const others = states.filter((one) => one !== old);
  const refuse = (refusal: string): ForcedRefusal => ({ refusal, unknown: false });
  if (!ends) {
    if (others.length >= FORCED_MAX) {
      return refuse(
        `there are already ${FORCED_MAX} forced states: force a pool or a POP instead of single endpoints`,
      );
    }
    const next = orderedState(order, subject, STATE_OF[action], old, unixMs);
    if (typeof next === "string") return refuse(next);
    return { subject: { scope, id }, states: [...others, next] };
  }
  if (action === "undrain" && old !== undefined && old.state !== "draining") {
    return refuse(
      `${name} is not drained but forced ${old.state}. To end that, run \`azimuth force auto ${name}\``,
    );
  }
  const isByAgent = scope === "endpoint" && drains.has(id);
  const other = old === undefined ? otherDrain(desired, name, isByAgent) : null;
  if (other !== null) return refuse(`${name} is drained by ${other}`);
  return { subject: { scope, id }, states: old === undefined ? states : others };
}

/** The state that an order makes of `old`; a text if it is refused. */
function orderedState(
  order: ForcedOrder,
  { scope, id }: ForcedSubject,
  state: ForcedState["state"],
  old: ForcedState | undefined,
  unixMs: number,
): ForcedState | string {
  const isRepeated = old?.state === state && order.replaces !== true;
  const { until, reason } = inheritedOf(order, isRepeated ? old : undefined, unixMs);
  const leaving = leavingOf(order, old, unixMs);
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

/** What drains a subject that no command has drained, and what ends that; null if nothing does. */
function otherDrain(desired: DesiredState, name: string, isByAgent: boolean): string | null {
  const given = configuredDrains(desired).find((one) => subjectText(one) === name);
  const forceUp = `run \`azimuth force up ${name}\``;
  if (given?.source === "discovery") return `its source. To overrule that, ${forceUp}`;
  if (given !== undefined) return "the configuration. To end that, remove `drain: true` there";
  if (!isByAgent) return null;
  return `its agent. To end that, remove the drain file on that machine, or ${forceUp}`;
}
