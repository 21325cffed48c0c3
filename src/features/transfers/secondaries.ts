// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps all secondary zones of this server up to date. Each zone has a state machine without I/O
 * (src/serving/transfer/secondary.ts). This file feeds it with events (ticks, NOTIFY, results) and
 * carries out its effects: SOA queries, transfers and expiry.
 *
 * A received zone becomes a master file in the state folder, which is checked, compiled and
 * published like any other. So a bad transfer is refused like a bad file, and after a restart the
 * stored zone is served before any primary is queried. Differences of a large zone are appended to
 * that file, and put into the table without a compilation (transfer-in.ts).
 *
 * Invariants
 *   S1  A received version or a confirmation by a primary takes effect even if it cannot be saved
 *       (saved-zones.ts).
 *   S2  An IXFR is requested only if the table has the version that was received last. The table
 *       may still have the data of a former role of the zone, under the same serial.
 *   S3  Each address of a primary has its own places (permits to run a job, see places.ts), for
 *       transfers and for queries.
 *   S4  A running transfer is dropped if its zone is removed or gets other primaries. The zone
 *       keeps the version that it had. A change of other settings does not interrupt it.
 *   S5  A new version replaces the present one only after it has passed all zone checks
 *       (transfer-in.ts).
 *   S6  Intervals use the monotonic clock, so setting the system clock delays no refresh and no
 *       expiry. Only stored and displayed times are UNIX time.
 *   S7  A zone without a version is copied from the cluster when its primaries fail
 *       (cluster-copies.ts). A copy and a transfer write the same file, so they never run together.
 */

