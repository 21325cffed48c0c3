// SPDX-License-Identifier: Apache-2.0
/**
 * Manages all secondary zones of this server: it carries out the actions of their state machines
 * (src/serving/transfer/secondary.ts).
 *
 * A received zone becomes a master file in the state folder, which is checked, compiled and
 * published like any other. So a bad transfer is refused like a bad file, and after a restart the
 * stored zone is served before any primary is queried. Differences of a large zone are appended to
 * that file, and put into the table without a compilation (transfer-in.ts).
 *
 * Invariants
 *   S1  Versions and confirmations count whether or not they can be saved (saved-zones.ts).
 *   S2  Steps are asked for only if the table has the version that was received last. It may still
 *       have the data of a former role of the zone, under the same serial.
 *   S3  Each address of a primary has places of its own, for transfers and for queries (places.ts).
 *   S4  A transfer of a zone that was removed, or that has other primaries now, is dropped. The
 *       version that it had stays. A zone with other changed settings continues as before.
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
import { soaInForce } from "../../runtime/threads/transfer/served-soa.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import {
  busyWith,
  createSecondary,
  dueAt,
  expiryOf,
  type Secondary,
  type SecondaryData,
  type SecondaryEffect,
  spreadRefresh,
  stepSecondary,
} from "../../serving/transfer/secondary.ts";
import type { SavedZone } from "../../state/files/saved-zone.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { type Agenda, createAgenda } from "./agenda.ts";
import { fetchCopy, readCopyPiece } from "./cluster-copies.ts";
import { createPlaces, type Places } from "./places.ts";
import { type Primary, primariesOf } from "./primaries.ts";
import { createSavedZones, type SavedZones } from "./saved-zones.ts";
import {
  type EditedVersion,
  type IncomingTransfer,
  type TransferEnd,
  timesOf,
  transferIn,
} from "./transfer-in.ts";

/** S3. BIND sends ten transfers at a time, to all its clients together. */
const PLACES_PER_PRIMARY = 8;
/** Each transfer may fill a socket's buffers, and the disk. */
const TRANSFERS_MAX = 64;
/**
 * So many small zones give their places back before they are checked and on disk. Then they are saved and
 * published in batches, and the primary does not wait for that.
 */
const CHECKS_MAX = 256;
const QUERIES_MAX = 256;
/** A voter takes 16 questions at a time from a follower, and from all behind a relay. */
const COPIES_MAX = 4;
/** A server that has just started needs a few seconds to reach its cluster. */
const FIRST_COPY_TRIES = 10;
const COPY_PAUSE_MS = 1000;
const TICK_MS = 500;
/** So many zones are a burst for their primary when they are refreshed together. */
const SPREAD_ZONES_MIN = 100;
/** The primaries of a round confirm a zone one after the other; that is saved once. */
const SAVED_EXPIRY_SLACK_MS = 1000;

/** S6: UNIX time as the clock had it when the thread began, and from there by the monotonic one. */
const steadyNow = (): number => Math.round(performance.timeOrigin + performance.now());
/** From this time to that of the clock as it is set now. */
const setByMs = (): number => Date.now() - steadyNow();

export interface Secondaries {
  /** The configuration came into force; `wanted` of the context is new. */
  wanted(changes: WantedChanges): void;
  /**
   * A NOTIFY that may be heeded: `primary` is the number of the primary that sent it (primaries.ts),
   * −1 for somebody else. Nothing if the zone is no secondary.
   */
  notified(apex: string, primary: number, serial: number | null): void;
  /** As `notified`, for what the cluster has passed on. It is not reported back. */
  wake(zones: NotifiedZones): void;
  /** Forgets what was kept in these files, of zones that are wanted no more. */
  forget(files: readonly string[]): void;
  /** An operator asks to look, or to fetch the whole zone. Nothing if it is no secondary. */
  ask(apex: string, whole: boolean): void;
  /** Seconds for which a secondary is good (RFC 7314 §3.2); null if the zone is none, or has no data. */
  expireOf(apex: string): number | null;
  /** S7: a piece of a zone for another server; null if there is no valid version on disk. */
  readCopy(question: CopyQuestion): Uint8Array | null;
  close(): void;
}

interface Held {
  zone: WantedZone;
  readonly primaries: readonly Primary[];
  machine: Secondary;
  /** S2: the table was seen with a version of this secondary. */
  isServed: boolean;
  /** A primary has confirmed it since this thread has it. */
  wasConfirmed: boolean;
  /** The expiry that was saved last. */
  savedUntil: number;
  /** Primaries whose last request failed. */
  failing: readonly number[];
  /** S4: one for each request under way. */
  readonly requests: Set<AbortController>;
  readonly edited: EditedVersion;
  /** S7. `tried`: the last attempt has brought nothing. */
  copy: "untried" | "due" | "tried";
  /** Resolves when the running copy has ended. */
  copying: Promise<string | null> | null;
}

