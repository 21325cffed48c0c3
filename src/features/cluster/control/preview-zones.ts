// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews the zones of a proposed revision (preview.ts): those with another file or other settings,
 * and those that are removed. Only the zone files that change are read, in a separate thread.
 */
import { addChainEnds, createZonesAfterChange } from "../../../reconciler/compile/next-zone.ts";
import {
  createEmptyRevisionZones,
  type NextSignedZone,
  type NextZone,
  type RevisionZones,
  type RevisionZonesJob,
} from "../../../reconciler/compile/revision-zones.ts";
import { listZonesStaleAtSecondaries } from "../../../reconciler/desired/wanted-transfers.ts";
import { findRowsIn } from "../../../reconciler/live-review/served.ts";
import { childZones } from "../../../reconciler/live-review/signing.ts";
import { reviewInThread } from "../../../reconciler/live-review/thread.ts";
import type { Candidate } from "../../../reconciler/review/candidate.ts";
import {
  isSigned,
  listSignedZonesToCheck,
  withChildren,
} from "../../../reconciler/review/signed-zones.ts";
import { findValidVersion } from "../../../reconciler/review/valid-version.ts";
import {
  listZonesWithUnknownRecords,
  warnOfRemovedZones,
} from "../../../reconciler/review/zones.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { createRevisionBounds } from "../../../state/config/bounds.ts";
import { zoneOfFiles } from "../../../state/merge/settings/zone-row.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import type { TreeChanges } from "../../../state/revision/revision.ts";
import { hasRRsetRows } from "../../../state/store/zone-rows.ts";
import {
  apexOf,
  diffZones,
  findEnclosingZone,
  findZoneByApex,
} from "../../../steering/resource/changes.ts";
import { verifiesZonemd } from "../../../steering/resource/roles.ts";
import { sameNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { type ChangedZone, listReconfiguredZones } from "./changed-zones.ts";
import type { Comparison, Previewer, States } from "./preview-states.ts";

type ZoneFilesJob = Omit<RevisionZonesJob, "stateFolder" | "served" | "bounds">;

export function buildZoneFilesJob(
  host: Host,
  changes: TreeChanges,
  comparison: Comparison,
  owners: readonly string[],
): ZoneFilesJob {
  const { next, withApi, steering, before, after } = comparison;
  const { changed, zoneDifferences, resteered } = comparison;
  const zonesToRead = [
    ...keepServedZones(changed, before, after),
    ...listReconfiguredZones(host, changed, next, after),
  ];

  return {
    changes,
    zones: listNextZones(host, zonesToRead, [withApi ?? before, after], steering, owners),
    owners,
    steering: new Map(resteered.map(({ apex, steered }) => [apex, { steered }])),
    unknown: listZonesWithUnknownRecords(before, zoneDifferences),
    signed: listSignedZones(host, changed, after, next?.paths),
  };
}

/**
 * Keeps those of the `changed` zones that affect what is served. A zone that belongs to the API
 * after the revision is dropped, because its file is not served. The exception is a zone that only
 * now returns to the API: it was exported into the files, and this revision lacks it. It is kept,
 * with the path "" for no file.
 */
function keepServedZones(
  changed: readonly ChangedZone[],
  before: DesiredState,
  after: DesiredState,
): ChangedZone[] {
  return changed.flatMap((change) => {
    const oldZone = findZoneByApex(before, change.apex);
    const newZone = findZoneByApex(after, change.apex);
    if (!newZone?.isFromApi) return change;

    const returnsToApi = newZone.isFromStore && oldZone && !oldZone.isFromApi;
    return returnsToApi ? { ...change, path: "" } : [];
  });
}

/**
 * Describes each changed zone for the thread that reads it, except those that lose their file (path
 * null). Both states are those after the revision: `nextFiles` has the zones of the files, and
 * `after` all that are served. `steering[1]` adds the steered names of the API. `owners` are the
 * names whose record types the thread must return.
 */
function listNextZones(
  { loop }: Host,
  changed: readonly ChangedZone[],
  [nextFiles, after]: readonly [files: DesiredState, all: DesiredState],
  steering: States | null,
  owners: readonly string[],
): NextZone[] {
  const ownersByApex = Map.groupBy(owners, (owner) => findEnclosingZone(nextFiles, owner)?.apex);
  return changed.flatMap(({ apex, path, keepsFile = false }) => {
    const zone = (steering && findZoneByApex(steering[1], apex)) ?? findZoneByApex(nextFiles, apex);
    if (path === null || zone === undefined) return [];

    const { steered, aliases } = zone;
    const nowSecs = Math.floor(Date.now() / 1000);
    return {
      apex,
      path,
      keepsFile,
      strict: (findZoneByApex(nextFiles, apex) ?? zone).strict,
      verifiesZonemd: verifiesZonemd(findZoneByApex(nextFiles, apex) ?? zone),
      children: childZones(after, apex).map(apexOf),
      valid: keepsFile ? null : findValidVersion(loop.core, loop.publisher.image, zone, nowSecs),
      steered,
      ...(aliases && { aliases }),
      files: loop.filesRead.zones.get(apex) ?? [],
      owners: ownersByApex.get(apex) ?? [],
    };
  });
}

/**
 * Lists the signed zones that get another file, other settings or other child zones. `paths` has
 * the new paths of zone files by apex. Without a new configuration, it has only those of `changed`.
 */
function listSignedZones(
  host: Host,
  changed: readonly ChangedZone[],
  after: DesiredState,
  paths: ReadonlyMap<string, string | null> = new Map(
    changed.map(({ apex, path }) => [apex, path]),
  ),
): NextSignedZone[] {
  const before = host.loop.core.desired;
  const apexes = new Set([
    ...changed.map(({ apex }) => apex),
    ...listSignedZonesToCheck(before, after, diffZones(before, after)),
  ]);

  const zones = Array.from(apexes, (apex) => findZoneByApex(after, apex)).filter(isSigned);
  return zones.map((zone) => {
    const oldZone = findZoneByApex(before, zone.apex);
    // `resteered` is the file in force if the zone's steered names change, and otherwise null.
    return {
      ...withChildren(after, zone, childZones),
      path: paths.get(zone.apex) ?? "",
      resteered: oldZone && !sameNames(oldZone.steered, zone.steered) ? oldZone.file : null,
    };
  });
}

/** Starts a thread only if there is a zone to read. Otherwise the served table has all that is needed. */
export async function reviewZoneFiles(host: Host, job: ZoneFilesJob): Promise<RevisionZones> {
  if (job.zones.length + job.signed.length > 0) {
    const bounds = createRevisionBounds(host.configuration.state.loaded);
    return reviewInThread(host, "revisionZones", { ...job, bounds });
  }

  const findings = createEmptyRevisionZones();
  const served = { views: host.memory.table, root: currentRoot(host.memory.control) };
  addChainEnds(findings.ends, job.owners, createZonesAfterChange({ ...job, served }));
  return findings;
}

/** A revision that changes only the contents of zone files has an empty candidate. */
export function describeCandidate(host: Host, { next, stored, steering }: Comparison): Candidate {
  if (next === null || stored === null || steering === null) return {};
  const { loaded } = host.configuration.state;

  // A zone that leaves the files is not lost if the API has deleted it already, or gets it back.
  const ended = diffZones(loaded.state, next.state).removed.filter(
    (apex) =>
      zoneOfFiles(loaded.state, apex, host.storedZones.rowOf(apex)) &&
      !findZoneByApex(stored.state, apex),
  );
  const before = host.configuration.desired();
  const put = diffZones(before, stored.state).put.map((zone) => ({
    ...zone,
    steered: (findZoneByApex(steering[1], zone.apex) ?? zone).steered,
  }));

  // This adds what other services contribute, such as discovered endpoints.
  const composed: States = [host.composer.preview(steering[0]), host.composer.preview(steering[1])];
  return {
    before,
    zones: { removed: [...new Set([...ended, ...stored.ended])].sort(), put },
    steering: composed,
    catalogs: next.state.catalogs ?? [],
    staleAtSecondaries: listZonesStaleAtSecondaries(...composed),
    findRows: findRowsIn(host.store.reader),
  };
}

export async function findZonesLostElsewhere(
  host: Previewer,
  state: DesiredState,
): Promise<string[]> {
  const { loaded } = host.configuration.state;

  // Before the first revision each server has its own files, and the revision replaces those of all
  // servers. So another server loses each of its `ownZones` that the new files lack. The zones that
  // this server has too are in the candidate.
  const fleet = loaded.revision === undefined ? await host.ask({ kind: "fleet" }) : null;
  const members = fleet?.kind === "answer" ? (fleet.value as ClusterDocument).members : [];
  const isLostElsewhere = (apex: string) =>
    !findZoneByApex(state, apex) && !findZoneByApex(loaded.state, apex);
  return members.flatMap(({ name, report }) =>
    warnOfRemovedZones(report?.ownZones?.filter(isLostElsewhere) ?? []).map(
      (line) => `${line} by ${name}`,
    ),
  );
}

/** Records that were changed at run time are lost with the file of their zone, unless the API has the zone. */
export function findLostRows(host: Host, { changed, withApi }: Comparison): string[] {
  const losesRows = ({ apex, path }: ChangedZone): boolean => {
    if (path !== null) return false;
    if (withApi && findZoneByApex(withApi, apex)?.isFromApi) return false;
    if (findZoneByApex(host.loop.core.desired, apex)?.isFromApi) return false;
    return hasRRsetRows(host.store.reader, apex);
  };
  return changed
    .filter(losesRows)
    .map(
      ({ apex }) =>
        `all changed records of ${apex} are dropped, because the zone has no file any more`,
    );
}
