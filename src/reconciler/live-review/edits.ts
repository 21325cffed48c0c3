// SPDX-License-Identifier: Apache-2.0
/**
 * Warns the operator of harms, and of new findings of `azimuth check`, in the files that a server
 * loads by itself. These are edits without a cluster, also those made while the server was stopped,
 * and the first revision of a cluster that it joins. `azimuth apply` has reviewed later revisions.
 *
 * A review begins before an edit is served, while the table still shows the old state
 * (`configured`, `edited`). It ends when all zones are served (`tick`, or the end of a reload).
 */

import type { Fault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { digest } from "../../runtime/keys/key-pair.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { unpackZone } from "../../serving/table/packed-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { Loaded } from "../../state/config/load.ts";
import { checkExportLine } from "../../state/merge/configuration.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { isSameSteering } from "../../steering/planning/wanted.ts";
import { diffZones, findZoneByApex } from "../../steering/resource/changes.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { StoredZones } from "../desired/stored-zones.ts";
import { listZonesStaleAtSecondaries } from "../desired/wanted-transfers.ts";
import { logFaults } from "../jobs/log-faults.ts";
import type { Loop } from "../jobs/loop.ts";
import type { EditedZone } from "../jobs/parts.ts";
import { listFindings } from "../review/candidate.ts";
import { createChildZoneView } from "../review/children.ts";
import { isNoLongerHidden } from "../review/hidden-names.ts";
import { readTypesInTable } from "../review/name-types.ts";
import { beginReview, type Review } from "../review/review.ts";
import { readServedNames } from "../review/served-names.ts";
import { reviewAddedZones, reviewBuilt } from "../review/versions.ts";
import { readStateBeforeStart, type StartHost } from "./before-start.ts";
import { type AliasHost, EditedAliases } from "./edited-aliases.ts";
import { EditReport } from "./report.ts";
import { describeServed, findRowsIn } from "./served.ts";
import { type FinishReport, shareReport } from "./shared-report.ts";
import { createSigningReview } from "./signing.ts";
import { listSteeringFindings, type Steering, snapshotSteering } from "./steering.ts";
import { type Snapshot, takeSnapshot } from "./targets.ts";

export interface EditReview {
  /** Reviews a loaded configuration. Call it before `state` is fed to the loop. */
  configured(loaded: LastGood, state: DesiredState, faults: readonly Fault[]): void;
  /** Adds lines about the merge of edited files, which are logged elsewhere. */
  note(lines: readonly string[]): void;
  /** Reviews a changed zone file that is compiled, but not served yet. */
  edited(zone: EditedZone): void;
  /**
   * Ends the open reviews once all zones are served, and drops a report that no reload has fetched
   * in time.
   */
  tick(): void;
  /**
   * Call it when a reload begins, and the returned function when it ends. That gives the harms and
   * new findings that no reload has reported yet.
   */
  beginReport(): FinishReport;
  /** The harms of replacing the server's own files by those of its cluster. */
  ofJoining(): readonly string[];
}

type Host = AliasHost & StartHost & { readonly log: Log };
type ZoneRows = Pick<StoredZones, "unsettled" | "explainIgnored">;

export function createEditReview(
  host: Host,
  loop: () => Loop,
  reader: () => StoreReader,
  storedZones: ZoneRows,
): EditReview {
  const reviewer = new EditReviewer(host, loop, reader, storedZones);
  return {
    configured: (loaded, state, faults) => reviewer.reviewConfiguration(loaded, state, faults),
    note: (lines) => reviewer.note(lines),
    edited: (zone) => reviewer.reviewZoneFile(zone),
    tick: () => reviewer.tick(),
    beginReport: shareReport(() => reviewer.takeReport()),
    ofJoining: () => reviewer.report.joiningHarms,
  };
}

class EditReviewer {
  readonly report: EditReport;
  readonly #host: Host;
  readonly #loop: () => Loop;
  readonly #reader: () => StoreReader;
  readonly #storedZones: ZoneRows;
  readonly #aliases: EditedAliases;
  readonly #signing: ReturnType<typeof createSigningReview>;

  /** The configuration that was loaded last. The server's own files have no `revision`. */
  #loaded: LastGood | undefined;
  #loadedFaults: readonly Fault[] = [];
  /** The first revision of the cluster is loaded, and not wholly served yet. */
  #isJoining = false;
  /** Resolves when all reviews that have begun are in the report. */
  #pending: Promise<unknown> = Promise.resolve();
  /** The review of the last configuration, until that is served. */
  #review: Review | null = null;
  /** The steering before the first edit that no reload has reported. */
  #formerSteering: Steering | null = null;
  /** The table before the first edit. It is held until all edits are served. */
  #snapshot: Snapshot | null = null;
  /** The apexes of added zones. They are reviewed once they are compiled, and their names known. */
  readonly #newZones: string[] = [];

  constructor(host: Host, loop: () => Loop, reader: () => StoreReader, storedZones: ZoneRows) {
    this.#host = host;
    this.#loop = loop;
    this.#reader = reader;
    this.#storedZones = storedZones;
    this.report = new EditReport(host.log, () => this.#hasRevision());
    this.#aliases = new EditedAliases(host, loop, this.report);
    this.#signing = createSigningReview(loop);
  }

  reviewConfiguration(loaded: LastGood, state: DesiredState, faults: readonly Fault[]): void {
    const previous = this.#loaded;
    const previousFaults = this.#loadedFaults;
    const { core } = this.#loop();
    this.#loaded = loaded;
    this.#loadedFaults = faults;

    const isLaterRevision = previous?.revision !== undefined;
    if (previous === loaded || isLaterRevision) return;

    if (previous && !this.#hasRevision()) this.report.addNewWarnings(previousFaults, faults);
    try {
      this.#beginConfiguration(core, previous, loaded, state);
    } catch (error) {
      this.report.logFailure(error);
    }
  }

  /** `previous` is undefined at the start. */
  #beginConfiguration(
    core: Loop["core"],
    previous: LastGood | undefined,
    loaded: LastGood,
    state: DesiredState,
  ): void {
    const before = previous
      ? core.desired
      : readStateBeforeStart(this.#host, core.desired, loaded, state);
    if (before === null) return;

    const isOwnFiles = loaded.revision === undefined;
    if (isOwnFiles) this.report.addHarms(checkExportLine(this.#reader(), loaded.state));
    const changes = diffZones(before, state);
    if (isOwnFiles) this.#signing.configured(before, state, changes);

    // The digest alone does not show a change, because a zone folder can bring other zones.
    const hasSameZones = changes.removed.length === 0 && before.zones.length === state.zones.length;
    if (previous?.digest === loaded.digest && hasSameZones) return;

    // The review of an earlier edit ends here, before this one changes the table.
    this.#finishConfiguration();
    this.#isJoining = !isOwnFiles;
    // The steering is compared only when a reload takes the report.
    if (previous && isOwnFiles && !isSameSteering(before, state)) {
      this.#formerSteering ??= snapshotSteering(core);
      this.report.postponeExpiry();
    }
    this.#compareStates(before, state, changes);
  }

  #compareStates(before: DesiredState, after: DesiredState, changes: ListChanges<Zone>): void {
    const { report } = this;
    const served = { ...describeServed(this.#host, this.#loop().core), state: before };
    this.#review = beginReview(served, {
      zones: changes,
      steering: [before, after],
      catalogs: after.catalogs,
      staleAtSecondaries: listZonesStaleAtSecondaries(before, after),
      findRows: findRowsIn(this.#reader()),
    });
    this.#snapshot ??= takeSnapshot(this.#loop(), before);

    for (const { apex, isFromApi } of changes.put) {
      const formerZone = findZoneByApex(before, apex);
      if (!isFromApi && !formerZone) {
        this.#newZones.push(apex);
        this.#aliases.noteNewZone(apex);
      }
      // `unsettled` has the merges that are not stored yet. The changes by API that they override
      // are logged when they are stored, and not here.
      for (const line of this.#storedZones.unsettled.get(apex)?.overridden ?? [])
        report.addLine(line);
    }
  }

  /**
   * Compares the served version of a zone with the newly built one. The comparison runs in slices,
   * and its result joins the report later.
   */
  reviewZoneFile({ before: { views, header, policies }, built, faults }: EditedZone): void {
    const isLaterRevision = this.#hasRevision() && !this.#isJoining;
    if (isLaterRevision) return;

    const next = unpackZone(built);
    const apex = nameToText(next.apex);
    if (!this.#isJoining) this.#signing.edited(apex);
    this.#aliases.noteEditedZone(apex, policies);

    const getRoot = () => currentRoot(this.#host.memory.control);
    const listTypesInTable = (owner: Uint8Array) =>
      readTypesInTable(views, this.#findInTable(next.apex), owner);
    const children = createChildZoneView(views, getRoot, next.apex, digest);
    this.#snapshot ??= takeSnapshot(this.#loop(), this.#loop().core.desired);
    const { state: before, zones: served } = this.#snapshot;
    const neighbours = { inTable: listTypesInTable, children, isZone: this.#isZone, served };
    const work = finishInSlices(reviewBuilt(views, header, policies, next, neighbours));
    const harmsUnlessFailed = work.catch((error) => {
      this.report.logFailure(error);
      return null;
    });

    // The results are reported in the order of the edits, because an edit may repair the harms of
    // earlier ones.
    const faultsToCompare = this.#isJoining ? null : faults;
    this.#pending = this.#pending.then(async () => {
      this.report.markAsEarlier(apex);
      if (faultsToCompare !== null)
        this.report.addNewWarnings(faultsToCompare.before, faultsToCompare.after, apex);

      const recordHarms = await harmsUnlessFailed;
      if (recordHarms === null) return;
      this.report.addHarms(recordHarms.harms, apex);
      this.#aliases.addChanges(apex, before, recordHarms);
    });
  }

  note(lines: readonly string[]): void {
    // For a revision, `azimuth apply` reports these lines.
    if (!this.#hasRevision()) for (const line of lines) this.report.addLine(line);
  }

  tick(): void {
    const isDue = this.#review !== null || this.#signing.isDue();
    if (isDue && this.#isServed()) this.#finishOpenReviews();
    if (this.#snapshot !== null && this.#isServed()) this.#releaseSnapshot();
    if (this.#aliases.hasPendingChanges && this.#isServed()) this.#aliases.reportHarms();

    const hasUnreported = !this.report.isEmpty || this.#formerSteering !== null;
    if (hasUnreported && this.report.hasExpired()) this.#clearReport();
  }

  /** Ends all open reviews, and returns the report's lines. The next report begins empty. */
  async takeReport(): Promise<readonly string[]> {
    this.#finishOpenReviews();
    this.#releaseSnapshot();
    await this.#pending;

    this.#aliases.reportHarms();
    this.#aliases.reportBrokenTargets();
    this.#finishSteering();
    // The files of zones that the API has deleted are not watched, so any reload may follow an edit of them.
    if (!this.#hasRevision()) this.note(this.#storedZones.explainIgnored());

    // A line "hidden in example.org. by the zone a.example.org." is dropped if that zone is gone again.
    const lines = this.report.listLines().filter((line) => !isNoLongerHidden(line, this.#isZone));
    const { omittedCount } = this.report;
    this.#clearReport();
    return omittedCount === 0 ? lines : [...lines, `and ${omittedCount} more: see the log`];
  }

  #finishOpenReviews(): void {
    this.#finishConfiguration();
    this.#finishSigning();
    this.#finishNewZones();
  }

  #finishConfiguration(): void {
    const { endOf } = readServedNames(this.#host.memory);
    try {
      this.report.addHarms(this.#review ? listFindings(this.#review.finish({ endOf })) : []);
    } catch (error) {
      this.report.logFailure(error);
    }
    this.#review = null;
    this.#isJoining = false;
  }

  /** Reports the new DNSSEC findings of the edited zones. No other code finds them, so it logs them. */
  #finishSigning(): void {
    const finished = this.#signing.take().then(
      ({ before, after }) =>
        logFaults(this.#host.log, "signing", this.report.addNewFindings(before, after)),
      (error) => this.report.logFailure(error),
    );
    this.#pending = this.#pending.then(() => finished);
  }

  /** Reports the warnings and harms of the added zones, which are compiled by now. */
  #finishNewZones(): void {
    if (this.#newZones.length === 0) return;
    for (const apex of this.#newZones) {
      const record = this.#loop().core.zones.get(apex);
      if (record?.faults.length) this.report.addNewWarnings([], record.faults, apex);
    }

    const apexes = this.#newZones.splice(0);
    const work = reviewAddedZones(this.#host.memory.table, apexes, this.#findInTable, this.#isZone);
    const finished = finishInSlices(work).then(
      (harms) => this.report.addHarms(harms),
      (error) => this.report.logFailure(error),
    );
    this.#pending = this.#pending.then(() => finished);
  }

  /** Reports the findings that the steering has now, and did not have before the edits. */
  #finishSteering(): void {
    if (this.#formerSteering === null) return;

    const placeOf =
      (this.#loaded as Partial<Loaded>).placeOf ?? placeNowhere(this.#host.data.configFile);
    const sides = [this.#formerSteering, snapshotSteering(this.#loop().core)] as const;
    this.report.addNewWarnings(...listSteeringFindings(sides, placeOf));
  }

  /** Releases the snapshot after the pending reviews, which still read it. */
  #releaseSnapshot(): void {
    this.#pending = this.#pending.then(this.#snapshot?.release);
    this.#snapshot = null;
  }

  #clearReport(): void {
    this.report.clear();
    this.#formerSteering = null;
    this.#aliases.forgetKnownTargets();
  }

  #hasRevision(): boolean {
    return this.#loaded?.revision !== undefined;
  }

  /** True if no job is outstanding for the changes so far. */
  #isServed(): boolean {
    return this.#loop().serving.awaited() !== "job";
  }

  readonly #isZone = (name: string): boolean =>
    findZoneByApex(this.#loop().core.desired, name) !== undefined;

  readonly #findInTable = (apex: Uint8Array) => {
    const { table, control } = this.#host.memory;
    return sourceZone(table, currentRoot(control), apex);
  };
}
