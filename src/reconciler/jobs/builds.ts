// SPDX-License-Identifier: Apache-2.0
/**
 * The jobs that read the files of a zone: builds, edits from a changed text, and checks of texts
 * received by transfer. Builds are gathered during a turn of the queue, and go to the compilers
 * together. A good result becomes a draft, which signing.ts signs if needed. The core gets every
 * result as the event `zone-compiled`. `Work` is the outstanding work of one zone (queue.ts). A
 * "shard" is one of the pieces in which the table keeps a zone's names.
 *
 * Invariants
 *   known-shards    A job leaves out the shards of the served version only if no other version waits. They are then
 *                   sure to be in the table when its result is placed.
 *   repair-passes   A change ends a build that has taken long, so a file that cannot be compiled does not hold back
 *                   its own repair. Each restart doubles the time allowed (3, 6, 12 s, ...), so a large zone
 *                   that changes often is built in the end.
 */

import type { Fault } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import { TICK_MS } from "../../runtime/failover/runner.ts";
import { PackedZone, type ReadyZone, unpackZone } from "../../serving/table/packed-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { type FileBounds, isOutside } from "../../state/config/file-bounds.ts";
import { createUpdatesFinder } from "../../state/files/updates-file.ts";
import {
  hasOwnFile,
  isPrimary,
  isSecondary,
  verifiesZonemd,
} from "../../steering/resource/roles.ts";
import { type Zone } from "../../steering/resource/types.ts";
import type { CompiledZone } from "../compile/batches.ts";
import { type Build, getZoneTextOrFile, type ZoneToCompile } from "../compile/batches.ts";
import { createCheckedZones } from "../compile/checked.ts";
import type { BuildOptions } from "../compile/compilers.ts";
import { HELPER_SIZE_MIN } from "../compile/pool.ts";
import { compileReceived, compileUnreceived } from "../compile/secondary-zone.ts";
import { sameFiles, warnOfUnraisedSerial } from "../compile/serials.ts";
import { QUICK_SIZE_MAX, type ZoneJob } from "../compile/zone.ts";
import { isSourceOf } from "../core/next-signing.ts";
import { findZoneLack } from "../core/serving.ts";
import { isAwaitingFirstTransfer } from "../core/state.ts";
import { isSameZone } from "../core/zone-table.ts";
import { type Blocked, NEVER } from "../core/zone-work.ts";
import { uncompiledText } from "../desired/unserved-text.ts";
import type { Edits } from "./edits.ts";
import { logFaults, logOverridden } from "./log-faults.ts";
import { sourceInForce } from "./parts.ts";
import { putDraft, type Work } from "./queue.ts";
import { findPreviousVersion } from "./table-zones.ts";
import {
  adoptSavedBasis,
  commonStoreJob,
  hasCommonJob,
  makeStoreJob,
  type RowParts,
} from "./wanted-rows.ts";

export interface Builds {
  /** Enough is kept of the zone to try an edit instead of a build. */
  canEdit(apex: string): boolean;
  /** Tries the edit at once. If it is refused, the zone stays outdated, and is built next. */
  edit(work: Work): void;
  /** Begins a full build. Returns false if too many builds run, so that the zone has to wait. */
  build(work: Work): boolean;
  /** Checks the next text that was received by transfer for the zone. */
  check(work: Work): void;
  /**
   * Hands the builds and checks since the last call to the compilers. `backlog` is the size of the
   * queue's backlog if they came from it, and otherwise 0.
   */
  flush(isUrgent: boolean, backlog: number): void;
  /** Ends the running build of the zone once it has taken too long (repair-passes). */
  interrupt(work: Work): void;
  /** By apex: texts of secondaries that could not be saved, and are read in the place of their files. */
  readonly unsaved: Map<string, Uint8Array>;
  /**
   * Reserves room for the ALIAS records among these policy ids. Returns the fault if the version
   * exceeds their limits and must not be served, and otherwise null. The loop sets this function.
   */
  admit: (apex: string, policies: readonly string[]) => Fault | null;
  close(): void;
}

/** How long a first build may run before a change ends it. Milliseconds. */
const INTERRUPT_AFTER_MS = 3000;
/**
 * The wait before a build that lacked memory is tried again. Until then the budget refuses a
 * repetition at once.
 */
export const MEMORY_RETRY_MS = 60_000;
/**
 * At most this many results in a row count as "superseded": made with settings that have changed
 * since. A zone whose settings change all the time must not hold back new steering for ever.
 */
