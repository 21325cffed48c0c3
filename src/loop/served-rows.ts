// SPDX-License-Identifier: Apache-2.0
/**
 * Brings the rows of zones into the table, and knows for each zone which file and which version of the
 * store it is served from (its basis).
 *
 * Invariants
 *   V1  A changed row is kept until a version with it was made. A compilation reads all rows by itself.
 *   V2  Rows are put into a zone only while nothing else is done to it. Those that come meanwhile share
 *       the next publication.
 *   V3  A zone that fails is compiled once for each change, not again and again.
 *   V4  Rows rest while their zone is a secondary, forwarded or not configured.
 *   V5  In a cluster, rows that belong to the file of a later revision wait for that file.
 *   V6  A zone that another server signs gets its rows there, and comes with its basis.
 */

import type { Fault } from "../base/faults.ts";
import type { CompiledZone } from "../compile/bulk.ts";
import { editRows, isQuickEdit, type RowEdit, type RowsJob } from "../compile/row-edit.ts";
import type { SettledBasis } from "../compile/steering-edit.ts";
import type { ZoneJob } from "../compile/zone.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import type { ZoneBasis } from "../dataplane/transfer-link.ts";
import type { ControlStore, StoreChanges } from "../desired/store.ts";
import { mayBeOfRows, uncompiledText } from "../desired/unserved-text.ts";
import { refusalOf } from "../reconcile/serving.ts";
import type { ControlCore, ZoneRecord } from "../reconcile/state.ts";
import { isPrimary } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import type { Lag } from "../store/progress.ts";
import type { Row } from "../store/transaction.ts";
import {
  apexOfRow,
  apexOfScope,
  FILE_KEY,
  ownerKeys,
  readZoneHead,
  SERIAL_KEY,
  ZONE_SCOPES,
  type ZoneHead,
  zoneScope,
} from "../store/zone-rows.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import type { Children } from "../table/edit-tree.ts";
import type { ReceivedZones } from "./received-zones.ts";
import { openSerialFloors, type SerialFloors } from "./serial-floors.ts";

export interface ServedRows {
  /** The store has changed. */
  changed(changes: StoreChanges): void;
  lags(): readonly Lag[];
  /** Looks again at all zones that wait for something. */
  tick(): void;
  /** What a change of the zone can be prepared against, or why there is nothing, in words. */
  basisOf(apex: string): Promise<ZoneBasis | string>;
  /** The basis of the version in force, if it is known. */
  served(apex: string): ZoneBasis | null;
  /** Zones that are served from another file than their rows belong to. */
  readonly unsettled: ReadonlySet<string>;
  /** V5: zones that were not compiled, because their rows belong to a later revision. */
  readonly early: ReadonlySet<string>;
  /** What a compilation of the zone needs for its rows. */
  jobOf(zone: Zone): Pick<ZoneJob, "store" | "updatable">;
  /** The same for many zones, each of which `isPlain`. They get a basis only if they have rows. */
  commonJob(): Pick<ZoneJob, "store">;
  isPlain(apex: string): boolean;
  /** False only if the zone is certain to have no rows, and no deleted ones. */
  mayHaveRows(apex: string): boolean;
  readonly settledBasis: SettledBasis;
  /** For the loop: these zones are about to be compiled. */
  compiling(zones: readonly Zone[]): void;
  /** For the loop, before the core gets the result. */
  compiled(result: CompiledZone): void;
  /** For the loop: the edit that was put could not be signed. */
  unsigned(apex: string, faults: readonly Fault[]): void;
  /** For the loop, V6: a version of this basis waits now. */
  take(apex: string, basis: ZoneBasis | undefined): void;
  /** A zone is served from another basis. */
  onBasis(listener: (apex: string) => void): void;
  /** For the loop: the saved table has the zone as the store has it now. */
  known(apex: string, basis: ZoneBasis): void;
  /** For the loop: these zones are about to be published or removed, which may fail. */
  published(apexes: Iterable<string>): void;
}

