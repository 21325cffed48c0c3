// SPDX-License-Identifier: Apache-2.0
/**
 * Passes events to the core, and carries out its effects in a running server.
 *
 * Invariants
 *   I1  Events are handled one after the other. An effect that takes time returns its result as
 *       another event.
 *   I2  No effect can throw into the loop: a failure becomes a fault, a note or a log line.
 *   I3  After close() no event is handled, and a job that is interrupted by the end is not a fault.
 */

import { isHidden } from "../base/alias-id.ts";
import type { Fault } from "../base/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../base/reason.ts";
import type { CompiledZone } from "../compile/bulk.ts";
import { type Compilers, createCompilers } from "../compile/compilers.ts";
import type { MapResult } from "../compile/map.ts";
import { HELPER_SIZE_MIN } from "../compile/pool.ts";
import { serialFaults } from "../compile/serials.ts";
import { type FileStamp, QUICK_SIZE_MAX, stampOf } from "../compile/zone.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import type { NoteEffect } from "../control/effect.ts";
import {
  type Publisher,
  publish,
  reclaimAll,
  releaseHold,
  takeHold,
} from "../dataplane/publisher.ts";
import type { ReceivedText, ZoneBasis } from "../dataplane/transfer-link.ts";
import { nameFromText } from "../dns/names.ts";
import { createFailover, type Failover, type FailoverOptions } from "../failover/link.ts";
import { createCore, step } from "../reconcile/core.ts";
import type { ControlEffect, PublishEffect, SteeringChange } from "../reconcile/effect.ts";
import type { ControlEvent, PublicationDone } from "../reconcile/event.ts";
import { createServingView, type ServingView } from "../reconcile/serving.ts";
import { type ControlCore, type CoreView, isAwaited } from "../reconcile/state.ts";
import { isSameZone } from "../reconcile/zone-table.ts";
import { type PlaceOf, placeNowhere } from "../resource/place.ts";
import { isSecondary } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import type { KnownZone } from "../state/known-zones.ts";
import { peekSavedZone } from "../state/saved-zone.ts";
import { updatesFinder } from "../state/updates-file.ts";
import { EMPTY_HEAD } from "../store/database.ts";
import { openStoreReader } from "../store/reader.ts";
import { sha256 } from "../system/digest.ts";
import { buildSteering } from "../table/build-steering.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import { digestText } from "../table/digest.ts";
import type { ReadyZone } from "../table/packed-zone.ts";
import { currentEpoch, currentRoot } from "../table/publish.ts";
import type { Log } from "../telemetry/log.ts";
import type { Tracer } from "../telemetry/tracer.ts";
import type { TransitionRing } from "../telemetry/transitions.ts";
import type { ReceivedValue } from "../zone/received.ts";
import { type Adviser, createAdviser } from "./advice.ts";
import { createFilesRead, type FilesRead } from "./files-read.ts";
import { logFaults, logOverridden } from "./log-faults.ts";
import { createReceivedZones, type ReceivedStage, type ReceivedZones } from "./received-zones.ts";
import { createServedRows, type ServedRows, type ServedRowsOptions } from "./served-rows.ts";
import { createSigning, type Signing, type SigningStage, type Version } from "./signing.ts";
import { signedTable, sourceInTable, versionBefore, zonesBeyond } from "./table-zones.ts";

export interface Loop {
  readonly core: CoreView;
  readonly publisher: Publisher;
  /** Hands one event to the core and carries out what it asks for. */
  feed(event: ControlEvent): void;
  /** The rows of the store that zones are served with. */
  readonly rows: ServedRows;
  readonly signing: Signing;
  readonly received: ReceivedZones;
  /** What is wrong with a text that is to become the file of a zone; no fault is an error if nothing. */
  check(zone: Zone, text: ReceivedText, value?: ReceivedValue): Promise<readonly Fault[]>;
  readonly expectLarge: Compilers["expectLarge"];
  /** Null if the zone is not in the table, or another version waits. */
  inForce(apex: string): ZoneInForce | null;
  /** Has the zone in force replaced by an edit of it. */
  put(apex: string, built: BuiltZone): void;
  /** The text of a secondary that could not be saved; null if its file is up to date. */
  setUnsaved(apex: string, text: Uint8Array | null): void;
  readonly failover: Omit<Failover, "steer">;
  /** Files that were read for each zone and map, for the watcher. */
  readonly filesRead: { readonly zones: FilesRead; readonly maps: FilesRead };
  readonly serving: ServingView;
  /** For one listener: a version with these policies waits, or the table has changed for the zone. */
  watchZones(listener: Required<LoopState>["onZone"], admit: LoopState["admit"]): void;
  /** Figures of the last publication. */
  readonly last: LastPublication;
  /** Ends the compilers; results that are still on their way are dropped at once. */
  close(): Promise<void>;
}

