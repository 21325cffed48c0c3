// SPDX-License-Identifier: Apache-2.0
/**
 * The state machine of one secondary zone (RFC 1034 §4.3.5): when to query the primaries for the
 * SOA, when to transfer, and when the zone expires. A "round" queries each primary once. A primary
 * "confirms" our version by having the same serial, or by sending us the zone. Primaries are
 * identified by their index. A "whole" transfer is an AXFR, and one of "steps" an IXFR.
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

/** The timers of the SOA, in seconds. */
export interface SoaTimes {
  readonly refreshSecs: number;
  readonly retrySecs: number;
  readonly expireSecs: number;
}

/**
 * Bounds for the timers of a SOA. RFC 1912 §2.2 would not go lower; BIND and Knot bound them in the
 * same way.
 */
const REFRESH_SECS_MIN = 2;
const REFRESH_SECS_MAX = 2_419_200;
const RETRY_SECS_MIN = 1;
const RETRY_SECS_MAX = 1_209_600;

/**
 * How long a silent primary delays the query to the next (B3). A healthy one answers sooner, so the
 * order of the primaries normally decides.
 */
export const PATIENCE_MS = 1000;

export interface Secondary {
  /** The number of primaries. */
  readonly primaries: number;
  /** The serial of our version; null before the first transfer. */
  readonly serial: number | null;
  /** The timers of our version's SOA; null without data. */
  readonly times: SoaTimes | null;
  /**
   * When a primary last confirmed our version. Milliseconds of UNIX time, like all times that
   * follow.
   */
  readonly confirmedAt: number | null;
  /** When our version expires; null without data. */
  readonly expiresAt: number | null;
  /** When the next round begins. */
  readonly nextAt: number;
  /** The effect `expired` has been given, and no primary has confirmed the zone since. */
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
  /**
   * The result of the current or last round. `open`: no primary has confirmed our version yet.
   * `confirmed`: one has. `behind`: a primary has another version, and its transfer failed.
   */
  readonly outcome: "open" | "confirmed" | "behind";
  /** Rounds since the last confirmation. */
  readonly rounds: number;
  /** The whole zone is wanted, whatever its serial. */
  readonly force: boolean;
  /**
   * Our version is unusable (the event `outdated`), so `force` stays set after rounds that fail. An
   * operator's `force` is given up after one round.
   */
  readonly insists: boolean;
  readonly lastError: string | null;
}