interface State {
  readonly context: TransferContext;
  readonly keyById: (id: string) => TsigKey | null;
  readonly zones: Map<string, Held>;
  /** Zones whose status the control thread does not have. */
  readonly changed: Set<string>;
  /** Serials of the NOTIFY messages since the last tick, by apex; null for none, or for several. */
  readonly notified: Map<string, number | null>;
  /** When each zone needs a tick. */
  readonly agenda: Agenda<Held>;
  readonly kept: SavedZones;
  readonly transfers: Places;
  readonly queries: Places;
  readonly copies: Places;
  /** Primaries that have answered a request, and those of the others that have failed since the last tick. */
  readonly answered: Set<string>;
  readonly unreachable: Set<string>;
  /** Transfers that have given their places back, and wait for their checks or for the disk. */
  readonly checking: Set<AbortSignal>;
}

type Request = Extract<SecondaryEffect, { readonly primary: number }>;

export function createSecondaries(
  context: TransferContext,
  keyById: State["keyById"],
): Secondaries {
  const s: State = {
    context,
    keyById,
    zones: new Map(),
    changed: new Set(),
    notified: new Map(),
    agenda: createAgenda(TICK_MS, steadyNow()),
    kept: createSavedZones(context.log, (apex) => reportVersion(s, apex)),
    transfers: createPlaces(PLACES_PER_PRIMARY, TRANSFERS_MAX),
    queries: createPlaces(PLACES_PER_PRIMARY, QUERIES_MAX),
    copies: createPlaces(COPIES_MAX, COPIES_MAX),
    answered: new Set(),
    unreachable: new Set(),
    checking: new Set(),
  };
  const { zones, kept } = s;
  const dispatch = (apex: string, result: TransferEnd): void => {
    const held = zones.get(apex);
    if (held !== undefined) step(s, held, result);
  };
  const timer = setInterval(() => {
    for (const held of s.agenda.take(steadyNow())) step(s, held, { kind: "tick" });
    kept.retry();
    copyWaitingZones(s);
    reportNotified(s);
    reportStatus(s);
  }, TICK_MS);

  return {
    wanted({ removed, put }) {
      const others = put.filter((zone) => !isSecondary(zone)).map(apexOf);
      for (const apex of [...removed, ...others]) {
        abandon(s, apex);
        kept.drop(apex);
      }
      for (const zone of put.filter(isSecondary)) take(s, zone);
      reportStatus(s);
    },
    notified(apex, primary, serial) {
      // The other servers may lack a version that this one has, so a known serial is reported too.
      const isOther = s.notified.has(apex) && s.notified.get(apex) !== serial;
      s.notified.set(apex, isOther ? null : serial);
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
      const at = zones.get(apex)?.machine.expiresAt ?? null;
      return at === null ? null : Math.max(0, Math.floor((at - steadyNow()) / 1000));
    },
    readCopy(question) {
      const held = zones.get(question.apex);
      if (held === undefined || held.machine.insists) return null;
      const timers = kept.unsavedText(question.apex) === null ? readTimers(held.machine) : null;
      return timers && readCopyPiece(held.zone, timers, question);
    },
    close() {
      clearInterval(timer);
      for (const apex of zones.keys()) abandon(s, apex);
      kept.retry(true);
    },
  };
}

/** S4. */
function take(s: State, zone: WantedZone): void {
  const { context, zones } = s;
  const { apex } = zone;
  const primaries = primariesOf(context, zone);
  const known = zones.get(apex);
  const before = known?.zone.file === zone.file ? known : undefined;
  // A version from before a start may have signatures too.
  let needsWhole = zone.dropsSignatures !== before?.zone.dropsSignatures;
  let held = before;
  if (held === undefined || JSON.stringify(held.primaries) !== JSON.stringify(primaries)) {
    needsWhole ||= held?.machine.insists === true;
    const machine = createSecondary(primaries.length, before?.machine ?? firstData(s, zone));
    abandon(s, apex);
    held = createHeld(zone, primaries, machine);
    if (s.kept.takesDifferences(zone.file)) void catchUp(s, held);
  }
  held.zone = zone;
  zones.set(apex, held);
  s.changed.add(apex);
  // The control thread may be a new one.
  if (s.kept.unsavedText(apex) !== null) reportVersion(s, apex);
  step(s, held, { kind: needsWhole ? "outdated" : "tick" });
}