export interface ServedRowsOptions {
  readonly core: ControlCore;
  readonly stateFolder: string;
  readonly store: Pick<ControlStore, "reader" | "head" | "report">;
  /** In force; undefined without a cluster. */
  readonly revision: () => number | undefined;
  readonly inForce: (apex: string) => ZoneInForce | null;
  /** A job for the zone runs. */
  readonly isRunning: (apex: string) => boolean;
  /** A version of it is being signed, and does not wait in the core yet. */
  readonly isSigning?: (apex: string) => boolean;
  readonly received?: () => Pick<ReceivedZones, "has" | "lagOf" | "obstacleOf">;
  /** Its files are those that its last job has read. */
  readonly isAsRead: (apex: string) => boolean;
  readonly compile: (apex: string) => void;
  readonly editInPool: (job: RowsJob) => Promise<RowEdit | null>;
  /** Has the zone in force replaced. */
  readonly put: (apex: string, built: BuiltZone) => void;
}

interface Versions {
  /** In the table. */
  served: ZoneBasis | null;
  /** Waits for its publication. */
  coming: ZoneBasis | null;
  /** Of the later one, once an edit has needed them. */
  children: Children | null;
}

/** A zone with changes that are not served. */
interface Behind {
  /** The version of the store that has last changed it. */
  wanted: number;
  /** `rows` lacks changes up to this version. */
  missed: number;
  readonly rows: Map<string, Row>;
  /** Store version of the last build, so that a failure is not repeated. */
  attemptedVersion: number;
  reason: string | null;
  /** The pool puts its rows into the zone. */
  isInPool?: boolean;
}

interface State extends ServedRowsOptions {
  readonly versions: Map<string, Versions>;
  readonly behind: Map<string, Behind>;
  readonly unsettled: Set<string>;
  readonly early: Set<string>;
  readonly floors: SerialFloors;
  /** Zones that could not be compiled for want of the store, with its `resets` at their last retry. */
  readonly unreadable: Map<string, number>;
  /** Each returns true when it has its answer. */
  readonly questions: Map<string, Set<() => boolean>>;
  /** Zones to look at when the present event is over. */
  readonly touched: Set<string>;
  readonly listeners: ((apex: string) => void)[];
}

/** At a start, so many of the latest rows may belong to requests that still wait. */
const LATEST_ROWS = 1000;
/** A zone that has to be compiled as a whole may take seconds. Milliseconds. */
const BASIS_MS_MAX = 25_000;
/** A journal is taken over, or a revision loaded, within some ticks. Else it may take long. Milliseconds. */
const AWAITED_MS_MAX = 3000;

export function createServedRows(options: ServedRowsOptions): ServedRows {
  const s: State = {
    ...options,
    versions: new Map(),
    behind: new Map(),
    unsettled: new Set(),
    early: new Set(),
    floors: openSerialFloors(options.stateFolder),
    unreadable: new Map(),
    questions: new Map(),
    touched: new Set(),
    listeners: [],
  };
  let isFirst = true;
  return {
    changed: (changes) => (changes === null ? compareAll(s) : takeRows(s, changes)),
    lags: () => [...s.behind].map(([apex, behind]) => lagOf(s, apex, behind)),
    tick() {
      retryUnreadable(s, false);
      s.floors.save();
      touch(s, [...s.behind.keys(), ...s.questions.keys(), ...s.early]);
    },
    basisOf: (apex) => askBasis(s, apex),
    served: (apex) => s.versions.get(apex)?.served ?? null,
    unsettled: s.unsettled,
    early: s.early,
    jobOf: (zone) => jobOf(s, zone),
    commonJob: () =>
      isEmpty(s) ? {} : { store: { stateFolder: s.stateFolder, revision: s.revision() } },
    isPlain: (apex) => !isTracked(s, apex) && s.floors.get(apex) === undefined,
    mayHaveRows: (apex) => !isEmpty(s) && headOf(s, apex)?.version !== 0,
    settledBasis: (apex, owners) => settledBasis(s, apex, owners),
    compiling(zones) {
      if (isFirst) awaitLatest(s);
      else for (const zone of zones) if (isNewFromStore(s, zone)) want(s, zone.apex, 1, 1);
      isFirst = false;
    },
    compiled: (result) => takeResult(s, result),
    unsigned: (apex, faults) => dropEdit(s, apex, faults),
    take(apex, basis) {
      if (basis === undefined) return forget(s, apex);
      // A copy of the store does not change what a version of the cluster stands for.
      const coming = { ...basis, resets: Number.POSITIVE_INFINITY };
      s.versions.set(apex, { served: null, ...s.versions.get(apex), coming, children: null });
    },
    onBasis: (listener) => void s.listeners.push(listener),
    known(apex, basis) {
      s.versions.set(apex, { served: basis, coming: null, children: null });
      for (const listener of s.listeners) listener(apex);
      if (s.behind.has(apex)) touch(s, [apex]);
    },
    published(apexes) {
      s.floors.save();
      const tracked = [...apexes].filter((apex) => isTracked(s, apex));
      touch(s, tracked);
    },
  };
}