interface RunningTransfer {
  readonly primary: number;
  /** AXFR, not IXFR. */
  readonly whole: boolean;
  /** `force` was set when it began. A transfer clears `force`, and sets it again if it fails. */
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
  /** A NOTIFY, perhaps with a serial. `primary` is −1 if the sender is not one of our primaries. */
  | { readonly kind: "notified"; readonly primary: number; readonly serial: number | null }
  /** The operator requests a refresh; `whole` fetches the zone regardless of its serial. */
  | { readonly kind: "asked"; readonly whole: boolean }
  /**
   * Our copy of the zone was filtered in another way than the configuration now requires, so it
   * must be fetched whole.
   */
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

/** The time and the random number of an event. */
type Moment = Pick<SecondaryEvent, "now" | "chance">;

/**
 * `kept` is the version that we already have: from before a restart, or from before the primaries
 * were changed.
 */
export function createSecondary(primaries: number, kept: SecondaryData): Secondary {
  return {
    primaries,
    serial: kept.serial,
    times: kept.times,
    confirmedAt: kept.confirmedAt,
    expiresAt: kept.expiresAt,
    // The first round is due at once, since the zone may have changed meanwhile.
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

export function stepSecondary(state: Secondary, event: SecondaryEvent): SecondaryStep {
  switch (event.kind) {
    case "tick":
      return withExpiry(onTick(state, event), event.now);
    case "notified":
      return onNotified(state, event);
    case "outdated":
      return beginRound(
        { ...state, force: true, insists: true },
        listPrimariesFrom(state, state.primary),
        event,
      );
    case "asked":
      return beginRound(
        { ...state, force: state.force || event.whole },
        listPrimariesFrom(state, state.primary),
        event,
      );
    case "soa":
    case "no-soa":
      return state.asking.includes(event.primary) ? onAnswer(state, event) : withoutEffects(state);
    case "current":
    case "received":
    case "failed":
      return state.transfer === null
        ? withoutEffects(state)
        : onTransferEnd(state, state.transfer, event);
  }
}

/** The earliest time at which a tick may change something; null if only an answer can. */
export function secondaryDueAt(state: Secondary): number | null {
  // While a primary is still to be asked, its turn comes next; otherwise the next round. During a
  // transfer only the expiry matters.
  const nextQueryAt = findNextPrimary(state) === undefined ? state.nextAt : state.turnAt;
  const expiry = state.expired ? null : state.expiresAt;
  return state.transfer === null ? Math.min(nextQueryAt, expiry ?? nextQueryAt) : expiry;
}

/**
 * Moves the next round to a random earlier time, so that zones that started together are not
 * refreshed together.
 */
export function spreadRefresh(state: Secondary, { now, chance }: Moment): Secondary {
  const earliest = Math.min(state.nextAt, now + REFRESH_SECS_MIN * 1000);
  return { ...state, nextAt: earliest + Math.round((state.nextAt - earliest) * chance) };
}

/**
 * What a secondary waits for. An SOA query that is still open after another primary has confirmed
 * does not count.
 */
export function busyWith(state: Secondary): "nothing" | "soa" | "steps" | "whole" {
  if (state.transfer !== null) return state.transfer.whole ? "whole" : "steps";
  return state.asking.length > 0 && state.outcome === "open" ? "soa" : "nothing";
}

/**
 * When a zone expires that a server confirmed at `now`. As in BIND, the expire time is at least
 * refresh plus retry: a shorter one would take the zone down between two checks.
 *
 * `left` is the time until the server's own copy expires. If that is shorter than the SOA's expire
 * time, it counts instead (RFC 7314 §4). But it never moves the expiry below `before`, the one that
 * an unchanged zone already has, since another server may have reported more.
 */
export function computeZoneExpiry(
  now: number,
  times: SoaTimes,
  left: SecsLeft,
  before: number | null,
): number {
  const fullExpiry = now + Math.max(times.expireSecs * 1000, refreshMs(times) + retryMs(times));
  if (left === null || left >= times.expireSecs) return fullExpiry;
  return Math.min(fullExpiry, Math.max(now + left * 1000, before ?? 0));
}

function withoutEffects(secondary: Secondary): SecondaryStep {
  return { secondary, effects: [] };
}

/** Marks the zone as expired once its time has passed (B2). */
function withExpiry(step: SecondaryStep, now: number): SecondaryStep {
  const { secondary, effects } = step;
  const expiresAt = secondary.expiresAt;
  if (secondary.expired || expiresAt === null || now < expiresAt) return step;
  return { secondary: { ...secondary, expired: true }, effects: [{ kind: "expired" }, ...effects] };
}

/**
 * A tick does nothing during a transfer. If a primary is still to be asked, it asks that one when
 * its turn has come. Otherwise it begins the next round when that is due, with the primaries that
 * have no open query.
 */
function onTick(state: Secondary, moment: Moment): SecondaryStep {
  if (state.transfer !== null) return withoutEffects(state);
  if (findNextPrimary(state) !== undefined)
    return moment.now >= state.turnAt ? askNext(state, moment) : withoutEffects(state);
  if (moment.now < state.nextAt) return withoutEffects(state);

  const idle = listPrimariesFrom(state, state.primary).filter(
    (primary) => !state.asking.includes(primary),
  );
  if (idle.length === 0) return withoutEffects(state);
  // `force` carries over into the new round only if our version is unusable, or a query of the
  // forced round is still open.
  return beginRound(
    { ...state, force: state.force && (state.insists || state.asking.length > 0) },
    idle,
    moment,
  );
}

function onNotified(state: Secondary, event: SecondaryEvent & { kind: "notified" }): SecondaryStep {
  const { primary, serial } = event;
  const isNothingNew =
    serial !== null && state.serial !== null && !serialNewer(serial, state.serial);
  if (isNothingNew && !state.expired) return withoutEffects(state);
  return beginRound(state, listPrimariesFrom(state, primary < 0 ? state.primary : primary), event);
}

/** All primaries, beginning with `first`. */
function listPrimariesFrom({ primaries }: Secondary, first: number): number[] {
  return Array.from({ length: primaries }, (_, i) => (first + i) % primaries);
}

/** Begins a round. It counts as failed until a primary confirms the zone. */
function beginRound(state: Secondary, order: readonly number[], moment: Moment): SecondaryStep {
  // Primaries that are still queued from an earlier round come last.
  const queue = [...new Set([...order, ...state.queue])];
  const begun: Secondary = { ...state, queue, outcome: "open", rounds: state.rounds + 1 };
  return askNext({ ...begun, nextAt: retryAt(begun, moment) }, moment);
}

/**
 * The next primary to query. One that has not answered the last query yet keeps its place in the
 * queue.
 */
function findNextPrimary({ queue, asking }: Secondary): number | undefined {
  return queue.find((primary) => !asking.includes(primary));
}

/** Queries the next primary of the queue, if there is one and no transfer is running. */
function askNext(state: Secondary, { now }: Moment): SecondaryStep {
  const primary = findNextPrimary(state);
  if (primary === undefined || state.transfer !== null) return withoutEffects(state);

  // A single primary is asked for the whole zone at once. With several, the SOA is queried first,
  // to find one that answers.
  const needsWhole = state.serial === null || state.force;
  if (needsWhole && state.primaries === 1) return beginTransfer(state, primary, true);

  const queue = state.queue.filter((queued) => queued !== primary);
  return {
    secondary: { ...state, queue, asking: [...state.asking, primary], turnAt: now + PATIENCE_MS },
    effects: [{ kind: "ask-soa", primary }],
  };
}

function beginTransfer(state: Secondary, primary: number, whole: boolean): SecondaryStep {
  // The transfer covers all that this primary has announced so far.
  const queue = state.queue.filter((queued) => queued !== primary);
  return {
    secondary: { ...state, queue, transfer: { primary, whole, forced: state.force }, force: false },
    effects: [{ kind: "transfer", primary, whole }],
  };
}

/**
 * Handles the answer to a query for the SOA. A newer serial starts a transfer, the same one
 * confirms our version, and an older one counts as a failure.
 */
function onAnswer(
  before: Secondary,
  event: SecondaryEvent & { kind: "soa" | "no-soa" },
): SecondaryStep {
  const { primary } = event;
  const state = { ...before, asking: before.asking.filter((asked) => asked !== primary) };
  if (event.kind === "no-soa") return onUnconfirmed(state, event.reason, event);

  const { serial } = event;
  // Expired data is replaced by any other version, even an older one (B5).
  const needsWhole =
    state.serial === null || state.force || (state.expired && serial !== state.serial);
  if (needsWhole || serialNewer(serial, state.serial!)) {
    if (state.transfer === null) return beginTransfer(state, primary, needsWhole);
    // The running transfer may bring this version, so the primary is asked again after it.
    return withoutEffects({ ...state, queue: [...new Set([primary, ...state.queue])] });
  }

  if (serial === state.serial) return onConfirmed(state, primary, event);
  // A primary with an older serial is not up to date, and does not confirm our version (RFC 1982
  // §7).
  return onUnconfirmed(state, `its serial ${serial} is older than ours, ${state.serial}`, event);
}

/**
 * Handles the end of a transfer. Success confirms the zone. After a failed AXFR the next primary is
 * asked.
 */
function onTransferEnd(
  before: Secondary,
  transfer: RunningTransfer,
  event: SecondaryEvent & { kind: "current" | "received" | "failed" },
): SecondaryStep {
  const state: Secondary = { ...before, transfer: null, outcome: "open" };
  const { primary } = transfer;
  if (event.kind === "current") return onConfirmed(state, primary, event);
  if (event.kind === "received") {
    const { serial, times } = event;
    // `insists` ends, because the new version is usable. It stays only if `force` was set again
    // during the transfer.
    const insists = state.insists && state.force;
    // The expiry of the old version does not apply to the new one.
    return onConfirmed({ ...state, serial, times, expiresAt: null, insists }, primary, event);
  }

  const failed = { ...state, lastError: event.reason, force: state.force || transfer.forced };
  // A failed IXFR is followed by an AXFR from the same primary (B4).
  if (!transfer.whole) return beginTransfer(failed, primary, true);
  return askNext({ ...failed, outcome: "behind", nextAt: retryAt(state, event) }, event);
}

/** A primary has the version that we have. */
function onConfirmed(
  state: Secondary,
  primary: number,
  event: Moment & { readonly left?: SecsLeft },
): SecondaryStep {
  const { now, left = null } = event;
  const expiresAt =
    state.times === null ? null : computeZoneExpiry(now, state.times, left, state.expiresAt);
  const renewed = { ...state, expiresAt, confirmedAt: now, expired: false, rounds: 0 };

  // The first primary that confirms in a round is asked first in the next.
  const preferredPrimary = state.outcome === "open" ? primary : state.primary;
  const nextAt = refreshAt(renewed, event);
  // If another primary has a version that could not be transferred, the confirmation only extends
  // the expiry. The error and the time of the retry stay.
  const next: Secondary =
    state.outcome === "behind"
      ? renewed
      : { ...renewed, outcome: "confirmed", primary: preferredPrimary, lastError: null, nextAt };

  const { secondary, effects } = askNext(next, event);
  return { secondary, effects: state.expired ? [{ kind: "restored" }, ...effects] : effects };
}

/**
 * A primary failed or is behind. That is no error of the zone if another primary has decided the
 * round.
 */
function onUnconfirmed(state: Secondary, reason: string, moment: Moment): SecondaryStep {
  if (state.outcome !== "open") return askNext(state, moment);
  // With one primary, the retry time counts from this failure. With several, it stays as the round
  // has set it, so that a slow primary does not delay the next round of the others.
  const nextAt = state.primaries === 1 ? retryAt(state, moment) : state.nextAt;
  return askNext({ ...state, lastError: reason, nextAt }, moment);
}

/**
 * The next round after a confirmation: after `refresh`, or earlier if the zone would expire before
 * that (B1, B2).
 */
function refreshAt({ times, expiresAt }: Secondary, moment: Moment): number {
  if (times === null || expiresAt === null)
    return timeAfterJittered(REFRESH_SECS_MIN * 1000, moment);
  const leftMs = expiresAt - moment.now;
  if (leftMs >= refreshMs(times) + RETRY_SECS_MIN * 1000)
    return timeAfterJittered(refreshMs(times), moment);
  // The zone would expire first, so the round comes after half of the time that is left.
  return timeAfterJittered(Math.max(leftMs / 2, RETRY_SECS_MIN * 1000), moment);
}

/**
 * The next round after a failure: after `retry`. Without data there is no SOA, so the wait doubles
 * with each round.
 */
function retryAt({ times, rounds }: Secondary, moment: Moment): number {
  if (times !== null) return timeAfterJittered(retryMs(times), moment);
  const secs = EMPTY_RETRY_SECS * 2 ** Math.min(rounds - 1, 16);
  return timeAfterJittered(Math.min(secs, EMPTY_RETRY_SECS_MAX) * 1000, moment);
}

/** Up to a tenth earlier, so that zones with equal times drift apart. */
function timeAfterJittered(ms: number, { now, chance }: Moment): number {
  return now + Math.round(ms * (1 - chance / 10));
}

function refreshMs({ refreshSecs }: SoaTimes): number {
  return Math.min(Math.max(refreshSecs, REFRESH_SECS_MIN), REFRESH_SECS_MAX) * 1000;
}

function retryMs({ retrySecs }: SoaTimes): number {
  return Math.min(Math.max(retrySecs, RETRY_SECS_MIN), RETRY_SECS_MAX) * 1000;
}