function createHeld(zone: WantedZone, primaries: readonly Primary[], machine: Secondary): Held {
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
 * Nothing but a report makes a difference in the file known. That report is lost with this thread, and
 * in an upgrade the earlier server may append after the file was compiled here.
 */
async function catchUp(s: State, held: Held): Promise<void> {
  const { apex } = held.zone;
  const differs = (): boolean => {
    const soa = soaInForce(s.context, nameFromText(apex)!, sourceZone);
    return soa !== null && soaSerial(soa.rdata) !== held.machine.serial;
  };
  if (!differs()) return;
  await s.context.isServed(apex);
  if (s.zones.get(apex) === held && differs()) reportVersion(s, apex);
}

/** S4. Its connections are closed, so that a silent primary holds neither places nor the thread. */
function abandon({ zones, changed, agenda }: State, apex: string): void {
  const held = zones.get(apex);
  if (held === undefined) return;
  for (const request of held.requests) request.abort();
  agenda.set(held, null);
  zones.delete(apex);
  changed.add(apex);
}

function firstData({ context, kept }: State, zone: WantedZone): SecondaryData {
  const saved = kept.read(zone.file);
  if (saved !== null) return convertTimers(saved);
  // The data of a former role is served until the first transfer, but not beyond its expire time.
  const soa = soaInForce(context, nameFromText(zone.apex)!, sourceZone);
  const expiresAt = soa === null ? null : expiryOf(steadyNow(), timesOf(soa.rdata), null, null);
  return { serial: null, times: null, confirmedAt: null, expiresAt };
}

function step(s: State, held: Held, result: TransferEnd): void {
  const { context } = s;
  const { apex } = held.zone;
  const before = held.machine;
  const timed = { ...result, now: steadyNow(), chance: Math.random() };
  const { secondary, effects } = stepSecondary(before, timed);
  const isFirst = !held.wasConfirmed && secondary.outcome === "confirmed";
  held.wasConfirmed ||= isFirst;
  const isSpread = isFirst && s.zones.size >= SPREAD_ZONES_MIN;
  held.machine = isSpread ? spreadRefresh(secondary, timed) : secondary;
  s.agenda.set(held, dueAt(held.machine));
  if (secondary === before) return;
  s.changed.add(apex);
  if (result.kind === "received") {
    const { edit, text = null } = result;
    if (edit === undefined) held.isServed = false;
    save(s, held, edit === undefined ? text : undefined);
    context.log.info({ zone: apex, serial: result.serial }, "zone received");
    if (edit === undefined) reportVersion(s, apex);
    else context.report({ kind: "zone-written", apex, edit });
  } else if (secondary.expiresAt !== before.expiresAt) {
    if (Math.abs(secondary.expiresAt! - held.savedUntil) >= SAVED_EXPIRY_SLACK_MS) save(s, held);
  }
  for (const effect of effects) {
    if ("primary" in effect) {
      carryOut(s, held, effect).catch((error: unknown) => {
        context.log.error({ zone: apex, err: error }, "a request to a primary failed");
      });
      continue;
    }
    const expired = effect.kind === "expired";
    context.log.warn({ zone: apex }, expired ? "zone has expired" : "zone is valid again");
    context.report({ kind: "zone-expired", apex, expired });
  }
}

/** A restart counts the time to expiry from the last confirmation (transfer/secondary.ts B2). */
function save({ kept }: State, held: Held, text?: Uint8Array | null): void {
  const timers = readTimers(held.machine);
  if (timers === null) return;
  held.savedUntil = held.machine.expiresAt!;
  kept.save(held.zone, timers, text);
}

/** S6: in UNIX time. Null without a version. */
function readTimers({ serial, times, confirmedAt, expiresAt }: Secondary): SavedZone | null {
  if (serial === null || times === null || confirmedAt === null || expiresAt === null) return null;
  const setBy = setByMs();
  return { serial, times, confirmedAt: confirmedAt + setBy, expiresAt: expiresAt + setBy };
}

/** S6: the reverse of `readTimers`. */
function convertTimers(saved: SavedZone): SecondaryData {
  const setBy = setByMs();
  return { ...saved, confirmedAt: saved.confirmedAt - setBy, expiresAt: saved.expiresAt - setBy };
}

/** Has the present version compiled: from memory if it is not on disk. */
function reportVersion({ context, kept }: State, apex: string): void {
  const unsaved = kept.unsavedText(apex);
  const report = { kind: "zone-written", apex } as const;
  context.report(unsaved === null ? report : { ...report, unsaved });
}

/** S3, S4. */
async function carryOut(s: State, held: Held, request: Request): Promise<void> {
  const isWanted = (): boolean => s.zones.get(held.zone.apex) === held;
  const places = request.kind === "transfer" ? s.transfers : s.queries;
  const peer = JSON.stringify(held.primaries[request.primary]);
  await places.enter(peer);
  if (held.copying !== null) await held.copying;
  const abort = new AbortController();
  held.requests.add(abort);
  const onFetched = (): void => {
    if (s.checking.size >= CHECKS_MAX) return;
    s.checking.add(abort.signal);
    places.leave(peer);
  };
  // A transfer that still has its place would hold up those that it waits for.
  const hasBacklog = (): boolean => s.checking.has(abort.signal) && places.waiting(peer) > 0;
  try {
    if (!isWanted()) return;
    const result = await send(s, held, request, abort.signal, { onFetched, hasBacklog }).catch(
      (error: unknown) => failure(request, reasonOf(error)),
    );
    if (!isWanted()) return;
    logFailure(s, held, request.primary, result);
    step(s, held, result);

    if (!held.failing.includes(request.primary)) s.answered.add(peer);
    else if (!s.answered.has(peer)) s.unreachable.add(peer);
    if (isStranded(held)) void copyFromCluster(s, held);
  } finally {
    held.requests.delete(abort);
    if (!s.checking.delete(abort.signal)) places.leave(peer);
  }
}

/** S7. A silent primary fails for a few zones at a time, and thousands may wait behind them. */
function copyWaitingZones(s: State): void {
  if (s.unreachable.size === 0 || s.context.askCopy === undefined) return;

  const isUnreachable = (primary: Primary): boolean => {
    const peer = JSON.stringify(primary);
    return s.unreachable.has(peer) && !s.answered.has(peer);
  };
  for (const held of s.zones.values()) {
    const isWaiting = held.machine.serial === null && held.copy === "untried";
    if (isWaiting && held.primaries.every(isUnreachable)) void copyFromCluster(s, held);
  }
  s.unreachable.clear();
}

/** S7. Never rejects. */
async function copyFromCluster(s: State, held: Held): Promise<void> {
  if (s.context.askCopy === undefined || held.copy === "due") return;
  const { apex } = held.zone;
  const tries = held.copy === "untried" ? FIRST_COPY_TRIES : 1;
  held.copy = "due";

  let reason = await tryCopy(s, held);
  for (let tried = 1; reason !== null && tried < tries; tried += 1) {
    await pause(COPY_PAUSE_MS, null, { ref: false });
    reason = await tryCopy(s, held);
  }

  held.copy = "tried";
  if (s.zones.get(apex) !== held) return;
  s.changed.add(apex);
  if (reason !== null)
    s.context.log.warn({ zone: apex, reason }, "the zone could not be copied from the cluster");
}

/** Why it has failed; null also if no voter has the zone, or no copy is needed any more. */
async function tryCopy(s: State, held: Held): Promise<string | null> {
  await s.copies.enter("cluster");
  try {
    const isLacking = s.zones.get(held.zone.apex) === held && held.machine.serial === null;
    const isTransferring = held.machine.transfer !== null && held.requests.size > 0;
    if (!isLacking) return null;
    if (isTransferring) return "a transfer is running";

    held.copying = installCopy(s, held).then(() => null, reasonOf);
    return await held.copying;
  } finally {
    held.copying = null;
    s.copies.leave("cluster");
  }
}

/** The zone then begins anew, as after a restart with a saved version. */
async function installCopy(s: State, before: Held): Promise<void> {
  const abort = new AbortController();
  before.requests.add(abort);
  const timers = await fetchCopy(s.context, before.zone, abort.signal).finally(() =>
    before.requests.delete(abort),
  );
  if (timers === null) return;

  const { zone, primaries } = before;
  const { apex } = zone;
  const machine = createSecondary(primaries.length, convertTimers(timers));
  const held = createHeld(zone, primaries, machine);
  abandon(s, apex);
  s.zones.set(apex, held);

  save(s, held, null);
  s.context.log.info({ zone: apex, serial: timers.serial }, "zone copied from the cluster");
  reportVersion(s, apex);
  step(s, held, { kind: "tick" });
}

function failure({ kind, primary }: Request, reason: string): TransferEnd {
  return kind === "transfer" ? { kind: "failed", reason } : { kind: "no-soa", primary, reason };
}

async function send(
  s: State,
  held: Held,
  request: Request,
  signal: AbortSignal,
  queue: Pick<IncomingTransfer, "onFetched" | "hasBacklog">,
): Promise<TransferEnd> {
  const { zone } = held;
  const { primary } = request;
  const server = serverOf(s, held.primaries[primary]!, signal);
  if (typeof server === "string") return failure(request, server);
  if (request.kind === "ask-soa") {
    const answer = await askSoa(server, nameFromText(zone.apex)!);
    if (answer.kind === "failed") return failure(request, answer.reason);
    return { kind: "soa", primary, serial: answer.serial, left: answer.left };
  }
  const have = request.whole ? null : await baseOfSteps(s.context, held);
  const isUnsaved = s.kept.unsavedText(zone.apex) !== null;
  return transferIn(s.context, {
    server,
    zone,
    have,
    isUnsaved,
    kept: s.kept,
    edited: held.edited,
    ...queue,
  });
}

/** S2. The SOA in force; null if the whole zone is needed. */
async function baseOfSteps(context: TransferContext, held: Held): Promise<TransferRecord | null> {
  const { apex } = held.zone;
  const present = (): TransferRecord | null => {
    const soa = held.isServed ? soaInForce(context, nameFromText(apex)!, sourceZone) : null;
    return soa !== null && soaSerial(soa.rdata) === held.machine.serial ? soa : null;
  };
  if (present() === null) held.isServed = (await context.isServed(apex)) === true;
  return present();
}

/** Why it cannot be asked, in words. */
function serverOf(
  { context, keyById }: State,
  { id, address }: Primary,
  signal: AbortSignal,
): ZoneServer | string {
  const whole = context.remoteOf(id);
  if (whole === undefined || address === null) return `the remote ${id} does not exist`;
  const remote = { ...whole, addresses: [address] };
  if (remote.key === null) return { remote, key: null, signal };
  const key = keyById(remote.key);
  // Without its key a server is not asked at all: an unsigned answer is not what was wanted.
  return key === null ? `key ${remote.key} has no secret` : { remote, key, signal };
}

/** While other primaries confirm the zone, the trouble of one is logged only when it begins. */
function logFailure({ context }: State, held: Held, number: number, result: TransferEnd): void {
  const { serial: have, expiresAt, outcome } = held.machine;
  const about = { zone: held.zone.apex, primary: held.primaries[number]!.id };
  const isOlder = result.kind === "soa" && have !== null && isBehind(result.serial, have);
  const isKnown = held.failing.includes(number);
  held.failing = held.failing.filter((one) => one !== number);
  if (result.kind === "failed" || result.kind === "no-soa") {
    held.failing = [...held.failing, number];
    if (result.kind === "no-soa" && outcome === "confirmed" && isKnown) return;
    context.log.warn({ ...about, reason: result.reason }, "transfer failed");
  } else if (isOlder && outcome !== "confirmed" && !held.machine.expired) {
    const expires = expiresAt === null ? null : new Date(expiresAt).toISOString();
    context.log.warn(
      { ...about, serial: result.serial, have, expires },
      "the primary has an older serial than this server, so nothing is fetched until the zone expires",
    );
  }
}

function isBehind(serial: number, have: number): boolean {
  return serial !== have && !serialNewer(serial, have);
}

function reportNotified({ context, notified }: State): void {
  if (notified.size > 0) context.report({ kind: "notified", zones: [...notified] });
  notified.clear();
}

/** Sends the status of the zones in `changed`, and empties it. */
function reportStatus({ context, zones, changed }: State): void {
  if (changed.size === 0) return;
  const list = [...changed].flatMap((apex) => zones.get(apex) ?? []).map(statusOf);
  const removed = [...changed].filter((apex) => !zones.has(apex));
  changed.clear();
  context.report({ kind: "secondaries", list, removed });
}

/** It has no version, and the last request to each primary has failed. */
function isStranded({ machine, failing, primaries }: Held): boolean {
  return machine.serial === null && failing.length === primaries.length;
}

function statusOf(held: Held): SecondaryStatus {
  const { zone, primaries, machine } = held;
  const { serial, expired, lastError, confirmedAt, nextAt, expiresAt } = machine;
  const setBy = setByMs();
  const shown = (at: number): number => (at === 0 ? 0 : at + setBy);
  return {
    apex: zone.apex,
    serial,
    busy: busyWith(machine),
    expired,
    lastError,
    ...(isStranded(held) && held.copy !== "due" && { isUnavailable: true }),
    nextAt: shown(nextAt),
    primary: primaries[machine.transfer?.primary ?? machine.primary]!.id,
    confirmedAt: confirmedAt === null ? null : shown(confirmedAt),
    expiresAt: expiresAt === null ? null : shown(expiresAt),
  };
}