const SUPERSEDED_MAX = 3;

export function createBuilds(parts: RowParts, edits: Edits): Builds {
  // Keeps the results of checks, so that a received text is not compiled a second time.
  const checkResults = createCheckedZones();
  const gatheredBuilds: Build[] = [];
  const findWantedZone = ({ apex }: Work): ZoneToCompile => {
    const { zone } = parts.core.zones.get(apex)!;
    const unsaved = isSecondary(zone) ? builds.unsaved.get(apex) : undefined;
    return unsaved === undefined ? zone : { ...zone, unsaved };
  };
  const acceptResult = (work: Work, zone: ZoneToCompile, result: CompiledZone): void => {
    edits.keep(result, zone);
    const refusal = result.built && builds.admit(work.apex, result.built.policies);
    takeResult(parts, work, zone, result, refusal);
  };

  const builds: Builds = {
    unsaved: new Map(),
    admit: () => null,
    canEdit: (apex) => checkResults.has(apex) || edits.has(apex),
    edit(work) {
      const zone = findWantedZone(work);
      // A received text that was just checked needs no edit, because the result of its check is
      // kept.
      const checkedResult = zone.unsaved
        ? null
        : checkResults.take(zone, () => sourceInForce(parts, work.apex));
      const result = checkedResult ?? edits.ofFiles(zone);
      // Without a result the zone stays outdated, and its next job is a build.
      work.isEditRefused = work.isOutdated = result === null;
      if (result !== null) acceptResult(work, zone, result);
    },
    build(work) {
      if (!parts.queue.begin(work, "build")) return false;
      work.isEditRefused = work.isOutdated = false;
      // This build is the retry of a blocked zone, so no further one is due.
      if (work.blocked !== null) work.blocked.retryAt = NEVER;
      const zone = findWantedZone(work);
      // A null result means that a later change has interrupted the build. `queue.end` is false if
      // the job was cancelled.
      const done: Build["done"] = (result) => {
        work.restarts = result === null ? work.restarts + 1 : 0;
        if (parts.queue.end(work) && result !== null) acceptResult(work, zone, result);
      };

      const result = compileWithoutJob(parts, zone);
      if (result === null) gatheredBuilds.push({ zone, done });
      else done(result);
      return true;
    },
    check(work) {
      const zone = work.checks[0]!;
      work.checks = work.checks.slice(1);
      parts.queue.begin(work, "check");
      // A job in the compilers passes its own `job`. The default is for the edit below, which has
      // none.
      const done: Build["done"] = (result, job = makeZoneJob(parts, zone, null)) => {
        // A check is never interrupted.
        if (parts.queue.end(work)) checkResults.keep(job, result!);
        zone.check!.done(result!);
      };

      const result = edits.has(work.apex) ? edits.ofFiles(zone) : null;
      if (result === null) gatheredBuilds.push({ zone, done });
      else done(result);
    },
    flush(isUrgent, backlog) {
      if (gatheredBuilds.length > 0)
        parts.compilers.build(gatheredBuilds.splice(0), makeBuildOptions(parts, isUrgent, backlog));
    },
    interrupt: ({ apex, restarts }) =>
      parts.compilers.interrupt(apex, INTERRUPT_AFTER_MS * 2 ** restarts),
    close: checkResults.close,
  };
  return builds;
}

/**
 * Compiles a secondary at once, in this thread, if its file is small (`compileReceived`) or missing
 * (`compileUnreceived`). Returns null for any other zone.
 */
function compileWithoutJob(
  { core, publisher }: RowParts,
  zone: ZoneToCompile,
): CompiledZone | null {
  const tableOctets = publisher.memory.shared.table.byteLength;

  // At a start all results wait for the first table, so they go through packs, which the budget of memory limits.
  return (core.hasStarted ? compileReceived(zone, tableOctets) : null) ?? compileUnreceived(zone);
}

