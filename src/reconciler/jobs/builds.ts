// SPDX-License-Identifier: Apache-2.0
/**
 * The jobs that read the files of a zone: builds, edits from a changed text, and checks of versions
 * received by transfer. Builds are gathered during a turn of the queue, and go to the compilers
 * together. build-results.ts takes their results.
 *
 * Invariants
 *   known-shards    A job leaves out the shards of the served version only if no other version waits. They are then
 *                   sure to be in the table when its result is placed.
 *   repair-passes   A change ends a build that has taken long, so a file that cannot be compiled does not hold back
 *                   its own repair. Each restart doubles the time allowed (3, 6, 12 s, ...), so a large zone
 *                   that changes often is built in the end.
 */

import type { Fault } from "../../base/common/faults.ts";
import { fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { concat } from "../../dns/protocol/message.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ZoneInTable } from "../../serving/table/kept-zone.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceOf } from "../../serving/table/table-image.ts";
import { type FileBounds, isOutside } from "../../state/config/file-bounds.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import {
  hasOwnFile,
  isPrimary,
  isSecondary,
  verifiesZonemd,
} from "../../steering/resource/roles.ts";
import { type Zone } from "../../steering/resource/types.ts";
import type { BuildOptions } from "../compile/batcher.ts";
import {
  type Build,
  type CompiledZone,
  findReceived,
  type ZoneToCompile,
} from "../compile/batches.ts";
import { createCheckedZones } from "../compile/checked.ts";
import { HELPER_SIZE_MIN } from "../compile/pool.ts";
import { compileUnreceived } from "../compile/secondary-zone.ts";
import { QUICK_SIZE_MAX, type ZoneJob } from "../compile/zone-job.ts";
import { isSourceOf } from "../core/next-signing.ts";
import { NEVER } from "../core/zone-work.ts";
import { findValidVersion, refuseBogusFile, type ValidVersion } from "../review/valid-version.ts";
import { takeBuildResult } from "./build-results.ts";
import type { Edits } from "./edits.ts";
import { refuseLosses } from "./lost-names.ts";
import { sourceInForce } from "./parts.ts";
import { type Work } from "./queue.ts";
import { commonStoreJob, hasCommonJob, makeStoreJob, type RowParts } from "./wanted-rows.ts";

export interface Builds {
  /** Enough is kept of the zone to try an edit instead of a build. */
  canEdit(apex: string): boolean;
  /** Tries the edit at once. If it is refused, the zone stays outdated, and is built next. */
  edit(work: Work): void;
  /** Begins a full build. Returns false if too many builds run, so that the zone has to wait. */
  build(work: Work): boolean;
  /** Checks the next version that was received by transfer for the zone. */
  check(work: Work): void;
  /** Hands the builds and checks since the last call to the compilers. The arguments are those of `Runner.flush`. */
  flush(isUrgent: boolean, backlog: number): void;
  /** Ends the running build of the zone once it has taken too long (repair-passes). */
  interrupt(work: Work): void;
  /** By apex: secondaries that the transfer thread has compiled already. Set only during `loadSaved` of loop.ts. */
  packed: ReadonlyMap<string, CompiledZone> | null;
  /** By apex: the versions of secondaries that could not be saved. */
  readonly unsaved: Map<string, ZoneVersion>;
  /**
   * Reserves room for the ALIAS records among these policy ids. Returns the fault if the version
   * exceeds their limits and must not be served, and otherwise null. The loop sets this function.
   */
  admit: (apex: string, policies: readonly string[]) => Fault | null;
  close(): void;
}

/** How long a first build may run before a change ends it. Milliseconds. */
const INTERRUPT_AFTER_MS = 3000;
/** The longest wait before a file whose signatures are not valid yet is read again. */
const EARLY_RETRY_MS = 60_000;

