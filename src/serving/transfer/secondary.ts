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
import type {
  Moment,
  RunningTransfer,
  Secondary,
  SecondaryEvent,
  SecondaryStep,
  SecsLeft,
} from "./secondary-state.ts";
import { computeZoneExpiry, refreshAt, retryAt } from "./secondary-times.ts";

/**
 * How long a silent primary delays the query to the next (B3). A healthy one answers sooner, so the
 * order of the primaries normally decides.
 */
export const PATIENCE_MS = 1000;

export function stepSecondary(state: Secondary, event: SecondaryEvent): SecondaryStep {
  switch (event.kind) {
    case "tick":
      return withExpiry(onTick(state, event), event.now);
    case "notified":
      return onNotified(state, event);
    case "outdated":
      return beginRound(
        { ...state, wantsWhole: true, insists: true },
        listPrimariesFrom(state, state.primary),
        event,
      );
    case "asked":
      return beginRound(
        { ...state, wantsWhole: state.wantsWhole || event.whole },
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
  const nextQueryAt = findNextPrimary(state) === undefined ? state.nextAt : state.nextPrimaryAt;
  const expiry = state.expired ? null : state.expiresAt;
  return state.transfer === null ? Math.min(nextQueryAt, expiry ?? nextQueryAt) : expiry;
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
 * have no unanswered query.
 */
function onTick(state: Secondary, moment: Moment): SecondaryStep {
  if (state.transfer !== null) return withoutEffects(state);
  if (findNextPrimary(state) !== undefined)
    return moment.now >= state.nextPrimaryAt ? askNext(state, moment) : withoutEffects(state);
  if (moment.now < state.nextAt) return withoutEffects(state);

  const idle = listPrimariesFrom(state, state.primary).filter(
    (primary) => !state.asking.includes(primary),
  );
  if (idle.length === 0) return withoutEffects(state);
  return beginRound({ ...state, wantsWhole: stillWantsWhole(state) }, idle, moment);
}

/** An operator's request for the whole zone ends with the last answer of its round. */
function stillWantsWhole({ wantsWhole, insists: isUnusable, asking }: Secondary): boolean {
  const awaitsAnswers = asking.length > 0;
  return wantsWhole && (isUnusable || awaitsAnswers);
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
  const needsWhole = state.serial === null || state.wantsWhole;
  if (needsWhole && state.primaries === 1) return beginTransfer(state, primary, true);

  const queue = state.queue.filter((queued) => queued !== primary);
  return {
    secondary: {
      ...state,
      queue,
      asking: [...state.asking, primary],
      nextPrimaryAt: now + PATIENCE_MS,
    },
    effects: [{ kind: "ask-soa", primary }],
  };
}

function beginTransfer(state: Secondary, primary: number, whole: boolean): SecondaryStep {
  // The transfer covers all that this primary has announced so far.
  const queue = state.queue.filter((queued) => queued !== primary);
  return {
    secondary: {
      ...state,
      queue,
      transfer: { primary, whole, wasWholeWanted: state.wantsWhole },
      wantsWhole: false,
    },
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
    state.serial === null || state.wantsWhole || (state.expired && serial !== state.serial);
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
    const wasWantedAgainMeanwhile = state.wantsWhole;
    const insists = state.insists && wasWantedAgainMeanwhile;
    // The expiry of the old version does not apply to the new one.
    return onConfirmed({ ...state, serial, times, expiresAt: null, insists }, primary, event);
  }

  const failed = {
    ...state,
    lastError: event.reason,
    wantsWhole: state.wantsWhole || transfer.wasWholeWanted,
  };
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