function makeBuildOptions(parts: RowParts, isUrgent: boolean, backlog: number): BuildOptions {
  const findUpdates = createUpdatesFinder(parts.stateFolder);
  const { shared, control } = parts.publisher.memory;
  return {
    isUrgent,
    backlog,
    // The largest zone that this thread builds itself. Before the first table (root 0) it has
    // nothing else to do, so the limit is higher.
    ownSizeMax: currentRoot(control) === 0 ? HELPER_SIZE_MIN - 1 : QUICK_SIZE_MAX,
    jobOf: (zone) => makeZoneJob(parts, zone, findUpdates(zone)),
    common: { ...commonStoreJob(parts), tableOctets: shared.table.byteLength },
    // Whether the zone can be built in a pack, with the settings in `common`. It cannot if it needs
    // its own store settings, has a ZONEMD to verify, or has a journal of an earlier release. A
    // pack does not check file bounds either, and leaves zones with includes to their own jobs.
    isCommon: (zone) =>
      hasCommonJob(parts, zone) &&
      !verifiesZonemd(zone) &&
      findUpdates(zone) === null &&
      !isOutside(findBounds(parts, zone), zone.file),
  };
}

/**
 * Returns the "bounds": the limits on which files a zone may read. Only zone files of the operator
 * have them. The server itself writes all others, into its state folder.
 */
function findBounds(parts: RowParts, zone: Zone): FileBounds | undefined {
  return hasOwnFile(zone) ? parts.bounds?.() : undefined;
}

/** `updates` is the path of the zone's journal from an earlier release, or null if it has none. */
function makeZoneJob(parts: RowParts, zone: ZoneToCompile, updates: string | null): ZoneJob {
  const { apex, file, steered, aliases, strict = false } = zone;
  const text = getZoneTextOrFile(zone);
  return {
    apex,
    file,
    steered,
    aliases,
    bounds: findBounds(parts, zone),
    isSecondary: !isPrimary(zone),
    strict,
    verifiesZonemd: verifiesZonemd(zone),
    updates,
    ...makeStoreJob(parts, zone),
    ...(zone.isFromStore ? { isFromStore: true } : {}),
    ...(typeof text === "string" ? { text } : { octets: text }),
    received: zone.check?.value,
    tableOctets: parts.publisher.memory.shared.table.byteLength,
    // The shards with these digests are left out of the result (known-shards).
    known: sourceInForce(parts, apex)?.header.shardDigests ?? null,
  };
}

/**
 * Makes a good result a draft, and reports a bad one to the core. `refusal` is the reason why the
 * version must not be served although it has compiled.
 */
function takeResult(
  parts: RowParts,
  work: Work,
  zone: ZoneToCompile,
  result: CompiledZone,
  refusal: Fault | null,
): void {
  const { apex, built } = result;
  work.blocked = built === null ? findBlockage(parts, work, result) : null;

  // Called after signing with the version to publish, or with null after a failure. `lateFaults`
  // are those that were found after the compilation.
  const deliver = (signed: ReadyZone | null, lateFaults: readonly Fault[]): void => {
    const faults = noteResult(parts, work, result, signed, lateFaults);

    // If the settings of the zone have changed during the job, the result is superseded, and the
    // core waits for the next one. That happens at most SUPERSEDED_MAX times in a row.
    const latestSettings = work.isOutdated ? parts.core.zones.get(apex)?.zone : undefined;
    const isSuperseded =
      !!latestSettings && !isSameZone(latestSettings, zone) && work.superseded < SUPERSEDED_MAX;
    work.superseded = isSuperseded ? work.superseded + 1 : 0;

    const outcome = {
      apex,
      built: signed,
      faults,
      isSuperseded,
      isAsSaved: isAsSaved(parts, result),
    };
    parts.feed({ kind: "zone-compiled", now: parts.now(), ...outcome });
  };

  if (built === null || refusal !== null)
    return void deliver(null, refusal === null ? [] : [refusal]);
  if (isPrimary(zone)) reportEdit(parts, result, built);
  putDraft(work, { built, deliver });
}

/**
 * Whether, at a start, the result equals the zone in the saved table. A start compiles all zones
 * that known-zones.ts cannot prove unchanged. A changed zone is published together with new
 * steering, but one that turns out unchanged need not wait for that.
 */
function isAsSaved({ core, table }: RowParts, { apex, built }: CompiledZone): boolean {
  // `awaited` has the zones whose compilation new steering waits for.
  if (core.hasStarted || built === null || !core.zones.awaited.has(apex)) return false;
  const saved = table.zoneOf(apex);
  return saved !== null && isSourceOf(saved, unpackZone(built));
}