import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { TsigKey } from "../../dns/protocol/tsig.ts";
import { serialNewer, soaSerial } from "../../dns/zone/serial.ts";
import type {
  CopyQuestion,
  NotifiedZones,
  SecondaryStatus,
  WantedZone,
} from "../../runtime/dataplane/transfer-link.ts";
import type { ZoneServer } from "../../runtime/net/exchange.ts";
import { askSoa } from "../../runtime/net/zone-client.ts";
import type { TransferContext, WantedChanges } from "../../runtime/threads/transfer/context.ts";
import { readSoaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { secondaryDueAt, stepSecondary } from "../../serving/transfer/secondary.ts";
import {
  busyWith,
  createSecondary,
  type Secondary,
  type SecondaryData,
  type SecondaryEffect,
} from "../../serving/transfer/secondary-state.ts";
import { computeZoneExpiry, spreadRefresh } from "../../serving/transfer/secondary-times.ts";
import type { SavedZone } from "../../state/files/saved-zone.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { type Agenda, createAgenda } from "./agenda.ts";
import { fetchCopy, readCopyPiece } from "./cluster-copies.ts";
import { createPlaces, type Places } from "./places.ts";
import { listZonePrimaries, type Primary } from "./primaries.ts";
import { createSavedZones, type SavedZones } from "./saved-zones.ts";
import {
  type EditedVersion,
  type IncomingTransfer,
  readSoaTimes,
  type TransferEnd,
  transferIn,
} from "./transfer-in.ts";

/**
 * The concurrent transfers, and queries, to one primary address (S3). BIND sends ten transfers at a
 * time, to all its clients together.
 */
const PLACES_PER_PRIMARY = 8;
/** The concurrent transfers in all. Each may fill a socket's buffers, and the disk. */
const TRANSFERS_MAX = 64;
/**
 * Up to this many small zones release their places before they are checked and on disk. They are
 * then saved and published in batches, while the next transfers already run.
 */
const CHECKS_MAX = 256;
const QUERIES_MAX = 256;
/**
 * The concurrent copies from the cluster. A voter accepts 16 requests at a time from one follower,
 * or from all followers behind one relay.
 */
const COPIES_MAX = 4;
/** A server that has just started needs a few seconds to reach its cluster. */
const FIRST_COPY_TRIES = 10;
const COPY_PAUSE_MS = 1000;
const TICK_MS = 500;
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
 * The monotonic time in milliseconds, counted from the UNIX time at which the thread began (S6).
 */
const steadyNow = (): number => Math.round(performance.timeOrigin + performance.now());
/** The offset from `steadyNow` to the system clock, which may have been set since. */
const readClockOffsetMs = (): number => Date.now() - steadyNow();

export interface Secondaries {
  /** Applies a change of the configuration. `wanted` of the context already has the new one. */
  wanted(changes: WantedChanges): void;
  /**
   * Handles an authorized NOTIFY. `primary` is the index of the primary that sent it
   * (primaries.ts), or −1 for another sender. No refresh starts if the zone is not a secondary.
   */
  notified(apex: string, primary: number, serial: number | null): void;
  /**
   * Handles the NOTIFY messages that another server of the cluster has passed on. Unlike those of
   * `notified`, they are not reported back.
   */
  wake(zones: NotifiedZones): void;
  /** Removes the saved files of zones that are no longer configured. */
  forget(files: readonly string[]): void;
  /**
   * Starts a refresh for the operator, or an AXFR if `whole` is set. It does nothing if the zone is
   * not a secondary.
   */
  ask(apex: string, whole: boolean): void;
  /**
   * Returns the seconds until a secondary zone expires (RFC 7314 §3.2), or null if it is not a
   * secondary or has no data.
   */
  expireOf(apex: string): number | null;
  /**
   * Reads a piece of a zone's file for another server (S7). Returns null if there is no valid
   * version on disk.
   */
  readCopy(question: CopyQuestion): Uint8Array | null;
  close(): void;
}

/** The state of one secondary zone. */
interface ZoneEntry {
  zone: WantedZone;
  readonly primaries: readonly Primary[];
  /** The state machine. Its times are those of `steadyNow`. */
  machine: Secondary;
  /**
   * The table is known to have had a version of this secondary zone, and not only data of a former
   * role (S2).
   */
  isServed: boolean;
  /** A primary has confirmed the zone since this entry was created. */
  wasConfirmed: boolean;
  /** The expiry that was saved last. */
  savedUntil: number;
  /** The indexes of the primaries whose last request failed. */
  failing: readonly number[];
  /** One controller for each running request, so that it can be dropped (S4). */
  readonly requests: Set<AbortController>;
  /** What one transfer leaves for the next; see transfer-in.ts. */
  readonly edited: EditedVersion;
  /**
   * The state of the copy from the cluster (S7). `due`: attempts are running. `tried`: they have
   * ended.
   */
  copy: "untried" | "due" | "tried";
  /** Resolves when the running copy has ended. */
  copying: Promise<string | null> | null;
}

interface State {
  readonly context: TransferContext;
  readonly keyById: (id: string) => TsigKey | null;
  readonly zones: Map<string, ZoneEntry>;
  /** The zones whose status has yet to be sent to the control thread. */
  readonly changed: Set<string>;
  /**
   * The serials of the NOTIFY messages since the last tick, by apex. Null if they had no serial, or
   * different ones.
   */
  readonly notified: Map<string, number | null>;
  /** When each zone needs a tick. */
  readonly agenda: Agenda<ZoneEntry>;
  /** The versions and timers in the state folder. */
  readonly kept: SavedZones;
  /** The places (S3) for transfers, for SOA queries, and for copies from the cluster. */
  readonly transfers: Places;
  readonly queries: Places;
  readonly copies: Places;
  /** The primaries that have answered a request, as JSON. */
  readonly answered: Set<string>;
  /** The primaries that have never answered, and have failed since the last tick. */
  readonly unreachable: Set<string>;
  /** The transfers that have released their places, and wait for their checks or for the disk. */
  readonly checking: Set<AbortSignal>;
}

/** An effect that asks a primary: a SOA query or a transfer. */
type PrimaryRequest = Extract<SecondaryEffect, { readonly primary: number }>;

export function createSecondaries(
  context: TransferContext,
  keyById: State["keyById"],
): Secondaries {
  const state: State = {
    context,
    keyById,
    zones: new Map(),
    changed: new Set(),
    notified: new Map(),
    agenda: createAgenda(TICK_MS, steadyNow()),
    kept: createSavedZones(context.log, (apex) => reportVersion(state, apex)),
    transfers: createPlaces(PLACES_PER_PRIMARY, TRANSFERS_MAX),
    queries: createPlaces(PLACES_PER_PRIMARY, QUERIES_MAX),
    copies: createPlaces(COPIES_MAX, COPIES_MAX),
    answered: new Set(),
    unreachable: new Set(),
    checking: new Set(),
  };
  const { zones, kept } = state;
  const dispatch = (apex: string, result: TransferEnd): void => {
    const entry = zones.get(apex);
    if (entry !== undefined) stepZone(state, entry, result);
  };

  const timer = setInterval(() => {
    for (const entry of state.agenda.take(steadyNow())) stepZone(state, entry, { kind: "tick" });
    kept.retry();
    copyWaitingZones(state);
    reportNotified(state);
    reportStatus(state);
  }, TICK_MS);

  return {
    wanted({ removed, put }) {
      const nonSecondaries = put.filter((zone) => !isSecondary(zone)).map(apexOf);
      for (const apex of [...removed, ...nonSecondaries]) {
        abandonZone(state, apex);
        kept.drop(apex);
      }
      for (const zone of put.filter(isSecondary)) addOrUpdateZone(state, zone);
      reportStatus(state);
    },
    notified(apex, primary, serial) {
      // The other servers may lack a version that this one has, so a known serial is reported too.
      const isOther = state.notified.has(apex) && state.notified.get(apex) !== serial;
      state.notified.set(apex, isOther ? null : serial);
      dispatch(apex, { kind: "notified", primary, serial });
    },
    wake(notified) {
      for (const [apex, serial] of notified)
        dispatch(apex, { kind: "notified", primary: -1, serial });
    },
    forget(files) {
      for (const file of files) kept.forget(file);
    },
    ask: (apex, whole) => dispatch(apex, { kind: "asked", whole }),
    expireOf(apex) {
      const expiresAt = zones.get(apex)?.machine.expiresAt ?? null;
      return expiresAt === null ? null : Math.max(0, Math.floor((expiresAt - steadyNow()) / 1000));
    },
    readCopy(question) {
      const entry = zones.get(question.apex);
      // `insists` means that this server's version is unusable.
      if (entry === undefined || entry.machine.insists) return null;
      const timers =
        kept.unsavedText(question.apex) === null ? machineToTimers(entry.machine) : null;
      return timers && readCopyPiece(entry.zone, timers, question);
    },
    close() {
      clearInterval(timer);
      for (const apex of zones.keys()) abandonZone(state, apex);
      // A last attempt to save, without waiting for the pause.
      kept.retry(true);
    },
  };
}

/**
 * Adds a secondary zone, or applies its new settings. A zone with other primaries gets a new entry,
 * which drops its running requests (S4).
 */
function addOrUpdateZone(state: State, zone: WantedZone): void {
  const { context, zones } = state;
  const { apex } = zone;
  const primaries = listZonePrimaries(context, zone);
  const existing = zones.get(apex);
  // An entry with another file belongs to an earlier zone of this name, and is not continued.
  const before = existing?.zone.file === zone.file ? existing : undefined;

  // A change of `dropsSignatures` needs an AXFR. So does a new entry with that option, because a
  // version saved before the start may have signatures.
  let needsWhole = zone.dropsSignatures !== before?.zone.dropsSignatures;
  let entry = before;
  if (entry === undefined || JSON.stringify(entry.primaries) !== JSON.stringify(primaries)) {
    // If the old state machine held its version unusable (`insists`), the new one must too.
    needsWhole ||= entry?.machine.insists === true;
    const machine = createSecondary(
      primaries.length,
      before?.machine ?? readInitialData(state, zone),
    );
    abandonZone(state, apex);
    entry = createZoneEntry(zone, primaries, machine);
    if (state.kept.takesDifferences(zone.file)) void reportIfTableDiffers(state, entry);
  }

  entry.zone = zone;
  zones.set(apex, entry);
  state.changed.add(apex);
  // The control thread may have been restarted, and then lacks a version that is only in memory.
  if (state.kept.unsavedText(apex) !== null) reportVersion(state, apex);
  // The event "outdated" makes the state machine fetch the whole zone.
  stepZone(state, entry, { kind: needsWhole ? "outdated" : "tick" });
}

function createZoneEntry(
  zone: WantedZone,
  primaries: readonly Primary[],
  machine: Secondary,
): ZoneEntry {
  return {
    zone,
    primaries,
    machine,
    isServed: false,
    wasConfirmed: false,
    savedUntil: 0,
    failing: [],
    requests: new Set(),
    edited: { last: null },
    copy: "untried",
    copying: null,
  };
}

/**
 * Reports the saved version again if the table has another serial. The control thread learns of an
 * appended difference only by a report. That report is lost if this thread ends, and during an
 * upgrade the old server may append after the new one has compiled the file.
 */
async function reportIfTableDiffers(state: State, entry: ZoneEntry): Promise<void> {
  const { apex } = entry.zone;
  const differs = (): boolean => {
    const soa = readSoaInForce(state.context, nameFromText(apex)!, sourceZone);
    return soa !== null && soaSerial(soa.rdata) !== entry.machine.serial;
  };

  if (!differs()) return;
  await state.context.isServed(apex);
  if (state.zones.get(apex) === entry && differs()) reportVersion(state, apex);
}

/**
 * Removes the entry of a zone and aborts its requests (S4), so that a silent primary blocks neither
 * places nor the thread.
 */
function abandonZone({ zones, changed, agenda }: State, apex: string): void {
  const entry = zones.get(apex);
  if (entry === undefined) return;

  for (const request of entry.requests) request.abort();
  agenda.set(entry, null);
  zones.delete(apex);
  changed.add(apex);
}

/**
 * Returns the data with which the state machine of a new entry starts: the saved timers, if there
 * are any.
 */
function readInitialData({ context, kept }: State, zone: WantedZone): SecondaryData {
  const saved = kept.read(zone.file);
  if (saved !== null) return timersToMachineData(saved);

  // The data of a former role is served until the first transfer, but not beyond its expire time.
  const soa = readSoaInForce(context, nameFromText(zone.apex)!, sourceZone);
  const expiresAt =
    soa === null ? null : computeZoneExpiry(steadyNow(), readSoaTimes(soa.rdata), null, null);
  return { serial: null, times: null, confirmedAt: null, expiresAt };
}

/**
 * Passes an event to the state machine of a zone, schedules its next tick, saves what has changed,
 * and carries out the effects.
 */
function stepZone(state: State, entry: ZoneEntry, event: TransferEnd): void {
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
 * Saves a received version, and reports it to the control thread. An `edit` is a difference that is
 * already appended to the zone's file, and needs no compilation.
 */
function acceptVersion(
  state: State,
  entry: ZoneEntry,
  { edit, text, serial }: Extract<TransferEnd, { readonly kind: "received" }>,
): void {
  const { context } = state;
  const { apex } = entry.zone;
  if (edit === undefined) entry.isServed = false;
  // With an edit, only the timers are new (undefined). Otherwise `text` must be written, or the
  // version is already on disk (null).
  saveZone(state, entry, edit === undefined ? (text ?? null) : undefined);

  context.log.info({ zone: apex, serial }, "zone received");
  if (edit === undefined) reportVersion(state, apex);
  else context.report({ kind: "zone-written", apex, edit });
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

  const expired = effect.kind === "expired";
  context.log.warn({ zone: apex }, expired ? "zone has expired" : "zone is valid again");
  context.report({ kind: "zone-expired", apex, expired });
}

/**
 * Saves the timers, so that a restart counts the time to expiry from the last confirmation (B2 in
 * src/serving/transfer/secondary.ts). `text` is as in `SavedZones.save`.
 */
function saveZone({ kept }: State, entry: ZoneEntry, text?: Uint8Array | null): void {
  const timers = machineToTimers(entry.machine);
  if (timers === null) return;
  entry.savedUntil = entry.machine.expiresAt!;
  kept.save(entry.zone, timers, text);
}

/** Returns the timers of a state machine in UNIX time (S6), or null if it has no version. */
function machineToTimers({ serial, times, confirmedAt, expiresAt }: Secondary): SavedZone | null {
  if (serial === null || times === null || confirmedAt === null || expiresAt === null) return null;
  const offsetMs = readClockOffsetMs();
  return { serial, times, confirmedAt: confirmedAt + offsetMs, expiresAt: expiresAt + offsetMs };
}

/** Converts saved timers from UNIX time to the monotonic clock (S6). */
function timersToMachineData(saved: SavedZone): SecondaryData {
  const offsetMs = readClockOffsetMs();
  return {
    ...saved,
    confirmedAt: saved.confirmedAt - offsetMs,
    expiresAt: saved.expiresAt - offsetMs,
  };
}

/**
 * Asks the control thread to compile the current version. A version that is not on disk is sent
 * along.
 */
function reportVersion({ context, kept }: State, apex: string): void {
  const unsaved = kept.unsavedText(apex);
  const report = { kind: "zone-written", apex } as const;
  context.report(unsaved === null ? report : { ...report, unsaved });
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
  // A small zone that is fetched gives up its place early, while it is checked and saved
  // (CHECKS_MAX).
  const onFetched = (): void => {
    if (state.checking.size >= CHECKS_MAX) return;
    state.checking.add(abort.signal);
    places.leave(peer);
  };
  // A transfer may wait to be saved together with the next ones only if it has released its place.
  // Otherwise it would block them.
  const hasBacklog = (): boolean => state.checking.has(abort.signal) && places.waiting(peer) > 0;

  try {
    if (!isWanted()) return;
    const result = await sendRequest(state, entry, request, abort.signal, {
      onFetched,
      hasBacklog,
    }).catch((error: unknown) => makeFailureEvent(request, reasonOf(error)));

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
function copyWaitingZones(state: State): void {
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
  const timers = await fetchCopy(state.context, before.zone, abort.signal).finally(() =>
    before.requests.delete(abort),
  );
  if (timers === null) return;

  const { zone, primaries } = before;
  const { apex } = zone;
  const machine = createSecondary(primaries.length, timersToMachineData(timers));
  const entry = createZoneEntry(zone, primaries, machine);
  abandonZone(state, apex);
  state.zones.set(apex, entry);

  // The null says that the text is already on disk.
  saveZone(state, entry, null);
  state.context.log.info({ zone: apex, serial: timers.serial }, "zone copied from the cluster");
  reportVersion(state, apex);
  stepZone(state, entry, { kind: "tick" });
}

function makeFailureEvent({ kind, primary }: PrimaryRequest, reason: string): TransferEnd {
  return kind === "transfer" ? { kind: "failed", reason } : { kind: "no-soa", primary, reason };
}

async function sendRequest(
  state: State,
  entry: ZoneEntry,
  request: PrimaryRequest,
  signal: AbortSignal,
  queue: Pick<IncomingTransfer, "onFetched" | "hasBacklog">,
): Promise<TransferEnd> {
  const { zone } = entry;
  const { primary } = request;
  const server = resolvePrimary(state, entry.primaries[primary]!, signal);
  if (typeof server === "string") return makeFailureEvent(request, server);

  if (request.kind === "ask-soa") {
    const answer = await askSoa(server, nameFromText(zone.apex)!);
    if (answer.kind === "failed") return makeFailureEvent(request, answer.reason);
    // `left` is the seconds until the primary's own version expires, if it has sent them
    // (RFC 7314).
    return { kind: "soa", primary, serial: answer.serial, left: answer.left };
  }

  const baseSoa = request.whole ? null : await findIxfrBase(state.context, entry);
  const isUnsaved = state.kept.unsavedText(zone.apex) !== null;
  return transferIn(state.context, {
    server,
    zone,
    have: baseSoa,
    isUnsaved,
    kept: state.kept,
    edited: entry.edited,
    ...queue,
  });
}

/**
 * Returns the served SOA from which an IXFR can start, or null if the whole zone is needed (S2).
 */
async function findIxfrBase(
  context: TransferContext,
  entry: ZoneEntry,
): Promise<TransferRecord | null> {
  const { apex } = entry.zone;
  const readMatchingSoa = (): TransferRecord | null => {
    const soa = entry.isServed ? readSoaInForce(context, nameFromText(apex)!, sourceZone) : null;
    return soa !== null && soaSerial(soa.rdata) === entry.machine.serial ? soa : null;
  };
  if (readMatchingSoa() === null) entry.isServed = (await context.isServed(apex)) === true;
  return readMatchingSoa();
}

/** Returns the address and key for a request to a primary, or the reason why it cannot be asked. */
function resolvePrimary(
  { context, keyById }: State,
  { id, address }: Primary,
  signal: AbortSignal,
): ZoneServer | string {
  const configured = context.remoteOf(id);
  if (configured === undefined || address === null) return `the remote ${id} does not exist`;

  const remote = { ...configured, addresses: [address] };
  if (remote.key === null) return { remote, key: null, signal };
  const key = keyById(remote.key);
  // A primary whose key has no secret is not asked at all, because its answer could not be
  // verified.
  return key === null ? `key ${remote.key} has no secret` : { remote, key, signal };
}

/**
 * Updates the list of failing primaries, and logs a failure or an older serial. While other
 * primaries confirm the zone, a failing SOA query is logged only the first time. An older serial is
 * not logged if another primary has confirmed the zone, or if the zone has expired.
 */
function trackFailure(
  { context }: State,
  entry: ZoneEntry,
  primaryIndex: number,
  result: TransferEnd,
): void {
  const { serial: ownSerial, expiresAt, outcome } = entry.machine;
  const logFields = { zone: entry.zone.apex, primary: entry.primaries[primaryIndex]!.id };
  const isOlder = result.kind === "soa" && ownSerial !== null && isBehind(result.serial, ownSerial);

  const wasFailing = entry.failing.includes(primaryIndex);
  entry.failing = entry.failing.filter((index) => index !== primaryIndex);
  if (result.kind === "failed" || result.kind === "no-soa") {
    entry.failing = [...entry.failing, primaryIndex];
    if (result.kind === "no-soa" && outcome === "confirmed" && wasFailing) return;
    context.log.warn({ ...logFields, reason: result.reason }, "transfer failed");
  } else if (isOlder && outcome !== "confirmed" && !entry.machine.expired) {
    const expires = expiresAt === null ? null : new Date(expiresAt).toISOString();
    context.log.warn(
      { ...logFields, serial: result.serial, have: ownSerial, expires },
      "the primary has an older serial than this server, so nothing is fetched until the zone expires",
    );
  }
}

function isBehind(serial: number, ownSerial: number): boolean {
  return serial !== ownSerial && !serialNewer(serial, ownSerial);
}

function reportNotified({ context, notified }: State): void {
  if (notified.size > 0) context.report({ kind: "notified", zones: [...notified] });
  notified.clear();
}

/** Sends the status of the zones in `changed`, and empties it. */
function reportStatus({ context, zones, changed }: State): void {
  if (changed.size === 0) return;
  const list = [...changed].flatMap((apex) => zones.get(apex) ?? []).map(buildStatus);
  const removed = [...changed].filter((apex) => !zones.has(apex));
  changed.clear();
  context.report({ kind: "secondaries", list, removed });
}

/** Whether the zone has no version, and the last request to each primary has failed. */
function isUnavailable({ machine, failing, primaries }: ZoneEntry): boolean {
  return machine.serial === null && failing.length === primaries.length;
}

function buildStatus(entry: ZoneEntry): SecondaryStatus {
  const { zone, primaries, machine } = entry;
  const { serial, expired, lastError, confirmedAt, nextAt, expiresAt } = machine;
  const offsetMs = readClockOffsetMs();
  // A time of 0 means "at once", and stays 0.
  const toUnixTime = (steadyMs: number): number => (steadyMs === 0 ? 0 : steadyMs + offsetMs);

  return {
    apex: zone.apex,
    serial,
    busy: busyWith(machine),
    expired,
    lastError,
    ...(isUnavailable(entry) && entry.copy !== "due" && { isUnavailable: true }),
    nextAt: toUnixTime(nextAt),
    primary: primaries[machine.transfer?.primary ?? machine.primary]!.id,
    confirmedAt: confirmedAt === null ? null : toUnixTime(confirmedAt),
    expiresAt: expiresAt === null ? null : toUnixTime(expiresAt),
  };
}
