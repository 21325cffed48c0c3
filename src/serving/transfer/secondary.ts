// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when a secondary queries its primaries, and how it reacts to their answers: RFC 1034
 * §4.3.5 as a function.
 *
 * Time and random numbers come with each event, and requests are returned as effects. So days of
 * refresh, retry and expiry can be tested in a moment. Each request is answered by one event. There
 * is at most one transfer at a time, and one query for the SOA to each primary.
 *
 * Invariants
 *   B1  The time between two rounds is at most `refresh` after a success and `retry` after a
 *       failure. A NOTIFY or an operator starts a round at once, or as soon as the running transfer
 *       has ended. The sender of a NOTIFY is asked first (RFC 1996 §3.11).
 *   B2  Data is EXPIRED when `expire` has passed since a primary confirmed it, not before, and is
 *       restored by the next confirmation (RFC 1035 §3.3.13). A primary that is itself a secondary
 *       reports how long its own data is still valid, and its confirmation counts for no longer
 *       than that (RFC 7314 §4). The next round begins before that time.
 *   B3  Every primary is queried in a round, because any of them may have the newest version. One
 *       that does not answer delays the next by PATIENCE_MS.
 *   B4  An incremental transfer that fails is followed by a whole one from the same primary.
 *   B5  Expired data is replaced by any other version, also by one with an older serial.
 */
import { serialNewer } from "../../dns/zone/serial.ts";

/** Of the SOA, seconds. */
export interface SoaTimes {
  readonly refreshSecs: number;
  readonly retrySecs: number;
  readonly expireSecs: number;
}

/** What a SOA may ask for. RFC 1912 §2.2 would not go lower; BIND and Knot bound in the same way. */
const REFRESH_SECS_MIN = 2;
const REFRESH_SECS_MAX = 2_419_200;
const RETRY_SECS_MIN = 1;
const RETRY_SECS_MAX = 1_209_600;

/** B3. A healthy primary answers sooner, so the order of the primaries normally decides. */
export const PATIENCE_MS = 1000;

export interface Secondary {
  readonly primaries: number;
  /** What we have; null before the first transfer. */
  readonly serial: number | null;
  readonly times: SoaTimes | null;
  /** When a primary last confirmed what we have. Milliseconds of UNIX time, as all that follow. */
  readonly confirmedAt: number | null;
  /** When it is no more to be believed; null without data. */
  readonly expiresAt: number | null;
  /** When the next round begins. */
  readonly nextAt: number;
  readonly expired: boolean;
  /** The primary that last sent or confirmed the zone. Rounds begin with it. */
  readonly primary: number;
  /** Primaries that are still to be asked, in this order. */
  readonly queue: readonly number[];
  /** Primaries that have not answered the query for the SOA yet. */
  readonly asking: readonly number[];
  /** When the next of `queue` is asked, if no answer comes before. */
  readonly turnAt: number;
  readonly transfer: RunningTransfer | null;
  /** Of the last round. `behind`: a primary has another version, and its transfer failed. */
  readonly outcome: "open" | "confirmed" | "behind";
  /** Rounds since the last confirmation. */
  readonly rounds: number;
  /** The whole zone is wanted, whatever its serial. */
  readonly force: boolean;
  /** The version here is of no use, so `force` outlasts rounds that fail. */
  readonly insists: boolean;
  readonly lastError: string | null;
}

interface RunningTransfer {
  readonly primary: number;
  readonly whole: boolean;
  /** An operator has asked for it. */
  readonly forced: boolean;
}

/** The version that a secondary has; all null for none. */
export type SecondaryData = Pick<Secondary, "serial" | "times" | "confirmedAt" | "expiresAt">;

/** The expire time that the server reports (RFC 7314); null if it reports none. */
export type SecsLeft = number | null;