export interface LastPublication {
  publications: number;
  placedOctets: number;
  refused: number;
  wordsWritten: number;
  /** Results of zones and maps, good or bad. */
  compilations: number;
}

export type UnchangedZone = Pick<KnownZone, "files" | "owners" | "faults"> & {
  readonly zone: Zone;
  readonly basis: ZoneBasis | undefined;
};

export interface UnchangedZones {
  /**
   * Splits off the zones that the saved table has unchanged. Only the first call finds any. If they are
   * many, they come in later turns. `onOthers` is called once, at the end.
   */
  take(
    zones: readonly Zone[],
    onKnown: (known: readonly UnchangedZone[]) => void,
    onOthers: (others: readonly Zone[]) => void,
  ): void;
}

export interface LoopOptions {
  readonly publisher: Publisher;
  readonly compilerEntry: URL;
  /** For a simulation that decides when jobs end. */
  readonly createCompilers?: typeof createCompilers;
  /** Where the store and the journals of earlier versions are; without it there are none. */
  readonly stateFolder?: string;
  readonly store?: ServedRowsOptions["store"];
  /** In a cluster: the revision in force. */
  readonly revision?: () => number | undefined;
  /** Where things stand in the configuration in force; without it faults of steering have no place. */
  readonly places?: () => PlaceOf;
  readonly log: Log;
  readonly transitions: TransitionRing;
  /** Null if tracing is off. */
  readonly tracer?: Tracer | null;
  readonly now: () => number;
  /** What the first configuration need not compile; without it everything is compiled. */
  readonly known?: UnchangedZones;
  /** Something of what a restart would serve is different. */
  readonly onTableChanged: () => void;
  /** A job has read these files; `before`: what the last job of the same zone or map has read. */
  readonly onFiles: (files: readonly FileStamp[], before: readonly FileStamp[]) => void;
  /** Without it the server is in no cluster, and nobody listens to the prober or to its needs. */
  readonly health?: Pick<FailoverOptions, "node" | "post" | "onProbes">;
}

/** What lies between two events, beside the state of the core. */
interface LoopState {
  readonly options: LoopOptions;
  readonly core: ControlCore;
  readonly compilers: Compilers;
  readonly rows: ServedRows;
  readonly signing: SigningStage;
  readonly received: ReceivedStage;
  readonly adviser: Adviser;
  readonly filesRead: { readonly zones: FilesRead; readonly maps: FilesRead };
  readonly last: LastPublication;
  onZone?: (apex: string, policies: readonly string[]) => void;
  /** Why a compiled version must not be served; null if it may. */
  admit?: (apex: string, policies: readonly string[]) => Fault | null;
  readonly failover: Failover;
  closed: boolean;
  /** Apexes and ids that are to be read again soon. */
  retries: { readonly zones: Set<string>; readonly maps: Set<string> };
  /** By apex: texts of secondaries that are compiled in the place of their files. */
  readonly unsaved: Map<string, Uint8Array>;
}