const isTracked = (s: State, apex: string): boolean =>
  s.versions.has(apex) || s.behind.has(apex) || s.questions.has(apex);

const isNewFromStore = (s: State, { apex, isFromStore }: Zone): boolean =>
  isFromStore === true && !isTracked(s, apex);

/** A store that cannot be read has -1 resets. */
function isEmpty({ store }: State): boolean {
  const { version, resets } = store.head();
  return version === 0 && resets === 0;
}

/** Null if the store cannot be read, which the next compilation reports. */
function headOf({ store }: State, apex: string): ZoneHead | null {
  try {
    return readZoneHead(store.reader, zoneScope(apex));
  } catch {
    return null;
  }
}

function jobOf(s: State, zone: Zone): ReturnType<ServedRows["jobOf"]> {
  if (!isPrimary(zone)) return {};
  const updatable = zone.transfer.allowUpdate.length > 0 || isTracked(s, zone.apex);
  if (isEmpty(s) && zone.isFromStore !== true) return { updatable };
  const revision = s.revision();
  // In a cluster the serial must not depend on what one server has seen.
  const floor = revision === undefined ? s.floors.get(zone.apex) : undefined;
  return { updatable, store: { stateFolder: s.stateFolder, floor, revision } };
}

function settledBasis(s: State, apex: string, owners: readonly Uint8Array[]): ZoneBasis | null {
  const record = s.core.zones.get(apex);
  if (record !== undefined) promote(s, record);
  const { served = null, coming = null } = s.versions.get(apex) ?? {};
  const isOpen = s.behind.has(apex) || s.unsettled.has(apex) || s.early.has(apex);
  if (isOpen || coming !== null || served === null || served.file === null) return null;
  const head = headOf(s, apex);
  if (head === null || !isCurrent(s, served, head.version)) return null;
  try {
    // Rows that rest beside a steered name are not in the table.
    const hasRows = (owner: Uint8Array): boolean =>
      s.store.reader.list(zoneScope(apex), ownerKeys(owner)).length > 0;
    return owners.some(hasRows) ? null : served;
  } catch {
    // The compilation reports it.
    return null;
  }
}

function want(s: State, apex: string, version: number, missed = 0): Behind {
  const behind = s.behind.get(apex) ?? {
    wanted: 0,
    missed,
    rows: new Map(),
    attemptedVersion: -1,
    reason: null,
  };
  s.behind.set(apex, behind);
  behind.wanted = Math.max(behind.wanted, version);
  behind.missed = Math.max(behind.missed, missed);
  touch(s, [apex]);
  return behind;
}

function takeRows(s: State, rows: readonly Row[]): void {
  for (const row of rows) {
    const apex = apexOfRow(row);
    if (apex !== null) want(s, apex, row.version).rows.set(row.key, row);
  }
}

function awaitLatest(s: State): void {
  if (isEmpty(s)) return;
  try {
    for (const row of s.store.reader.latest(LATEST_ROWS)) {
      const apex = apexOfRow(row);
      if (apex !== null) want(s, apex, row.version, row.version);
    }
  } catch {
    // The compilations report it.
  }
}

/** Any row may have changed. */
function compareAll(s: State): void {
  s.behind.clear();
  for (const [apex, version] of versionsOf(s)) {
    const { served = null, coming = null } = s.versions.get(apex) ?? {};
    if (coming !== null || !isCurrent(s, served, version))
      want(s, apex, version, Math.max(1, version));
  }
  retryUnreadable(s, true);
}