export function createBuilds(parts: RowParts, edits: Edits): Builds {
  // Keeps the results of checks, so that a received version is not compiled a second time.
  const checkResults = createCheckedZones();
  const gatheredBuilds: Build[] = [];
  const findWantedZone = ({ apex }: Work): ZoneToCompile => {
    const { zone } = parts.core.zones.get(apex)!;
    const unsaved = isSecondary(zone) ? builds.unsaved.get(apex) : undefined;
    return unsaved === undefined ? zone : { ...zone, unsaved };
  };
  const guardsNames = (): boolean => parts.guardsNames?.() ?? false;
  const context: ResultContext = { parts, edits, admit: (apex, ids) => builds.admit(apex, ids) };

  const builds: Builds = {
    packed: null,
    unsaved: new Map(),
    admit: () => null,
    canEdit: (apex) => checkResults.has(apex) || edits.has(apex),
    edit(work) {
      const zone = findWantedZone(work);
      // A received version that was just checked needs no edit, because that result is kept.
      const checkedResult = checkResults.take(zone, () => sourceInForce(parts, work.apex));
      const result = checkedResult ?? tryEdit(parts, edits, zone);
      // Without a result the zone stays outdated, and its next job is a build.
      work.isOutdated = result === null;
      work.isEditRefused = result === null;
      if (result !== null) acceptResult(context, work, zone, result, guardsNames());
    },
    build(work) {
      if (!parts.queue.begin(work, "build")) return false;
      work.isOutdated = false;
      work.isEditRefused = false;
      // This build is the retry of a blocked zone, so no further one is due.
      if (work.blocked !== null) work.blocked.retryAt = NEVER;
      const zone = findWantedZone(work);
      // `azimuth reload --force` lifts the guard against lost names while it runs, and a large build may end later.
      const wasGuarded = guardsNames();
      // A null result means that a later change has interrupted the build.
      const done: Build["done"] = (result) => {
        work.restarts = result === null ? work.restarts + 1 : 0;
        if (parts.queue.end(work) && result !== null)
          acceptResult(context, work, zone, result, wasGuarded && guardsNames());
      };

      const readyResult = builds.packed?.get(work.apex) ?? compileUnreceived(zone);
      if (readyResult === null) gatheredBuilds.push({ zone, done });
      else done(readyResult);
      return true;
    },
    check(work) {
      const zone = work.checks[0]!;
      work.checks = work.checks.slice(1);
      parts.queue.begin(work, "check");
      // A check is never interrupted, and never in a pack. It has no `job` if its thread was lost.
      const done: Build["done"] = (result, job) => {
        if (parts.queue.end(work) && job !== undefined) checkResults.keep(zone, job, result!);
        zone.check!.done(result!);
      };
      gatheredBuilds.push({ zone, done });
    },
    flush(isUrgent, backlog) {
      if (gatheredBuilds.length === 0) return;
      parts.compilers.build(
        gatheredBuilds.splice(0),
        makeBuildOptions(parts, { isUrgent, backlog }),
      );
    },
    interrupt: ({ apex, restarts }) =>
      parts.compilers.interrupt(apex, INTERRUPT_AFTER_MS * 2 ** restarts),
    close: checkResults.close,
  };
  return builds;
}

/** Only a build checks the signatures in a file, so no edit is tried if a bogus file could replace a valid version. */
function tryEdit(parts: RowParts, edits: Edits, zone: ZoneToCompile): CompiledZone | null {
  return findValidServedVersion(parts, zone) === null ? edits.ofFiles(zone) : null;
}

interface ResultContext extends Pick<Builds, "admit"> {
  readonly parts: RowParts;
  readonly edits: Edits;
}

/** Passes a result on, with the first reason why it must not be served although it has compiled. */
function acceptResult(
  { parts, edits, admit }: ResultContext,
  work: Work,
  zone: ZoneToCompile,
  compiled: CompiledZone,
  guardsNames: boolean,
): void {
  const result = refuseHeldRows(parts, zone, compiled);
  edits.keep(result, zone);

  const loss = guardsNames ? refuseLosses(parts, zone, result) : null;
  const bogus = findBogusRefusal(parts, zone, result);
  let refusal = bogus === null ? loss : bogus.fault;
  if (refusal === null && result.built) refusal = admit(work.apex, result.built.policies);
  // `edits` has just kept the refused file. It must forget it, or its next edit would treat that file as served.
  if (refusal !== null) edits.retain((apex) => apex !== work.apex);

  takeBuildResult(parts, work, zone, result, refusal);
  if (bogus !== null) work.blocked = { by: "validity", retryAt: parts.now() + bogus.retryMs };
}

/**
 * A build reads the store by itself. While this server joins a cluster, it may find the cluster's
 * rows without this server's own. The served version then stays, until the store is in force.
 */