/** The events of a secondary. */
export type SecondaryReport =
  | { readonly kind: "tick" }
  /** The primary has this serial. */
  | {
      readonly kind: "soa";
      readonly primary: number;
      readonly serial: number;
      readonly left?: SecsLeft;
    }
  /** The query for the SOA failed. */
  | { readonly kind: "no-soa"; readonly primary: number; readonly reason: string }
  /** A version has been received and kept. */
  | {
      readonly kind: "received";
      readonly serial: number;
      readonly times: SoaTimes;
      readonly left?: SecsLeft;
    }
  /** A transfer found nothing newer. */
  | { readonly kind: "current"; readonly left?: SecsLeft }
  /** The transfer failed. */
  | { readonly kind: "failed"; readonly reason: string }
  /** A NOTIFY of primary `primary`, perhaps with its serial; −1 if it is none of ours. */
  | { readonly kind: "notified"; readonly primary: number; readonly serial: number | null }
  /** The operator asks; `whole` fetches the zone whatever its serial. */
  | { readonly kind: "asked"; readonly whole: boolean }
  /** The version here was filtered in another way than is wanted now. */
  | { readonly kind: "outdated" };

/** An event with the time, in milliseconds of UNIX time, and a random number in [0, 1). */
export type SecondaryEvent = SecondaryReport & { readonly now: number; readonly chance: number };

export type SecondaryEffect =
  | { readonly kind: "ask-soa"; readonly primary: number }
  /** `whole` is an AXFR, else an IXFR from the serial that we have. */
  | { readonly kind: "transfer"; readonly primary: number; readonly whole: boolean }
  /** Answer SERVFAIL for the zone; or answer from it again. */
  | { readonly kind: "expired" }
  | { readonly kind: "restored" };

export interface SecondaryStep {
  readonly secondary: Secondary;
  readonly effects: readonly SecondaryEffect[];
}

/** Without data, the first retries come quickly: a new server's primary may not know it yet. */
const EMPTY_RETRY_SECS = 2;
const EMPTY_RETRY_SECS_MAX = 600;

/** The time and the chance of an event. */
type Moment = Pick<SecondaryEvent, "now" | "chance">;

/** `kept` is the version from before a restart, or from other primaries. */
export function createSecondary(primaries: number, kept: SecondaryData): Secondary {
  return {
    primaries,
    serial: kept.serial,
    times: kept.times,
    confirmedAt: kept.confirmedAt,
    expiresAt: kept.expiresAt,
    // The first look is due at once: nobody knows what happened meanwhile.
    nextAt: 0,
    expired: false,
    primary: 0,
    queue: [],
    asking: [],
    turnAt: 0,
    transfer: null,
    outcome: "open",
    rounds: 0,
    force: false,
    insists: false,
    lastError: null,
  };
}

export function stepSecondary(s: Secondary, event: SecondaryEvent): SecondaryStep {
  switch (event.kind) {
    case "tick":
      return withExpiry(onTick(s, event), event.now);
    case "notified":
      return onNotified(s, event);
    case "outdated":
      return begin({ ...s, force: true, insists: true }, orderFrom(s, s.primary), event);
    case "asked":
      return begin({ ...s, force: s.force || event.whole }, orderFrom(s, s.primary), event);
    case "soa":
    case "no-soa":
      return s.asking.includes(event.primary) ? onAnswer(s, event) : still(s);
    case "current":
    case "received":
    case "failed":
      return s.transfer === null ? still(s) : onTransferEnd(s, s.transfer, event);
  }
}

/** From when on a tick may change something; null if only an answer can. */
export function dueAt(s: Secondary): number | null {
  const round = nextOf(s) === undefined ? s.nextAt : s.turnAt;
  const expiry = s.expired ? null : s.expiresAt;
  return s.transfer === null ? Math.min(round, expiry ?? round) : expiry;
}

/** Moves the next round to any time before it, so that zones that began together are asked apart. */
export function spreadRefresh(s: Secondary, { now, chance }: Moment): Secondary {
  const earliest = Math.min(s.nextAt, now + REFRESH_SECS_MIN * 1000);
  return { ...s, nextAt: earliest + Math.round((s.nextAt - earliest) * chance) };
}

/** What a secondary waits for. A primary that is asked after another has confirmed does not count. */
export function busyWith(s: Secondary): "nothing" | "soa" | "steps" | "whole" {
  if (s.transfer !== null) return s.transfer.whole ? "whole" : "steps";
  return s.asking.length > 0 && s.outcome === "open" ? "soa" : "nothing";
}