/** Also at each tick, because a failure may arrive after the store is back. */
function retryUnreadable(s: State, isAll: boolean): void {
  const { resets } = s.store.head();
  for (const [apex, tried] of [...s.unreadable]) {
    if (!s.core.zones.has(apex)) s.unreadable.delete(apex);
    else if (isAll || tried !== resets) {
      s.unreadable.set(apex, resets);
      s.compile(apex);
    }
  }
}

/** By apex: the version that has last changed each zone that has rows, or has had some. */
function versionsOf({ store, versions, core }: State): Map<string, number> {
  const found = new Map([...versions.keys()].map((apex) => [apex, 0]));
  try {
    for (const [scope, version] of store.reader.versions(ZONE_SCOPES, [FILE_KEY, SERIAL_KEY])) {
      const apex = apexOfScope(scope);
      if (apex !== null) found.set(apex, version);
    }
  } catch {
    // Their compilations report it.
    for (const apex of core.zones.keys()) found.set(apex, store.head().version);
  }
  return found;
}

/** Versions of the store count anew after a reset. */
function isCurrent({ store }: State, basis: ZoneBasis | null, wanted: number): boolean {
  if (basis === null || basis.version === 0) return wanted === 0;
  return basis.resets >= store.head().resets && basis.version >= wanted;
}

function takeResult(s: State, { apex, built, basis, faults }: CompiledZone): void {
  const record = s.core.zones.get(apex);
  if (record === undefined) return;
  promote(s, record);
  if (faults.some(({ key }) => key === "ZONE_AWAITS_REVISION")) s.early.add(apex);
  else s.early.delete(apex);
  if (!faults.some(({ key }) => key === "ZONE_STORE_UNREADABLE")) s.unreadable.delete(apex);
  else if (!s.unreadable.has(apex)) s.unreadable.set(apex, -1);
  if (built === null) takeFailure(s, record);
  else if (basis === undefined) forget(s, apex);
  else {
    const served = s.versions.get(apex)?.served ?? null;
    s.versions.set(apex, { served, coming: basis, children: null });
    if (basis.rebase !== undefined && s.revision() === undefined) s.floors.note(apex, basis);
  }
  const behind = s.behind.get(apex);
  const hasFailed = built === null && !s.early.has(apex);
  if (behind !== undefined) behind.reason = hasFailed ? uncompiledText(faults) : null;
  if (behind !== undefined || s.questions.has(apex)) touch(s, [apex]);
}

function takeFailure(s: State, { zone, inForce }: ZoneRecord): void {
  const { apex } = zone;
  if (s.versions.has(apex) || !inForce || !isPrimary(zone) || isEmpty(s)) return;
  // A start beside a file with errors. One serial stands for one content, so the saved table may do.
  const { file = null, serial = 0, version = 0 } = headOf(s, apex) ?? {};
  if (file === null || s.inForce(apex)?.header.serial !== serial) return;
  const { resets } = s.store.head();
  const served = { file: file.digest, version, resets, counter: serial, serial };
  s.versions.set(apex, { served, coming: null, children: null });
}

/** V3 */
function dropEdit(s: State, apex: string, faults: readonly Fault[]): void {
  const [versions, behind] = [s.versions.get(apex), s.behind.get(apex)];
  if (versions !== undefined) Object.assign(versions, { coming: null, children: null });
  if (behind !== undefined)
    Object.assign(behind, { attemptedVersion: behind.wanted, reason: uncompiledText(faults) });
  touch(s, [apex]);
}

function forget(s: State, apex: string): void {
  s.versions.delete(apex);
  s.unsettled.delete(apex);
  s.early.delete(apex);
}

function promote(s: State, { zone: { apex }, waiting }: ZoneRecord): void {
  const versions = s.versions.get(apex);
  if (versions === undefined || versions.coming === null || waiting !== null) return;
  if (s.isSigning?.(apex)) return;
  versions.served = versions.coming;
  versions.coming = null;
  for (const listener of s.listeners) listener(apex);
  if (versions.served.rebase !== undefined) s.unsettled.add(apex);
  else {
    s.unsettled.delete(apex);
    s.floors.drop(apex);
  }
}

/** Not at once: the core may be in the middle of an event, and other services may add or remove zones. */
function touch(s: State, apexes: readonly string[]): void {
  if (apexes.length === 0) return;
  if (s.touched.size === 0) queueMicrotask(() => advanceTouched(s));
  for (const apex of apexes) s.touched.add(apex);
}