function refuseHeldRows({ store, core }: RowParts, zone: Zone, result: CompiledZone): CompiledZone {
  const isAtRisk =
    result.built !== null && !isSecondary(zone) && core.zones.get(zone.apex)?.inForce;
  if (!isAtRisk || !store.isHeldBack()) return result;

  const detail = "the store of the cluster is not in force here yet";
  const place = { file: STORE_FILE, line: 0, column: 0 };
  return { ...result, built: null, faults: [fault("ZONE_STORE_UNREADABLE", place, detail)] };
}

const readNowSecs = (): number => Math.floor(Date.now() / 1000);

const findValidServedVersion = ({ core, publisher }: RowParts, zone: Zone): ValidVersion | null =>
  findValidVersion(core, publisher.image, zone, readNowSecs());

/**
 * Refuses a file that validators would reject, while they accept the served version. The file is
 * tried again when that version expires, or soon if its own signatures have yet to begin.
 */
function findBogusRefusal(parts: RowParts, zone: Zone, { built, faults }: CompiledZone) {
  if (built === null) return null;
  const valid = findValidServedVersion(parts, zone);
  if (valid === null) return null;

  const next = unpackZone(built);
  const fault = refuseBogusFile(zone, valid, next.signed, faults);
  // After a start, even a bogus zone of the saved table counts as valid. So a file that equals it is not refused.
  if (fault === null || isServedVersion(parts.table.zoneOf(zone.apex)!, next)) return null;

  const isEarly = faults.some(({ key }) => key === "ZONE_RRSIG_EARLY");
  const leftMs = 1000 * (valid.untilSecs - readNowSecs());
  return { fault, retryMs: isEarly ? Math.min(leftMs, EARLY_RETRY_MS) : leftMs };
}

/** `isSourceOf` compares only the shards, so the NSEC3 chain, which lies outside them, is compared here. */
function isServedVersion(served: ZoneInTable, next: BuiltZone): boolean {
  const chain = concat(next.denial.segments.map(({ digest }) => digest));
  return isSourceOf(served, next) && sameOctets(sourceOf(served.header).denialDigests, chain);
}

export function makeBuildOptions(
  parts: RowParts,
  { isUrgent, backlog }: Pick<BuildOptions, "isUrgent" | "backlog">,
): BuildOptions {
  const { shared, control } = parts.publisher.memory;
  return {
    isUrgent,
    backlog,
    // The largest zone that this thread builds itself. Before the first table (root 0) it has
    // nothing else to do, so the limit is higher.
    ownSizeMax: currentRoot(control) === 0 ? HELPER_SIZE_MIN - 1 : QUICK_SIZE_MAX,
    jobOf: (zone) => makeZoneJob(parts, zone),
    common: () => ({ ...commonStoreJob(parts), tableOctets: shared.table.byteLength }),
    // A pack has only the settings in `common`. It checks no ZONEMD, signatures or file bounds, and
    // leaves zones with includes to their own jobs.
    isCommon: (zone) =>
      hasCommonJob(parts, zone) &&
      !verifiesZonemd(zone) &&
      findValidServedVersion(parts, zone) === null &&
      !isOutside(findBounds(parts, zone), zone.file),
  };
}

/** Only the operator's zone files are limited in what they may read. The server writes all others itself. */
function findBounds(parts: RowParts, zone: Zone): FileBounds | undefined {
  return hasOwnFile(zone) ? parts.bounds?.() : undefined;
}

function makeZoneJob(parts: RowParts, zone: ZoneToCompile): ZoneJob {
  const { apex, file, steered, aliases, strict = false } = zone;
  return {
    apex,
    file,
    steered,
    aliases,
    bounds: findBounds(parts, zone),
    isSecondary: !isPrimary(zone),
    strict,
    verifiesZonemd: verifiesZonemd(zone),
    ...makeStoreJob(parts, zone),
    ...(zone.isFromStore ? { isFromStore: true } : {}),
    ...(findValidServedVersion(parts, zone) && { nowSecs: readNowSecs() }),
    received: findReceived(zone),
    tableOctets: parts.publisher.memory.shared.table.byteLength,
    // The shards with these digests are left out of the result (known-shards).
    known: sourceInForce(parts, apex)?.header.shardDigests ?? null,
  };
}