export function createLoop(options: LoopOptions): Loop {
  const { publisher, log } = options;
  const core = createCore();
  const filesRead = { zones: createFilesRead(), maps: createFilesRead() };
  const last = { publications: 0, placedOctets: 0, refused: 0, wordsWritten: 0, compilations: 0 };
  const adviser = createAdviser(
    (faults) => logFaults(log, "steering", faults),
    options.places ?? (() => placeNowhere("")),
  );
  const rows = openRows(options, core, () => state);
  const signing = openSigning(options, core, () => state);
  const received = createReceivedZones(options, { core, rows, signing, filesRead, last }, (event) =>
    feed(state, event),
  );
  const compilers = (options.createCompilers ?? createCompilers)(options.compilerEntry, {
    rows,
    zoneInForce: (apex) => zoneInForce(state, apex),
    tableOctets: publisher.memory.shared.table.byteLength,
    updates: () => updatesFinder(options.stateFolder),
    // Without a table this thread has nothing else to do.
    ownSizeMax: () => (hasTable(options) ? QUICK_SIZE_MAX : HELPER_SIZE_MIN - 1),
    onZone: (result) => signCompiled(state, result),
    onMap: (result) => mapCompiled(state, result),
    onSigning: (zone, percent) => log.info({ zone, percent }, "signing a zone"),
  });
  const state: LoopState = {
    options,
    core,
    compilers,
    rows,
    signing,
    received,
    adviser,
    filesRead,
    last,
    failover: openFailover(options, core, last),
    closed: false,
    retries: { zones: new Set(), maps: new Set() },
    unsaved: new Map(),
  };
  return {
    core,
    publisher,
    filesRead,
    last,
    feed: (event) => feed(state, event),
    serving: createServingView(core, {
      isRunning: (apex) => compilers.isRunning(apex) || signing.isBusy(apex),
      awaitsKeys: signing.keys.areAwaited,
    }),
    signing,
    received,
    expectLarge: compilers.expectLarge,
    rows,
    check: async (zone, text, value) => (await compilers.check(zone, text, value)).faults,
    watchZones: (onZone, admit) => void Object.assign(state, { onZone, admit }),
    inForce: (apex) => zoneInForce(state, apex),
    put: (apex, built) => putEdited(state, apex, built),
    setUnsaved: (apex, text) =>
      void (text ? state.unsaved.set(apex, text) : state.unsaved.delete(apex)),
    failover: state.failover,
    close() {
      state.failover.close();
      state.closed = true;
      adviser.close();
      signing.close();
      return compilers.close();
    },
  };
}

const ALONE: Required<LoopOptions>["health"] = { node: { name: "" }, post() {}, onProbes() {} };

function openFailover(options: LoopOptions, core: ControlCore, last: LastPublication): Failover {
  return createFailover({
    ...(options.health ?? ALONE),
    core,
    writer: options.publisher,
    now: options.now,
    onNotes: (notes) => notes.forEach((one) => void record(options, one)),
    onWritten(words) {
      last.wordsWritten += words;
      // The saved plans are what a restart answers from until its own probes have spoken.
      options.onTableChanged();
    },
  });
}

const NO_STORE: ServedRowsOptions["store"] = {
  reader: openStoreReader("/dev/null"),
  head: () => EMPTY_HEAD,
  report() {},
};

function openRows(options: LoopOptions, core: ControlCore, state: () => LoopState): ServedRows {
  const { publisher, stateFolder = "", store = NO_STORE, revision = () => undefined } = options;
  return createServedRows({
    core,
    stateFolder,
    store,
    revision,
    inForce: (apex) => zoneInForce(state(), apex),
    isRunning: (apex) => state().compilers.isRunning(apex) || state().signing.holds(apex),
    isSigning: (apex) => state().signing.holds(apex),
    received: () => state().received,
    isAsRead: (apex) => isAsRead(state(), apex),
    compile: (apex) => compileAgain(state(), apex),
    editInPool: (job) => withHold(publisher, () => state().compilers.editRows(job)),
    put: (apex, built) => putEdited(state(), apex, built),
  });
}

function openSigning(
  options: LoopOptions,
  core: ControlCore,
  state: () => LoopState,
): SigningStage {
  const { publisher, now, log } = options;
  return createSigning({
    core,
    table: signedTable(() => publisher.image),
    signInPool: (job) => withHold(publisher, () => state().compilers.sign(job)),
    report: (apex, built, fault) =>
      feed(state(), { kind: "zone-signed", now: now(), apex, built, fault }),
    compile: (apex) => compileAgain(state(), apex),
    isReceived: (apex) => state().received.has(apex),
    onFault: (apex, fault) => logFaults(log, `zone ${apex}`, [fault]),
  });
}

function compileAgain(s: LoopState, apex: string): void {
  feed(s, { kind: "files-changed", now: s.options.now(), zones: [apex], maps: [] });
}

