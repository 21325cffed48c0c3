// SPDX-License-Identifier: Apache-2.0
/**
 * Passes events to the state machine of a secondary zone, and carries out its effects. The result
 * of a request or of a copy from the cluster is the next event. The invariants are listed in
 * secondaries.ts.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { secondaryDueAt, stepSecondary } from "../../serving/transfer/secondary.ts";
import { createSecondary, type SecondaryEffect } from "../../serving/transfer/secondary-state.ts";
import { spreadRefresh } from "../../serving/transfer/secondary-times.ts";
import { fetchCopy } from "./cluster-copies.ts";
import type { Primary } from "./primaries.ts";
import { isUnavailable } from "./secondary-reports.ts";
import {
  makeFailureEvent,
  type PrimaryRequest,
  sendRequest,
  trackFailure,
} from "./secondary-requests.ts";
import { abandonZone, createZoneEntry, type State, type ZoneEntry } from "./secondary-state.ts";
import { saveZone, steadyNow, timersToMachineData } from "./secondary-timers.ts";
import type { TransferEnd } from "./transfer-in.ts";

/**
 * Up to this many small zones release their places before they are checked. They are then checked
 * in batches, while the next transfers already run.
 */
const CHECKS_MAX = 256;
/** A server that has just started needs a few seconds to reach its cluster. */
const FIRST_COPY_TRIES = 10;
const COPY_PAUSE_MS = 1000;
/**
 * From this many zones on, their refresh times are spread out, because refreshing them together
 * would be a burst for their primary.
 */
const SPREAD_ZONES_MIN = 100;
/**
 * A new expiry is saved only if it differs by this much. The primaries of one round confirm a zone
 * one after the other, which should cause only one write.
 */
const SAVED_EXPIRY_SLACK_MS = 1000;

/**
 * Passes an event to the state machine of a zone, schedules its next tick, saves what has changed,
 * and carries out the effects.
 */
export function stepZone(state: State, entry: ZoneEntry, event: TransferEnd): void {
  const before = entry.machine;
  const timedEvent = { ...event, now: steadyNow(), chance: Math.random() };
  const { secondary, effects } = stepSecondary(before, timedEvent);

  const isFirstConfirmation = !entry.wasConfirmed && secondary.outcome === "confirmed";
  entry.wasConfirmed ||= isFirstConfirmation;
  const spreadsRefresh = isFirstConfirmation && state.zones.size >= SPREAD_ZONES_MIN;
  entry.machine = spreadsRefresh ? spreadRefresh(secondary, timedEvent) : secondary;
  state.agenda.set(entry, secondaryDueAt(entry.machine));
  if (secondary === before) return;

  state.changed.add(entry.zone.apex);
  if (event.kind === "received") {
    acceptVersion(state, entry, event);
  } else if (secondary.expiresAt !== before.expiresAt) {
    const movedMs = Math.abs(secondary.expiresAt! - entry.savedUntil);
    if (movedMs >= SAVED_EXPIRY_SLACK_MS) saveZone(state, entry);
  }

  for (const effect of effects) applyEffect(state, entry, effect);
}

/**
 * Saves a received version, which reports it to the control thread. An `edit` is a difference that
 * is saved already, and needs no compilation.
 */
function acceptVersion(
  state: State,
  entry: ZoneEntry,
  { edit, version, serial }: Extract<TransferEnd, { readonly kind: "received" }>,
): void {
  const { context } = state;
  const { apex } = entry.zone;
  saveZone(state, entry, version);

  context.log.info({ zone: apex, serial }, "zone received");
  if (edit === undefined) entry.isServed = false;
  else context.report({ kind: "zone-edited", apex, edit });
}

/** Starts a request to a primary, or reports that the zone has expired or is valid again. */
function applyEffect(state: State, entry: ZoneEntry, effect: SecondaryEffect): void {
  const { context } = state;
  const { apex } = entry.zone;
  if ("primary" in effect) {
    runRequest(state, entry, effect).catch((error: unknown) => {
      context.log.error({ zone: apex, err: error }, "a request to a primary failed");
    });
    return;
  }

  // A zone that is valid again must not be compiled from its expired version.
  state.kept.flushZone(apex);
  const expired = effect.kind === "expired";
  context.log.warn({ zone: apex }, expired ? "zone has expired" : "zone is valid again");
  context.report({ kind: "zone-expired", apex, expired });
}

/**
 * Runs a SOA query or a transfer as soon as its primary has a free place (S3), and passes the
 * result to the state machine. The result is dropped if the entry was replaced meanwhile (S4).
 */