/** Passes the served and the new version of an edited file to the review, which warns of harmful changes. */
function reportEdit(
  parts: RowParts,
  { apex, files, faults: after }: CompiledZone,
  built: ReadyZone,
): void {
  const readBefore = parts.filesRead.zones.get(apex);
  const record = parts.core.zones.get(apex);
  // The review is for edits, so a build of the same files as last time is skipped.
  if (record === undefined || (readBefore !== undefined && sameFiles(readBefore, files))) return;

  const isFirstBuild = readBefore === undefined;
  if (isFirstBuild) {
    // The first build of this run is reviewed only if the saved table has the zone, and the zone
    // has a file. A start builds many zones in packs, and reviewing those with an unchanged serial
    // would take too long.
    const hasSameSerial = built instanceof PackedZone && built.serial === record.serial;
    if (!record.inForce || record.zone.isFromStore || hasSameSerial) return;
  }

  const served = parts.table.zoneOf(apex);
  // A zone without a SOA is a placeholder, with nothing to compare.
  if (served === null || served.header.negativeSoa.length === 0) return;
  // The earlier faults are unknown at a start, so none counts as new.
  const faults = { before: isFirstBuild ? after : record.faults, after };
  parts.onEdited?.({ before: { ...served, header: sourceOf(served.header) }, built, faults });
}

/**
 * For a failed build: what blocks the zone, and when to retry. A lack of memory or another passing
 * failure ("system") is retried after a pause. A zone whose rows belong to a revision that has not
 * arrived, or whose store cannot be read, is retried when that ends. Null if only a change of the
 * zone can help.
 */
function findBlockage({ now }: RowParts, { blocked }: Work, result: CompiledZone): Blocked | null {
  const lack = findZoneLack(result);
  // A file that could not be read for a lack of descriptors does not change, so the watcher reports nothing.
  const isTemporary = result.faults.some(({ detail }) => isTransient(detail));
  if (result.faults.some(lacksMemory)) return { by: "system", retryAt: now() + MEMORY_RETRY_MS };

  const retryAt = isTemporary ? now() + TRANSIENT_RETRY_MS : NEVER;
  if (lack === "revision") return { by: lack, retryAt };
  if (lack !== "store") return isTemporary ? { by: "system", retryAt } : null;

  // The store may have come back during the job. Only zones that were already blocked are woken by that, so
  // a zone that is blocked for the first time tries again after a tick.
  const nextAttemptAt = blocked?.by === lack ? blocked.retryAt : now() + TICK_MS;
  return { by: lack, retryAt: Math.min(nextAttemptAt, retryAt) };
}

/**
 * Records the files, faults and basis of a result, and returns all its faults. `built` is its version after signing,
 * or null if it has failed. `lateFaults` are those that were found after the compilation.
 */
function noteResult(
  parts: RowParts,
  work: Work,
  result: CompiledZone,
  built: ReadyZone | null,
  lateFaults: readonly Fault[],
): readonly Fault[] {
  const { core, log, bases } = parts;
  const { apex, files, basis } = result;
  parts.last.compilations += 1;

  const readBefore = parts.filesRead.zones.get(apex);
  const previousVersion =
    readBefore && built ? findPreviousVersion(parts.publisher.image, core, apex) : null;
  const faults = [
    ...lateFaults,
    ...result.faults,
    ...warnOfUnraisedSerial(previousVersion, readBefore, result),
  ];
  parts.filesRead.zones.set(apex, files);
  parts.onFiles(files, readBefore ?? []);

  if (faults.length > 0 && !isAwaitingFirstTransfer(core, { apex, faults }))
    logFaults(log, `zone ${apex}`, faults);
  parts
    .tracer?.()
    ?.compiled(`zone ${apex}`, built === null ? (faults[0]?.detail ?? "refused") : "");

  // A new file can override changes that were made at run time. The same file may be compiled again
  // before the store has followed it, so only a file other than the served one has its overrides
  // reported.
  if (basis?.file !== bases.served.get(apex)?.file) {
    logOverridden(log, result);
    if (built && result.overridden?.length) parts.overridden.set(apex, result.overridden);
    else parts.overridden.delete(apex);
  }

  // The basis is the file and the version of the store that a version was made from. An expected
  // basis becomes the served one with the publication.
  if (built === null) adoptSavedBasis(parts, apex);
  else bases.expect(apex, basis);
  // With a `rebase`, the new serial is served before the store has it. Outside a cluster (no
  // revision) it is noted as a "floor", so that other records never get it.
  if (built && basis?.rebase && parts.revision?.() === undefined) bases.floors.note(apex, basis);

  // Rows that only wait for their revision have not failed.
  const hasFailed = built === null && work.blocked?.by !== "revision";
  if (work.rows !== null) work.rows.failure = hasFailed ? uncompiledText(faults) : null;
  return faults;
}