/** For a job in the pool that reads the table: its memory is not reused meanwhile. */
function withHold<T>(publisher: Publisher, job: () => Promise<T>): Promise<T> {
  const hold = takeHold(publisher);
  return job().finally(() => releaseHold(publisher, hold));
}

function putEdited(s: LoopState, apex: string, edited: BuiltZone): void {
  s.compilers.forgetText(apex);
  s.last.compilations += 1;
  const deliver: Version["deliver"] = (built, faults) => {
    const updated = built !== null;
    if (!updated) s.rows.unsigned(apex, faults);
    feed(s, { kind: "zone-compiled", now: s.options.now(), apex, built, faults, updated });
  };
  s.signing.take(apex, { built: edited, deliver });
}

function signCompiled(s: LoopState, result: CompiledZone): void {
  const refusal = result.built && s.admit?.(result.apex, result.built.policies);
  const deliver: Version["deliver"] = (built, more) => {
    const faults = [...(refusal ? [refusal] : more), ...result.faults];
    if (built === null && result.built !== null) s.compilers.forgetText(result.apex);
    zoneCompiled(s, { ...result, built: built && result.built, faults }, built);
  };
  s.signing.take(result.apex, { built: refusal ? null : result.built, deliver });
}

/** Whether the files of a zone are those that its last job has read. */
function isAsRead({ filesRead }: LoopState, apex: string): boolean {
  const files = filesRead.zones.get(apex) ?? [];
  return files.every(({ file, stamp }) => stampOf(file) === stamp);
}

function feed(s: LoopState, event: ControlEvent): void {
  if (s.closed) return;
  if ("built" in event && "apex" in event) s.onZone?.(event.apex, event.built?.policies ?? []);
  for (const effect of step(s.core, event, s.failover.steer)) {
    carryOut(s, effect);
    if (event.kind === "configured" && effect.kind === "compile-zones")
      holdExpired(s, effect.zones);
  }
  if (event.kind === "configured") s.signing.configured();
  if (event.kind !== "tick" && event.kind !== "publication-tick") return;
  reclaimAll(s.options.publisher);
  s.signing.tick();
}

/** Expired data on disk does not come back for the moment until the transfer thread reports it. */
function holdExpired(s: LoopState, zones: readonly Zone[]): void {
  for (const { apex, file } of zones.filter(isSecondary)) {
    const kept = s.core.zones.get(apex)?.inForce === false ? peekSavedZone(file) : null;
    if (kept === null || kept.expiresAt > Date.now()) continue;
    feed(s, { kind: "zone-expired", now: s.options.now(), apex, expired: true });
  }
}

/** `built`: that of the result, signed if it is to be. */
function zoneCompiled(s: LoopState, result: CompiledZone, built: ReadyZone | null): void {
  if (s.closed) return;
  const { core, options } = s;
  const { apex, files } = result;
  s.last.compilations += 1;
  const readBefore = s.filesRead.zones.get(apex);
  const before =
    readBefore === undefined ? null : versionBefore(options.publisher.image, core, apex);
  const faults = [...result.faults, ...serialFaults(before, readBefore, result)];
  s.filesRead.zones.set(apex, files);
  options.onFiles(files, readBefore ?? []);
  if (faults.length > 0 && !isAwaited(core, result)) logFaults(options.log, `zone ${apex}`, faults);
  options.tracer?.compiled(`zone ${apex}`, built === null ? (faults[0]?.detail ?? "refused") : "");
  // The same file is compiled again until the store has followed it.
  if (result.basis?.file !== s.rows.served(apex)?.file) logOverridden(options.log, result);
  s.rows.compiled(result);
  feed(s, { kind: "zone-compiled", now: options.now(), apex, built, faults });
  if (built === null) retryTransient(s, faults, "zones", apex);
}

/** The watcher does not report a file again that met, say, a lack of descriptors. */
function retryTransient(
  s: LoopState,
  faults: readonly Fault[],
  kind: "zones" | "maps",
  id: string,
): void {
  if (!faults.some(({ detail }) => isTransient(detail))) return;
  if (s.retries.zones.size + s.retries.maps.size === 0) {
    setTimeout(() => {
      const [zones, maps] = [[...s.retries.zones], [...s.retries.maps]];
      s.retries = { zones: new Set(), maps: new Set() };
      feed(s, { kind: "files-changed", now: s.options.now(), zones, maps });
    }, TRANSIENT_RETRY_MS).unref();
  }
  s.retries[kind].add(id);
}

