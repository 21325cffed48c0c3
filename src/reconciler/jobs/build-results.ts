// SPDX-License-Identifier: Apache-2.0
/**
 * Takes the result of a build or an edit of zone files (builds.ts). A good result becomes a draft,
 * which is signed if needed. The core gets every result as the event `zone-compiled`.
 */

import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { isTransient, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { lacksMemory } from "../../base/system/budget/room.ts";
import { TICK_MS } from "../../runtime/failover/runner.ts";
import { PackedZone, type ReadyZone, unpackZone } from "../../serving/table/packed-zone.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { hasOwnFile, isPrimary } from "../../steering/resource/roles.ts";
import type { CompiledZone, ZoneToCompile } from "../compile/batches.ts";
import { lacksNewSerial } from "../compile/serials.ts";
import { isPlaceholder, isSourceOf } from "../core/next-signing.ts";
import { isAwaitingFirstTransfer } from "../core/state.ts";
import { sameFiles, sameSettings } from "../core/zone-key.ts";
import { findZoneLack } from "../core/zone-lack.ts";
import { type Blocked, NEVER } from "../core/zone-work.ts";
import { uncompiledText } from "../desired/unserved-text.ts";
import { logFaults, logOverridden } from "./log-faults.ts";
import { isInCluster } from "./parts.ts";
import { type Draft, putDraft, type Work } from "./queue.ts";
import { adoptSavedBasis } from "./saved-basis.ts";
import { findPreviousVersion } from "./table-zones.ts";
import { type RowParts } from "./wanted-rows.ts";

/** The wait before a build that lacked memory is tried again. Until then the budget would refuse it at once. */
export const MEMORY_RETRY_MS = 60_000;

/**
 * A result is superseded if its settings have changed during the job, and the core then waits for the
 * next one. Only so many in a row count, or a zone that keeps changing would hold back new steering for ever.
 */
const SUPERSEDED_MAX = 3;

/**
 * Makes a good result a draft, and reports a bad one to the core. `refusal` is the reason why the
 * version must not be served although it has compiled.
 */
export function takeBuildResult(
  parts: RowParts,
  work: Work,
  zone: ZoneToCompile,
  result: CompiledZone,
  refusal: Fault | null,
): void {
  const { apex, built } = result;
  work.blocked = built === null ? findBlockage(parts, work, result) : null;

  const deliver: Draft["deliver"] = (signed, lateFaults) => {
    const faults = noteResult(parts, work, result, signed, lateFaults);
    const isSuperseded = hasNewerSettings(parts, work, zone) && work.superseded < SUPERSEDED_MAX;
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

  if (refusal !== null) return void deliver(null, [refusal]);
  if (built === null) return void deliver(null, []);

  const usedSerial = findSerialToExceed(parts, zone, result, built);
  // The file's own signatures cover its serial, so the server cannot raise it.
  if (usedSerial !== null && unpackZone(built).signed) {
    const detail = `the records have changed, but serial ${built.serial} is not newer than ${usedSerial}`;
    const place = { file: zone.file, line: 0, column: 0 };
    return void deliver(null, [fault("ZONE_SIGNED_SERIAL", place, detail)]);
  }
  // This result is dropped, and a full build follows with a serial above `usedSerial`.
  if (usedSerial !== null && parts.bases.floors.exceed(apex, usedSerial)) {
    work.isEditRefused = true;
    parts.queue.outdate([apex]);
    return;
  }

  if (isPrimary(zone)) reportEdit(parts, result, built);
  putDraft(work, { built, deliver, hasRows: typeof result.basis?.counter === "number" });
}

function hasNewerSettings({ core }: RowParts, work: Work, compiled: ZoneToCompile): boolean {
  const latest = work.isOutdated ? core.zones.get(work.apex)?.zone : undefined;
  return latest !== undefined && !sameSettings(latest, compiled);
}

/**
 * Returns the serial that secondaries have for other records, if the files of a zone have changed
 * without a newer one. The zone is then built again with the next serial, which the store keeps. A
 * cluster stores the serial before each revision instead (src/features/cluster/control/serials.ts).
 */
function findSerialToExceed(
  parts: RowParts,
  zone: ZoneToCompile,
  { apex, files, basis }: CompiledZone,
  built: ReadyZone,
): number | null {
  const { allowTransfer, isProduced: isOwnCatalog } = zone.transfer;
  const mayHaveSecondaries = allowTransfer.length > 0;
  if (!mayHaveSecondaries || !hasOwnFile(zone) || isOwnCatalog) return null;
  if (isInCluster(parts)) return null;

  // With the same files only steering has changed, and src/features/alias/serials.ts raises the serial for that.
  // But `readBefore` may be of a failed build, as when a writer had a file open. Those files were never served.
  const readBefore = parts.filesRead.zones.get(apex);
  const hasFailed = hasError(parts.core.zones.get(apex)?.faults ?? []);
  if (readBefore !== undefined && sameFiles(readBefore, files) && !hasFailed) return null;

  const before = findPreviousVersion(parts.publisher.image, parts.core, apex);
  if (before === null || !lacksNewSerial(before, built)) return null;
  // A serial that differs is lower here. If it comes from the store, a restore of a backup has chosen it, so it stays.
  const isRestored = typeof basis?.counter === "number" && built.serial !== before.serial;
  return isRestored && !unpackZone(built).signed ? null : before.serial;
}

/**
 * Whether, at a start, the result equals the zone in the saved table. A start compiles all zones
 * that known-zones.ts cannot prove unchanged. A changed zone is published together with new
 * steering, but one that turns out unchanged need not wait for that.
 */
function isAsSaved({ core, table }: RowParts, { apex, built }: CompiledZone): boolean {
  if (core.hasStarted || built === null) return false;
  const isTiedToSteering = core.zones.awaited.has(apex);
  if (!isTiedToSteering) return false;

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
  const isFirstBuild = readBefore === undefined;
  if (record === undefined || (!isFirstBuild && sameFiles(readBefore, files))) return;

  if (isFirstBuild) {
    // The first build of this run is reviewed only if the saved table has the zone, and the zone
    // has a file. A start builds many zones in packs, and reviewing those with an unchanged serial
    // would take too long.
    const hasSameSerial = built instanceof PackedZone && built.serial === record.serial;
    if (!record.inForce || record.zone.isFromStore || hasSameSerial) return;
  }

  const served = parts.table.zoneOf(apex);
  if (served === null || isPlaceholder(served)) return;
  // The earlier faults are unknown at a start, so none counts as new.
  const faults = { before: isFirstBuild ? after : record.faults, after };
  parts.onEdited?.({ before: { ...served, header: sourceOf(served.header) }, built, faults });
}

/** What blocks a zone whose build has failed, and when to retry. Null if only a change of the zone can help. */
function findBlockage({ now }: RowParts, { blocked }: Work, result: CompiledZone): Blocked | null {
  if (result.faults.some(lacksMemory)) return { by: "system", retryAt: now() + MEMORY_RETRY_MS };

  // A file that could not be read for a lack of descriptors does not change, so the watcher reports nothing.
  const isTemporary = result.faults.some(({ detail }) => isTransient(detail));
  const retryAt = isTemporary ? now() + TRANSIENT_RETRY_MS : NEVER;
  const lack = findZoneLack(result);
  // The zone is also woken when the revision of its rows arrives, or the store can be read again.
  if (lack === "revision") return { by: "revision", retryAt };
  if (lack === "store") {
    // The store may have come back during the job, which wakes only the zones that were blocked
    // already. So a zone that is blocked for the first time tries again after a tick.
    const nextAttemptAt = blocked?.by === "store" ? blocked.retryAt : now() + TICK_MS;
    return { by: "store", retryAt: Math.min(nextAttemptAt, retryAt) };
  }
  return isTemporary ? { by: "system", retryAt } : null;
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
  const { core, log } = parts;
  const { apex, files } = result;
  parts.last.compilations += 1;

  const readBefore = parts.filesRead.zones.get(apex);
  const faults = [...lateFaults, ...result.faults];
  parts.filesRead.zones.set(apex, files);
  parts.onFiles(files, readBefore ?? []);

  if (faults.length > 0 && !isAwaitingFirstTransfer(core, { apex, faults }))
    logFaults(log, `zone ${apex}`, faults);
  const tracer = parts.tracer?.();
  tracer?.compiled(`zone ${apex}`, built === null ? (faults[0]?.detail ?? "refused") : "");

  noteOverrides(parts, result, built !== null);
  if (built === null) adoptSavedBasis(parts, apex);
  else expectBasis(parts, result);

  // Rows that only wait for their revision have not failed.
  const hasFailed = built === null && work.blocked?.by !== "revision";
  if (work.rows !== null) work.rows.failure = hasFailed ? uncompiledText(faults) : null;
  return faults;
}

/** Reports the changes by API or UPDATE that a new file overrides. */
function noteOverrides(parts: RowParts, result: CompiledZone, isGood: boolean): void {
  const { apex, basis, overridden } = result;
  // Until its rebase is stored, each build of the served file finds the same overrides. They are reported once.
  if (basis?.file === parts.bases.served.get(apex)?.file) return;

  logOverridden(parts.log, result);
  if (isGood && overridden?.length) parts.overridden.set(apex, overridden);
  else parts.overridden.delete(apex);
}

function expectBasis(parts: RowParts, { apex, basis }: CompiledZone): void {
  parts.bases.expect(apex, basis);
  // With a rebase, the new serial is served before the store has it (serial-floors.ts).
  if (basis?.rebase && !isInCluster(parts)) parts.bases.floors.note(apex, basis);
}