/**
 * Until when a zone is good that a server confirmed at `now`. As in BIND, the expire time is at least
 * refresh plus retry: a shorter one would take the zone down between two checks.
 *
 * A server that has less time left than the SOA says is believed (RFC 7314 §4). That does not shorten
 * `before`, the end that an unchanged zone has already, as another server may have said more.
 */
export function expiryOf(
  now: number,
  times: SoaTimes,
  left: SecsLeft,
  before: number | null,
): number {
  const whole = now + Math.max(times.expireSecs * 1000, refreshMs(times) + retryMs(times));
  if (left === null || left >= times.expireSecs) return whole;
  return Math.min(whole, Math.max(now + left * 1000, before ?? 0));
}

function still(secondary: Secondary): SecondaryStep {
  return { secondary, effects: [] };
}

/** B2. */
function withExpiry(step: SecondaryStep, now: number): SecondaryStep {
  const { secondary, effects } = step;
  const at = secondary.expiresAt;
  if (secondary.expired || at === null || now < at) return step;
  return { secondary: { ...secondary, expired: true }, effects: [{ kind: "expired" }, ...effects] };
}

function onTick(s: Secondary, moment: Moment): SecondaryStep {
  if (s.transfer !== null) return still(s);
  if (nextOf(s) !== undefined) return moment.now >= s.turnAt ? askNext(s, moment) : still(s);
  if (moment.now < s.nextAt) return still(s);
  const idle = orderFrom(s, s.primary).filter((one) => !s.asking.includes(one));
  if (idle.length === 0) return still(s);
  return begin({ ...s, force: s.force && (s.insists || s.asking.length > 0) }, idle, moment);
}

function onNotified(s: Secondary, event: SecondaryEvent & { kind: "notified" }): SecondaryStep {
  const { primary, serial } = event;
  const known = serial !== null && s.serial !== null && !serialNewer(serial, s.serial);
  if (known && !s.expired) return still(s);
  return begin(s, orderFrom(s, primary < 0 ? s.primary : primary), event);
}

/** All primaries, from this one on. */
function orderFrom({ primaries }: Secondary, first: number): number[] {
  return Array.from({ length: primaries }, (_, i) => (first + i) % primaries);
}

/** Begins a round. It counts as failed until a primary confirms the zone. */
function begin(s: Secondary, order: readonly number[], moment: Moment): SecondaryStep {
  const queue = [...new Set([...order, ...s.queue])];
  const begun: Secondary = { ...s, queue, outcome: "open", rounds: s.rounds + 1 };
  return askNext({ ...begun, nextAt: retryAt(begun, moment) }, moment);
}

/** A primary that has not answered the last query yet keeps its place in the queue. */
function nextOf({ queue, asking }: Secondary): number | undefined {
  return queue.find((one) => !asking.includes(one));
}

function askNext(s: Secondary, { now }: Moment): SecondaryStep {
  const primary = nextOf(s);
  if (primary === undefined || s.transfer !== null) return still(s);
  // Among several primaries the query finds one that answers.
  const needsWhole = s.serial === null || s.force;
  if (needsWhole && s.primaries === 1) return beginTransfer(s, primary, true);
  const queue = s.queue.filter((one) => one !== primary);
  return {
    secondary: { ...s, queue, asking: [...s.asking, primary], turnAt: now + PATIENCE_MS },
    effects: [{ kind: "ask-soa", primary }],
  };
}

function beginTransfer(s: Secondary, primary: number, whole: boolean): SecondaryStep {
  // It brings whatever this primary has announced so far.
  const queue = s.queue.filter((one) => one !== primary);
  return {
    secondary: { ...s, queue, transfer: { primary, whole, forced: s.force }, force: false },
    effects: [{ kind: "transfer", primary, whole }],
  };
}