function mapCompiled(
  s: LoopState,
  { id, built, regions, latencies, faults, files }: MapResult,
): void {
  if (s.closed) return;
  const { options, filesRead } = s;
  s.last.compilations += 1;
  const readBefore = filesRead.maps.get(id) ?? [];
  filesRead.maps.set(id, files);
  options.onFiles(files, readBefore);
  logFaults(options.log, `map ${id}`, faults);
  options.tracer?.compiled(`map ${id}`, built === null ? (faults[0]?.detail ?? "refused") : "");
  feed(s, { kind: "map-compiled", now: options.now(), id, built, regions, latencies, faults });
  retryTransient(s, faults, "maps", id);
}

function carryOut(s: LoopState, effect: ControlEffect): void {
  const { options, compilers } = s;
  const { now } = options;
  const endTurn = (): void => feed(s, { kind: "turn-ended", now: now() });
  switch (effect.kind) {
    case "compile-zones":
      compileZones(s, effect.zones);
      break;
    case "compile-map":
      options.tracer?.compiling(`map ${effect.map.id}`);
      compilers.map({ map: effect.map, pops: effect.pops });
      break;
    case "publish":
      publishAndReport(s, effect);
      break;
    case "call-again":
      // The end of the turn, and not a timer of zero: a single edit must not wait a millisecond.
      if (effect.afterMs > 0) setTimeout(endTurn, effect.afterMs);
      else setImmediate(endTurn);
      break;
    case "note":
      record(options, effect);
      break;
  }
}

function publishAndReport(s: LoopState, effect: PublishEffect): void {
  const put = s.core.publishing?.put.map(({ zone }) => zone.apex) ?? [];
  const apexes = [...effect.remove, ...put];
  s.rows.published(apexes);
  s.received.forget(effect.remove);
  const report = publishTraced(s, effect);
  feed(s, { kind: "publication-done", now: s.options.now(), ...report });
  if (report.faults.length > 0) return;
  for (const apex of [...apexes, ...effect.hold]) s.onZone?.(apex, []);
  s.signing.published(
    effect.steering === null ? apexes : [...apexes, ...s.core.signedVersions.keys()],
  );
}

function compileZones(s: LoopState, wanted: readonly Zone[]): void {
  const { known, log } = s.options;
  s.rows.compiling(wanted);
  const zones = s.received.take(wanted);
  let count = 0;
  /** The configuration may change between the turns of a search. */
  let isLater = false;
  const isDue = (zone: Zone): boolean => !isLater || (!s.closed && isStillWanted(s, zone));
  const onKnown = (found: readonly UnchangedZone[]): void => {
    count += found.length;
    takeKnown(
      s,
      found.filter(({ zone }) => isDue(zone)),
    );
  };
  const onOthers = (others: readonly Zone[]): void => {
    const text = "zone files are as they were when the saved table was built";
    if (count > 0) log.info({ zones: count }, text);
    startJobs(s, others.filter(isDue));
  };
  if (known === undefined) startJobs(s, zones);
  else known.take(zones, onKnown, onOthers);
  isLater = true;
}

/** Also while a job runs for it: that may be the check of a received text, which gives no result. */
function isStillWanted({ core }: LoopState, zone: Zone): boolean {
  const record = core.zones.compiling.get(zone.apex);
  return record !== undefined && isSameZone(record.zone, zone);
}

function takeKnown(s: LoopState, known: readonly UnchangedZone[]): void {
  if (known.length === 0) return;
  const zones = known.map(({ zone: { apex }, files, basis, owners, faults }) => {
    if (basis !== undefined) s.rows.known(apex, basis);
    s.filesRead.zones.set(apex, files);
    s.options.onFiles(files, []);
    return { apex, owners, faults };
  });
  feed(s, { kind: "zones-known", now: s.options.now(), zones });
}

function startJobs(s: LoopState, zones: readonly Zone[]): void {
  if (zones.length === 0) return;
  const { tracer } = s.options;
  if (tracer) for (const { apex } of zones) tracer.compiling(`zone ${apex}`);
  const wanted = zones.map((zone) => {
    const unsaved = isSecondary(zone) ? s.unsaved.get(zone.apex) : undefined;
    return unsaved === undefined ? zone : { ...zone, unsaved };
  });
  s.compilers.zones(wanted);
}