function advanceTouched(s: State): void {
  const apexes = [...s.touched];
  s.touched.clear();
  let isNews = false;
  for (const apex of apexes) {
    isNews ||= s.behind.has(apex);
    advance(s, apex);
    for (const answer of s.questions.get(apex) ?? []) answer();
  }
  if (isNews) s.store.report();
}

const isBusy = (s: State, record: ZoneRecord): boolean =>
  record.compiling || s.isRunning(record.zone.apex);

function advance(s: State, apex: string): void {
  const record = s.core.zones.get(apex);
  if (record === undefined || !isPrimary(record.zone)) {
    // V4
    forget(s, apex);
    if (!s.core.removed.has(apex)) s.behind.delete(apex);
    return;
  }
  promote(s, record);
  if (s.early.has(apex) && !isBusy(s, record) && !isAhead(s, apex)) s.compile(apex);
  const behind = s.behind.get(apex);
  if (behind === undefined) return;
  const versions = s.versions.get(apex);
  const { served = null, coming = null } = versions ?? {};
  if (isCurrent(s, served, behind.wanted) && (served !== null || record.waiting === null)) {
    s.behind.delete(apex);
    return;
  }
  // V6
  if (s.received?.().has(apex)) {
    behind.missed = behind.wanted;
    return void behind.rows.clear();
  }
  // V2
  if (behind.isInPool) return;
  if (isBusy(s, record) || (record.waiting !== null && refusalOf(s.core, apex).length === 0))
    return;
  if (isCurrent(s, coming, behind.wanted) && record.waiting !== null) return;
  if (versions !== undefined && tryEdit(s, record, versions, behind)) return;
  compileOnce(s, apex, served, behind);
}

/** V3 */
function compileOnce(s: State, apex: string, served: ZoneBasis | null, behind: Behind): void {
  if (behind.attemptedVersion === behind.wanted || awaitsFile(s, apex, served, behind)) return;
  behind.attemptedVersion = behind.wanted;
  behind.reason = null;
  s.compile(apex);
}

function tryEdit(s: State, record: ZoneRecord, versions: Versions, behind: Behind): boolean {
  const { apex } = record.zone;
  const { served } = versions;
  const inForce = s.inForce(apex);
  if (served === null || inForce === null || behind.attemptedVersion === behind.wanted)
    return false;
  if (served.file === null || !isCurrent(s, served, behind.missed)) return false;
  // V1
  for (const [key, { version }] of behind.rows)
    if (version <= served.version) behind.rows.delete(key);
  versions.children ??= { counts: null };
  const job = { inForce, basis: served, rows: behind.rows, children: versions.children };
  let edit: RowEdit | null = null;
  try {
    if (!isQuickEdit(job)) {
      void editInPool(s, apex, behind, { ...job, rows: new Map(behind.rows) });
      return true;
    }
    edit = editRows(job);
  } catch {
    // The compilation reports the damaged row.
  }
  if (edit !== null) takeEdit(s, record, behind, edit);
  return edit !== null;
}

/** The result is dropped if anything else was done to the zone meanwhile. */
async function editInPool(s: State, apex: string, behind: Behind, job: RowsJob): Promise<void> {
  behind.isInPool = true;
  behind.reason = null;
  const edit = await s.editInPool(job).catch(() => null);
  behind.isInPool = false;
  touch(s, [apex]);
  const record = s.core.zones.get(apex);
  const { served, coming } = s.versions.get(apex) ?? {};
  if (s.behind.get(apex) !== behind || served !== job.basis || coming !== null) return;
  if (record === undefined || !isPrimary(record.zone) || isBusy(s, record)) return;
  if (edit === null) compileOnce(s, apex, served, behind);
  else takeEdit(s, record, behind, edit);
}

function takeEdit(s: State, record: ZoneRecord, behind: Behind, edit: RowEdit): void {
  const { apex } = record.zone;
  const versions = s.versions.get(apex)!;
  versions.coming = { ...edit.basis, resets: s.store.head().resets };
  versions.children = edit.children;
  behind.reason = null;
  if (edit.built === null) advance(s, apex);
  else s.put(apex, edit.built);
  // The change may have removed what the file or the steering was refused for.
  if (edit.built !== null && record.faults.some(mayBeOfRows)) s.compile(apex);
}