function onAnswer(
  before: Secondary,
  event: SecondaryEvent & { kind: "soa" | "no-soa" },
): SecondaryStep {
  const { primary } = event;
  const s = { ...before, asking: before.asking.filter((one) => one !== primary) };
  if (event.kind === "no-soa") return onUnconfirmed(s, event.reason, event);
  const { serial } = event;
  // B5
  const needsWhole = s.serial === null || s.force || (s.expired && serial !== s.serial);
  if (needsWhole || serialNewer(serial, s.serial!)) {
    if (s.transfer === null) return beginTransfer(s, primary, needsWhole);
    // The running transfer may bring this version.
    return still({ ...s, queue: [...new Set([primary, ...s.queue])] });
  }
  if (serial === s.serial) return onConfirmed(s, primary, event);
  // An older one has not heard yet; what we have is still confirmed by nobody (RFC 1982 §7).
  return onUnconfirmed(s, `its serial ${serial} is older than ours, ${s.serial}`, event);
}

function onTransferEnd(
  before: Secondary,
  transfer: RunningTransfer,
  event: SecondaryEvent & { kind: "current" | "received" | "failed" },
): SecondaryStep {
  const s: Secondary = { ...before, transfer: null, outcome: "open" };
  const { primary } = transfer;
  if (event.kind === "current") return onConfirmed(s, primary, event);
  if (event.kind === "received") {
    const { serial, times } = event;
    const insists = s.insists && s.force;
    return onConfirmed({ ...s, serial, times, expiresAt: null, insists }, primary, event);
  }
  const failed = { ...s, lastError: event.reason, force: s.force || transfer.forced };
  // B4
  if (!transfer.whole) return beginTransfer(failed, primary, true);
  return askNext({ ...failed, outcome: "behind", nextAt: retryAt(s, event) }, event);
}

/** A primary has the version that we have. */
function onConfirmed(
  s: Secondary,
  primary: number,
  event: Moment & { readonly left?: SecsLeft },
): SecondaryStep {
  const { now, left = null } = event;
  const expiresAt = s.times === null ? null : expiryOf(now, s.times, left, s.expiresAt);
  const valid = { ...s, expiresAt, confirmedAt: now, expired: false, rounds: 0 };
  const first = s.outcome === "open" ? primary : s.primary;
  const nextAt = refreshAt(valid, event);
  const next: Secondary =
    s.outcome === "behind"
      ? valid
      : { ...valid, outcome: "confirmed", primary: first, lastError: null, nextAt };
  const { secondary, effects } = askNext(next, event);
  return { secondary, effects: s.expired ? [{ kind: "restored" }, ...effects] : effects };
}

/** It is no error of the zone if another primary has decided the round. */
function onUnconfirmed(s: Secondary, reason: string, moment: Moment): SecondaryStep {
  if (s.outcome !== "open") return askNext(s, moment);
  // The failure of a slow primary does not put off the next round of the others.
  const nextAt = s.primaries === 1 ? retryAt(s, moment) : s.nextAt;
  return askNext({ ...s, lastError: reason, nextAt }, moment);
}

/** B1, B2. */
function refreshAt({ times, expiresAt }: Secondary, moment: Moment): number {
  if (times === null || expiresAt === null) return after(REFRESH_SECS_MIN * 1000, moment);
  const leftMs = expiresAt - moment.now;
  if (leftMs >= refreshMs(times) + RETRY_SECS_MIN * 1000) return after(refreshMs(times), moment);
  return after(Math.max(leftMs / 2, RETRY_SECS_MIN * 1000), moment);
}

function retryAt({ times, rounds }: Secondary, moment: Moment): number {
  if (times !== null) return after(retryMs(times), moment);
  const secs = EMPTY_RETRY_SECS * 2 ** Math.min(rounds - 1, 16);
  return after(Math.min(secs, EMPTY_RETRY_SECS_MAX) * 1000, moment);
}

/** Up to a tenth earlier, so that zones with equal times drift apart. */
function after(ms: number, { now, chance }: Moment): number {
  return now + Math.round(ms * (1 - chance / 10));
}

function refreshMs({ refreshSecs }: SoaTimes): number {
  return Math.min(Math.max(refreshSecs, REFRESH_SECS_MIN), REFRESH_SECS_MAX) * 1000;
}

function retryMs({ retrySecs }: SoaTimes): number {
  return Math.min(Math.max(retrySecs, RETRY_SECS_MIN), RETRY_SECS_MAX) * 1000;
}