async function runRequest(state: State, entry: ZoneEntry, request: PrimaryRequest): Promise<void> {
  const isWanted = (): boolean => state.zones.get(entry.zone.apex) === entry;
  const places = request.kind === "transfer" ? state.transfers : state.queries;
  const peer = JSON.stringify(entry.primaries[request.primary]);
  await places.enter(peer);
  if (entry.copying !== null) await entry.copying;

  const abort = new AbortController();
  entry.requests.add(abort);
  // A small zone that is fetched gives up its place early, while it is checked (CHECKS_MAX).
  const onFetched = (): void => {
    if (state.checking.size >= CHECKS_MAX) return;
    state.checking.add(abort.signal);
    places.leave(peer);
  };

  try {
    if (!isWanted()) return;
    const result = await sendRequest(state, entry, request, abort.signal, onFetched).catch(
      (error: unknown) => makeFailureEvent(request, reasonOf(error)),
    );

    if (!isWanted()) return;
    trackFailure(state, entry, request.primary, result);
    stepZone(state, entry, result);

    if (!entry.failing.includes(request.primary)) state.answered.add(peer);
    else if (!state.answered.has(peer)) state.unreachable.add(peer);
    if (isUnavailable(entry)) void copyFromCluster(state, entry);
  } finally {
    entry.requests.delete(abort);
    // Give the place back, unless `onFetched` has done so.
    if (!state.checking.delete(abort.signal)) places.leave(peer);
  }
}

/**
 * Starts a copy for each zone without a version whose primaries are all unreachable (S7). Requests
 * to a silent primary time out only a few at a time, and thousands of zones may be queued behind
 * them.
 */
export function copyWaitingZones(state: State): void {
  if (state.unreachable.size === 0 || state.context.askCopy === undefined) return;

  const isUnreachable = (primary: Primary): boolean => {
    const peer = JSON.stringify(primary);
    return state.unreachable.has(peer) && !state.answered.has(peer);
  };
  for (const entry of state.zones.values()) {
    const isWaiting = entry.machine.serial === null && entry.copy === "untried";
    if (isWaiting && entry.primaries.every(isUnreachable)) void copyFromCluster(state, entry);
  }
  state.unreachable.clear();
}

/** Copies a zone from the cluster, with retries on the first occasion (S7). It never rejects. */
async function copyFromCluster(state: State, entry: ZoneEntry): Promise<void> {
  if (state.context.askCopy === undefined || entry.copy === "due") return;
  const { apex } = entry.zone;
  const tries = entry.copy === "untried" ? FIRST_COPY_TRIES : 1;
  entry.copy = "due";

  let reason = await tryCopy(state, entry);
  for (let tried = 1; reason !== null && tried < tries; tried += 1) {
    await pause(COPY_PAUSE_MS, null, { ref: false });
    reason = await tryCopy(state, entry);
  }

  entry.copy = "tried";
  if (state.zones.get(apex) !== entry) return;
  state.changed.add(apex);
  if (reason !== null)
    state.context.log.warn({ zone: apex, reason }, "the zone could not be copied from the cluster");
}

/**
 * Makes one attempt to copy. Returns the reason for a failure. Null means success, or that no voter
 * has the zone, or that no copy is needed any more.
 */
async function tryCopy(state: State, entry: ZoneEntry): Promise<string | null> {
  await state.copies.enter("cluster");
  try {
    const isLacking = state.zones.get(entry.zone.apex) === entry && entry.machine.serial === null;
    const isTransferring = entry.machine.transfer !== null && entry.requests.size > 0;
    if (!isLacking) return null;
    if (isTransferring) return "a transfer is running";

    entry.copying = installCopy(state, entry).then(() => null, reasonOf);
    return await entry.copying;
  } finally {
    entry.copying = null;
    state.copies.leave("cluster");
  }
}

/** Fetches a copy, and gives the zone a new entry, as after a restart with a saved version. */
async function installCopy(state: State, before: ZoneEntry): Promise<void> {
  const abort = new AbortController();
  before.requests.add(abort);
  const job = { zone: before.zone, kept: state.kept };
  const copy = await fetchCopy(state.context, job, abort.signal).finally(() =>
    before.requests.delete(abort),
  );
  if (copy === null) return;

  const { timers, version } = copy;
  const { zone, primaries } = before;
  const { apex } = zone;
  const machine = createSecondary(primaries.length, timersToMachineData(timers));
  const entry = createZoneEntry(zone, primaries, machine);
  abandonZone(state, apex);
  state.zones.set(apex, entry);

  saveZone(state, entry, version);
  state.context.log.info({ zone: apex, serial: timers.serial }, "zone copied from the cluster");
  stepZone(state, entry, { kind: "tick" });
}