const isAhead = (s: State, apex: string): boolean =>
  (headOf(s, apex)?.file?.revision ?? 0) > (s.revision() ?? 0);

/** V5. Servers whose files differ within one revision would else replace each other's rows for ever. */
function awaitsFile(s: State, apex: string, served: ZoneBasis | null, behind: Behind): boolean {
  const revision = s.revision();
  if (revision === undefined || served === null || served.file === null) return false;
  const file = headOf(s, apex)?.file;
  if (file?.revision === undefined || file.digest === served.file || !s.isAsRead(apex))
    return false;
  const differs = file.revision === revision && served.rebase === undefined;
  if (differs) behind.reason ??= "its zone file differs from that of the other servers";
  return differs || file.revision > revision;
}

function lagOf(s: State, apex: string, behind: Behind): Lag {
  const served = s.versions.get(apex)?.served ?? null;
  const since = served !== null && isCurrent(s, served, 0) ? served.version + 1 : 1;
  const record = s.core.zones.get(apex);
  const refusal = refusalOf(s.core, apex)[0]?.detail ?? null;
  if (refusal === null && s.received?.().has(apex))
    return { scope: zoneScope(apex), since, ...s.received().lagOf(apex, behind.wanted) };
  // A failure before the last change is no verdict on it.
  const isFinal = record === undefined || (!isBusy(s, record) && !s.touched.has(apex));
  const reason = isFinal ? (behind.reason ?? refusal) : null;
  if (reason === null) return { scope: zoneScope(apex), since };
  const isOfDisk = record?.faults.some(({ key }) => key === "ZONE_STORE_UNREADABLE");
  return { scope: zoneScope(apex), since, reason, ...(isOfDisk && { isOfDisk }) };
}

function askBasis(s: State, apex: string): Promise<ZoneBasis | string> {
  const questions = s.questions.get(apex) ?? new Set();
  s.questions.set(apex, questions);
  return new Promise((resolve) => {
    const since = performance.now();
    const answer = (): boolean => {
      const waitedMs = performance.now() - since;
      const isLate = waitedMs > BASIS_MS_MAX;
      const found = isLate ? "the zone is still being compiled" : findBasis(s, apex, waitedMs);
      if (found === null) return false;
      questions.delete(answer);
      if (questions.size === 0) s.questions.delete(apex);
      resolve(found);
      return true;
    };
    questions.add(answer);
    answer();
  });
}

/** Null while it has to be waited for. */
function findBasis(s: State, apex: string, waitedMs: number): ZoneBasis | string | null {
  const record = s.core.zones.get(apex);
  if (record === undefined || !isPrimary(record.zone)) return "the zone is not served from here";
  if (isBusy(s, record) || (s.early.has(apex) && waitedMs <= AWAITED_MS_MAX)) return null;
  promote(s, record);
  const { served = null, coming = null } = s.versions.get(apex) ?? {};
  const isGood = record.phase === "loaded";
  const hasBasis = !isGood || (served ?? coming) !== null;
  const obstacle = s.received?.().has(apex) ? s.received().obstacleOf(apex, hasBasis) : "";
  if (obstacle !== "") return obstacle;
  // An edit that has not been noticed yet is the earlier change. Most files are read without a digest.
  if (!s.isAsRead(apex) || (isGood && served === null && coming === null)) {
    s.compile(apex);
    return null;
  }
  if (coming !== null && coming.file !== served?.file) {
    return refusalOf(s.core, apex)[0]?.detail ?? null;
  }
  // The other servers may have loaded the file that fails here.
  if (served === null || (!isGood && s.revision() !== undefined))
    return uncompiledText(record.faults);
  if (served.file === null) {
    const isLate = waitedMs > AWAITED_MS_MAX;
    return isLate ? "the journal of an earlier version is not in the store yet" : null;
  }
  const behind = s.behind.get(apex);
  const trouble = behind && (s.received?.().has(apex) ? lagOf(s, apex, behind) : behind).reason;
  const { resets } = Number.isFinite(served.resets) ? served : s.store.head();
  return {
    ...served,
    resets,
    revision: s.revision(),
    isStale: !isGood,
    trouble: trouble ?? undefined,
  };
}