/** What is said of a publication that was carried out or refused. */
type PublicationReport = Pick<PublicationDone, "faults" | "unchanged">;

function publishTraced(s: LoopState, effect: PublishEffect): PublicationReport {
  const { tracer = null } = s.options;
  const work = (): PublicationReport => publishTable(s, effect);
  return tracer === null ? work() : tracer.publish(work, ({ faults }) => faults[0]?.detail ?? "");
}

function publishTable(s: LoopState, effect: PublishEffect): PublicationReport {
  const { publisher, log, onTableChanged } = s.options;
  const { steering, revision, put } = effect;
  const refused = (faults: readonly Fault[]): PublicationReport => {
    s.last.refused += 1;
    logFaults(log, "publication refused", faults);
    return { faults };
  };
  const remove = forgetZones(s, effect);
  const built = steering === null ? null : builtSteering(steering);
  if (built !== null && !("steering" in built)) return refused(built);
  const turned: NoteEffect[] = [];
  const epochBefore = currentEpoch(publisher.memory.control);
  const done = publish(publisher, {
    revision,
    put,
    hold: effect.hold.flatMap((apex) => nameFromText(apex) ?? []),
    remove,
    ...built,
    fill(layout) {
      turned.push(...s.failover.steer({ kind: "commit", now: s.options.now() }, layout));
    },
  });
  for (const notes of turned) record(s.options, notes);
  if (!("epoch" in done)) return refused(done);
  if (done.epoch === epochBefore) {
    // Rows that were kept may have other plans.
    if (steering !== null) onTableChanged();
    return { faults: [], unchanged: true };
  }
  const { epoch, placedOctets: octets } = done;
  s.last.publications += 1;
  s.last.placedOctets = octets;
  const digest = digestText(done.digest);
  const { zoneCount: zones } = publisher.image;
  log.info({ epoch, revision, digest, zones, changed: put.length, octets }, "table published");
  onTableChanged();
  if (steering !== null) s.adviser.published(s.core);
  return { faults: [] };
}

/** The segment of all policies, with its maps and plans; or why there is none. */
function builtSteering({ state, maps, groups, policies }: SteeringChange) {
  const { value: steering, faults } = buildSteering(state, maps, sha256);
  return steering === null ? faults : { maps, steering, plans: { groups, policies } };
}

const hasTable = ({ publisher }: LoopOptions) => currentRoot(publisher.memory.control) !== 0;

/** J2 of compilers.ts. Of a signed zone it is the source. */
function zoneInForce(s: LoopState, apex: string): ZoneInForce | null {
  if (s.received.has(apex)) return null;
  return s.signing.holds(apex) ? null : sourceInTable(s.options.publisher.image, s.core, apex);
}

/** Drops what was kept about zones that leave the table; gives their apexes. */
function forgetZones(
  { compilers, core, filesRead, options }: LoopState,
  { keep, remove }: PublishEffect,
): readonly Uint8Array[] {
  const unread = filesRead.zones.forget(remove);
  if (unread.length > 0) options.onFiles([], unread);
  if (keep === null) {
    const removed = new Set(remove);
    if (removed.size > 0) compilers.retain((apex) => !removed.has(apex));
    return remove.flatMap((apex) => nameFromText(apex) ?? []);
  }
  // All zones but the absent ones are in the table. If it has no more, a million need not be compared.
  const { zones } = core;
  if (options.publisher.image.zoneCount === zones.size - zones.absent.size) {
    compilers.retain((apex) => zones.has(apex));
    return [];
  }
  const kept = new Set(keep);
  compilers.retain((apex) => kept.has(apex));
  return zonesBeyond(options.publisher.image, kept);
}

function record({ transitions, now }: LoopOptions, { notes, at }: NoteEffect): void {
  const atMs = Date.now() - (at === undefined ? 0 : Math.round(now() - at));
  for (const { subject: about, name: subject, from, to, reason } of notes) {
    const kind = about === "configuration" || about === "table" ? "server" : about;
    if (!isHidden(subject)) transitions.record({ atMs, kind, subject, from, to, reason });
  }
}
