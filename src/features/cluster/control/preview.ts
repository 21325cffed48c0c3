// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews a proposed revision: what it would do to answers, and to the changes made at run time.
 * Nothing is changed. An "export" is files that `azimuth export` wrote from the changes by API;
 * applying it moves the zones of the API into the files. `host` gives access to the parts of this
 * server.
 *
 * The review compares two states of the server, before and after the revision. Neither is the files
 * alone, because the API adds zones, settings and steered names. Those are rows of the store. Only
 * the zone files that change are read, in a separate thread.
 *
 * The result sorts its findings into lists:
 *   overridden  changes made at run time that the files replace
 *   losses      steered names that lose addresses
 *   harms       other warnings
 *   broken      findings that need `force`. With `node.requireForce`, losses and most harms are among them.
 */

import { setImmediate as turn } from "node:timers/promises";
import { firstLines } from "../../../base/common/list-text.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { withChanges } from "../../../base/common/sorted-list.ts";
import { treeDigest } from "../../../cluster/thread/files.ts";
import { addChainEnds, createZonesAfterChange } from "../../../reconciler/compile/next-zone.ts";
import { type NextConfig, readLoadedTree } from "../../../reconciler/compile/revision-files.ts";
import {
  createEmptyRevisionZones,
  type NextSignedZone,
  type NextZone,
  type RevisionZones,
  type RevisionZonesJob,
} from "../../../reconciler/compile/revision-zones.ts";
import { faultLine } from "../../../reconciler/desired/unserved-text.ts";
import { listZonesToResend } from "../../../reconciler/desired/wanted-transfers.ts";
import { reviewAliases } from "../../../reconciler/live-review/aliases.ts";
import { warnOfSteeredAwayRows } from "../../../reconciler/live-review/rows.ts";
import { childZones } from "../../../reconciler/live-review/signing.ts";
import { reviewInThread } from "../../../reconciler/live-review/thread.ts";
import {
  findLostAliasTargets,
  listOwnersToLookUp,
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
} from "../../../reconciler/review/addresses.ts";
import { mergeAliasEffects } from "../../../reconciler/review/aliases.ts";
import { warnOfForcedStates } from "../../../reconciler/review/changed-endpoints.ts";
import { readServedNames } from "../../../reconciler/review/served-names.ts";
import {
  isSigned,
  listSignedZonesToCheck,
  withChildren,
} from "../../../reconciler/review/signed-zones.ts";
import { warnOfIneffectiveSettings } from "../../../reconciler/review/zone-settings.ts";
import {
  listZonesWithUnknownRecords,
  reviewZones,
  warnOfRemovedCatalogs,
  warnOfRemovedZones,
  warnOfStaleSecondaries,
} from "../../../reconciler/review/zones.ts";
import type { Host, NextRevision } from "../../../reconciler/service-host/service.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import { createRevisionBounds } from "../../../state/config/bounds.ts";
import { checkStaleExport } from "../../../state/merge/after-export.ts";
import { settleHome } from "../../../state/merge/settings/exported-zones.ts";
import { zoneOfFiles } from "../../../state/merge/settings/home.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  HistoryRow,
  PreviewDocument,
} from "../../../state/revision/documents.ts";
import {
  applyTreeChanges,
  diffTrees,
  findFirstRevisionWithFiles,
  SHARED_CONFIG_NAME,
  type Tree,
  type TreeChanges,
} from "../../../state/revision/revision.ts";
import { createFailedReview } from "../../../state/revision/rollout.ts";
import { hasRRsetRows } from "../../../state/store/zone-rows.ts";
import { readPresentHealth } from "../../../steering/planning/answer-sources.ts";
import {
  apexOf,
  diffZones,
  findEnclosingZone,
  findZoneByApex,
} from "../../../steering/resource/changes.ts";
import { verifiesZonemd } from "../../../steering/resource/roles.ts";
import { sameNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import type { ExportRepair } from "../export-repair/control.ts";
import { reviewReturnToOldFiles, warnOfMixedVersions } from "../export-repair/review.ts";
import {
  type ChangedZone,
  listChangedZones,
  listReconfiguredZones,
  loadNextConfig,
} from "./changed-zones.ts";
import { reviewIgnoredZones } from "./ignored-zones.ts";
import { reviewServerFiles } from "./server-files.ts";

export interface Previewer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
  /** The repair of exports of version 0.3.0. Null unless this server is a voter. */
  readonly repair: ExportRepair | null;
}

/**
 * The `state` of the files, with the zones that the API has added or deleted. `ended` lists the
 * zones of the API that end, because they were taken out of an export.
 */
type WithApi = ReturnType<Host["storedZones"]["preview"]>;
type States = readonly [before: DesiredState, after: DesiredState];
type ZoneFilesJob = Omit<RevisionZonesJob, "stateFolder" | "served" | "bounds">;
type Comparison = ReturnType<typeof compareStates>;

/**
 * A result without findings. `missing` is for the digests of files that the caller must send before
 * a review is possible.
 */
const NO_FINDINGS: PreviewDocument = { overridden: [], broken: [], losses: [], missing: [] };
/** Lines in each list of the result. The rest is only counted. */
const LINES_MAX = 1000;

/**
 * Reviews the revision that `changes` would make. They map each changed path to its new digest, or
 * to null if the file is removed. `stagedRevision` is the number of that revision, if it is being
 * rolled out already.
 */
export async function previewRevisionChanges(
  host: Previewer,
  changes: TreeChanges,
  stagedRevision?: number,
): Promise<ClusterReply> {
  if (!host.data.node.cluster)
    return { kind: "unreachable", detail: "this server has no cluster", hasNoCluster: true };

  try {
    // Read the latest changes of the store first.
    host.store.poll();
    return { kind: "answer", value: await reviewRevision(host, changes, stagedRevision) };
  } catch (error) {
    const detail = reasonOf(error);
    if (!host.configuration.state.loaded.node.requireForce) return { kind: "refused", detail };

    // A revision that could not be reviewed may do any harm, so it needs `force` too.
    return {
      kind: "answer",
      value: { overridden: [], broken: createFailedReview(detail).warnings, missing: [] },
    };
  }
}

/** Like `previewRevisionChanges`, for a revision that is given as a complete list of files. */
export function previewFiles(host: Previewer, files: Tree): Promise<ClusterReply> {
  return previewRevisionChanges(host, diffTrees(readLoadedTree(host.stateFolder), files));
}

async function reviewRevision(
  host: Previewer,
  changes: TreeChanges,
  stagedRevision?: number,
): Promise<PreviewDocument> {
  const { configuration, services } = host;
  const { loaded } = configuration.state;
  const presentFiles = readLoadedTree(host.stateFolder);

  // Read the new configuration, unless only the contents of zone files change. Then `next` stays null.
  const configRead = mayChangeConfiguration(changes, presentFiles)
    ? await loadNextConfig(host, { changes })
    : null;
  if (configRead?.missing.length) return { ...NO_FINDINGS, missing: configRead.missing };
  if (configRead?.next === null) throw new Error("the new configuration has errors");

  // The merge with the changes by API has special rules for a rollback, and for a promotion (a
  // staged revision that goes to all clients). So it needs the numbers of those revisions.
  const nextFiles = applyTreeChanges(presentFiles, changes);
  const rollback = await reviewRollback(host, nextFiles);
  const isRollback = rollback.restores !== undefined;
  const revisionNumbers = { revision: stagedRevision, restores: rollback.restores };
  const next = configRead && {
    ...configRead.next,
    state: { ...configRead.next.state, ...revisionNumbers },
  };

  // Merge the new files with the changes by API. An exported zone that they lack returns to the API, with its names.
  await turn();
  const serviceReview = next && (await services.previewRevision(next));
  const comparison = compareStates(host, changes, loaded.state, next, serviceReview?.steering);
  const { stored, steering } = comparison;

  // Read the zone files that change.
  const zones = await reviewZoneFiles(host, buildZoneFilesJob(host, changes, comparison));
  if (zones.missing.length > 0) return { ...NO_FINDINGS, missing: zones.missing };

  // Collect the harms. `compose` adds what other services contribute, such as discovered endpoints.
  // `next`, `stored` and `steering` are all null if the configuration was not read.
  const { preview: compose } = host.composer;
  const composed: States | null = steering && [compose(steering[0]), compose(steering[1])];
  // Zones whose secondaries would keep old steered records.
  const staleSecondaries = composed ? findStaleSecondaries(host, composed, zones.edited) : [];
  // The findings about zones that are removed or get other settings.
  const zoneSettingsReview = next && (await reviewZoneList(host, next, stored!, steering![1]));
  const zoneHarms = [
    ...zones.rejected,
    ...(zoneSettingsReview?.harms ?? []),
    ...staleSecondaries,
    ...zones.harms,
  ];
  // A warning if the files are an export that cannot be merged exactly with later changes by API.
  const exportHarms = next ? checkStaleExport(host.store.reader, loaded.state, next.state) : [];

  const typesAfter = createTypeLookup(host, comparison.withApi ?? comparison.before, zones);
  const { losses, followed: lossesBehindCnames } = findAddressLosses(
    host,
    composed,
    typesAfter,
    zones,
  );
  // The edits of zone files that will not be served, because the API has taken their zone.
  const ignored = isRollback ? null : findIgnoredZones(host, loaded.state, comparison);
  // `unusable` has the errors for which this server would refuse the revision or a part of it, such
  // as a missing secret.
  const { unusable = [], warnings: lackingFiles = [] } = next
    ? reviewServerFiles(host, next, nextFiles)
    : {};
  // The warnings about ALIAS records that lose their target.
  const aliasWarnings = reviewLostAliasTargets(host, comparison, zones, typesAfter);
  const harms = [
    ...zoneHarms,
    ...exportHarms,
    ...lossesBehindCnames,
    ...rollback.harms,
    ...(ignored?.harms ?? []),
    ...unusable,
  ];

  // With `node.requireForce`, harms and losses go into `broken`. Without it, harms are only
  // warnings. The other findings below are always warnings.
  const needsForce = loaded.node.requireForce ? [...harms, ...losses] : [];
  const warnings = [
    ...(changes.size > 0 ? await warnOfMixedVersions(host, next?.state, isRollback) : []),
    ...(needsForce.length === 0 ? harms : []),
    ...aliasWarnings,
    ...(zoneSettingsReview?.idle ?? []),
    ...(ignored?.warnings ?? []),
    ...lackingFiles,
    ...(serviceReview?.warnings ?? []),
    ...rollback.warnings,
    ...(steering ? warnOfForcedStates(steering, host.loop.core.forced) : []),
  ];

  const overridden = [
    ...findOverriddenRows(host, comparison),
    ...(serviceReview?.overridden ?? []),
    ...zones.overridden,
  ];
  const broken = [...needsForce, ...(serviceReview?.broken ?? [])];
  return buildPreviewDocument({ overridden, broken, warnings, losses, unusable }, zones);
}

/**
 * Compares the server before and after the revision. `files` is the configuration in force, and
 * `next` the new one. `mergedSteering` has both with the pools and policies of the API, if a
 * service has merged them. In the result, `next`, `stored`, `withApi` and `steering` are null if
 * the new configuration was not read.
 */
function compareStates(
  host: Host,
  changes: TreeChanges,
  files: DesiredState,
  next: NextConfig | null,
  mergedSteering: States | undefined,
) {
  // The zones whose file changes.
  const changed = listChangedZones(host, changes, next);
  // `stored.state`, also called `withApi`, is the new configuration with the zones that the API has
  // added or deleted.
  const stored = next && host.storedZones.preview(next.state);
  const withApi = stored?.state ?? null;
  // The two states whose pools, policies and steered names are compared.
  const steering: States | null =
    withApi && (mergedSteering ?? [host.storedZones.preview(files).state, withApi]);

  // Compare all zones that are served, before and after.
  const before = host.loop.core.desired;
  const after = stored ? addApiZones(host, stored, mergedSteering?.[1]) : before;
  const zoneDifferences = diffZones(before, after);
  // The targets of ALIAS records that may disappear with the revision.
  const lostAliases = findLostAliasTargets(before, zoneDifferences, () =>
    host.services.aliasTargets().keys(),
  );
  // The names that begin or cease to be steered. Their record types must be looked up.
  const owners = steering ? listOwnersToLookUp(...steering) : [];
  // The zones whose steered names change. `put` lists the zones that are new or changed.
  const resteered = zoneDifferences.put.filter(
    ({ apex, steered }) => !sameNames(findZoneByApex(before, apex)?.steered ?? [], steered),
  );

  const states = { next, stored, withApi, steering, before, after };
  return { ...states, changed, zoneDifferences, lostAliases, owners, resteered };
}

/** Lists what the thread must read and check for the review of the zone files. */
function buildZoneFilesJob(host: Host, changes: TreeChanges, comparison: Comparison): ZoneFilesJob {
  const { next, withApi, steering, before, after } = comparison;
  const { changed, zoneDifferences, lostAliases, owners, resteered } = comparison;
  const zonesToRead = [
    ...keepServedZones(changed, before, after),
    ...listReconfiguredZones(host, changed, next, after),
  ];
  const allOwners = [...owners, ...lostAliases.owners];

  return {
    changes,
    zones: listNextZones(host, zonesToRead, [withApi ?? before, after], steering, allOwners),
    owners,
    steering: new Map(resteered.map(({ apex, steered }) => [apex, { steered }])),
    unknown: listZonesWithUnknownRecords(before, zoneDifferences),
    signed: listSignedZones(host, changed, after, next?.paths),
  };
}

/**
 * Finds the edits that will not be served, because the API has deleted their zone or created it
 * again.
 */
function findIgnoredZones(host: Host, present: DesiredState, { changed, next, after }: Comparison) {
  const files: States = [present, next?.state ?? present];
  const isInStore = (apex: string): boolean => host.storedZones.rowOf(apex) !== undefined;
  return reviewIgnoredZones(changed, files, after, isInStore);
}

/** Adds the lost targets to `zones.aliases`, and returns the warnings about all affected aliases. */
function reviewLostAliasTargets(
  host: Host,
  { lostAliases, after }: Comparison,
  zones: RevisionZones,
  typesAfter: RecordTypes,
) {
  mergeAliasEffects(zones.aliases, lostAliases.effects(typesAfter));
  const isServedAfter = (apex: string): boolean => findZoneByApex(after, apex) !== undefined;
  return reviewAliases(host, zones.aliases, isServedAfter);
}

/** Finds the records changed at run time whose zone loses its file, or whose name becomes steered. */
function findOverriddenRows(
  host: Host,
  { changed, withApi, before, zoneDifferences }: Comparison,
): string[] {
  const { recordTypes: typesBefore } = readServedNames(host.memory);
  return [
    ...findLostRows(host, changed, withApi),
    ...warnOfSteeredAwayRows(host.store.reader, before, zoneDifferences.put, typesBefore),
  ];
}

type Findings = Record<
  "overridden" | "broken" | "warnings" | "losses" | "unusable",
  readonly string[]
>;

/**
 * The reply calls the warnings `harms`. `rejected` is about zone files that the server would
 * refuse, and `findings` has all faults of the zone files that were read.
 */
function buildPreviewDocument(
  { overridden, broken, warnings, losses, unusable }: Findings,
  zones: RevisionZones,
): PreviewDocument {
  return {
    overridden: limitLines(overridden),
    broken: limitLines(broken),
    ...(warnings.length > 0 && { harms: limitLines(warnings) }),
    losses: limitLines(losses),
    ...(zones.rejected.length > 0 && { rejected: limitLines(zones.rejected) }),
    ...(unusable.length > 0 && { unusable: limitLines(unusable) }),
    ...(zones.faults.length > 0 && { findings: limitLines(zones.faults.map(faultLine)) }),
    missing: [],
  };
}

/** Adding or removing a file counts too, because each file in a zone folder is a zone. */
function mayChangeConfiguration(changes: TreeChanges, presentFiles: Tree): boolean {
  return changes.entries().some(([path, digest]) => {
    const isAddedOrRemoved = digest === null || !presentFiles.has(path);
    return path === SHARED_CONFIG_NAME || isAddedOrRemoved;
  });
}

/**
 * Files that were in force before are a rollback. `restores` is the first revision that had them,
 * and undefined for new files. `harms` and `warnings` come from the repair of exports, and are
 * empty without it.
 */
async function reviewRollback(host: Previewer, files: Tree) {
  const history = await host.ask({ kind: "history" });
  const revisions = history.kind === "answer" ? (history.value as readonly HistoryRow[]) : [];

  const digest = treeDigest(files);
  const findings =
    host.repair && (await reviewReturnToOldFiles(host, host.repair, revisions, digest));
  return {
    restores: findFirstRevisionWithFiles(revisions, digest),
    harms: [],
    warnings: [],
    ...findings,
  };
}

/**
 * Returns all zones that would be served: it applies the changes of the files to the zones that are
 * served now. So the zones that no file names remain. `withApiSteering` has zones with the steered
 * names of the API, which replace those of the files.
 */
function addApiZones(
  host: Host,
  { state: files, ended }: WithApi,
  withApiSteering?: DesiredState,
): DesiredState {
  const removed = [...diffZones(host.configuration.state.loaded.state, files).removed, ...ended];
  const endedApexes = new Set(ended);
  const put = [...files.zones, ...(withApiSteering?.zones ?? [])].filter(
    ({ apex }) => !endedApexes.has(apex),
  );

  return { ...files, zones: withChanges(host.loop.core.desired.zones, { removed, put }, apexOf) };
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
    return {
      apex,
      path,
      keepsFile,
      strict: (findZoneByApex(nextFiles, apex) ?? zone).strict,
      verifiesZonemd: verifiesZonemd(findZoneByApex(nextFiles, apex) ?? zone),
      children: childZones(after, apex).map(apexOf),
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
async function reviewZoneFiles(host: Host, job: ZoneFilesJob): Promise<RevisionZones> {
  if (job.zones.length + job.signed.length > 0) {
    const bounds = createRevisionBounds(host.configuration.state.loaded);
    return reviewInThread(host, "revisionZones", { ...job, bounds });
  }

  const findings = createEmptyRevisionZones();
  const served = { views: host.memory.table, root: currentRoot(host.memory.control) };
  addChainEnds(findings.ends, job.owners, createZonesAfterChange({ ...job, served }));
  return findings;
}

/**
 * Reviews the zones that are removed or get other settings. `state` is the new configuration, and
 * `steering` the same with the steered names of the API. In the result, `idle` has the warnings of
 * settings without an effect.
 */
async function reviewZoneList(
  host: Previewer,
  { state }: NextRevision,
  withApi: WithApi,
  steering: DesiredState,
): Promise<{ readonly harms: readonly string[]; readonly idle: readonly string[] }> {
  const { loaded } = host.configuration.state;

  // `ended` lists the zones that are lost because they leave the files. A zone without a row in the
  // store is always lost. One with a row is not, if the API has deleted it already (`zoneOfFiles`
  // finds none), or if it returns to the API (its row, updated for the new files by `settleHome`,
  // has settings).
  const ended = diffZones(loaded.state, state).removed.filter((apex) => {
    const row = host.storedZones.rowOf(apex);
    if (!row) return true;
    return zoneOfFiles(loaded.state, apex, row) && settleHome(state, apex, row).settings === null;
  });

  const before = host.configuration.desired();
  const served = readServedNames(host.memory);
  const put = diffZones(before, withApi.state).put.map((zone) => ({
    ...zone,
    steered: (findZoneByApex(steering, zone.apex) ?? zone).steered,
  }));
  const removed = [...new Set([...ended, ...withApi.ended])].sort();
  const harmsHere = [
    ...reviewZones(before, { removed, put }, served),
    ...warnOfRemovedCatalogs(
      before,
      { removed, put },
      (catalog) => host.catalogs.statusOf(catalog)?.members ?? 0,
    ),
  ];

  // Before the first revision each server has its own files, and the revision replaces those of all
  // servers. So another server loses each of its `ownZones` that the new files lack. The zones that
  // this server has too are covered above.
  const fleet = loaded.revision === undefined ? await host.ask({ kind: "fleet" }) : null;
  const members = fleet?.kind === "answer" ? (fleet.value as ClusterDocument).members : [];
  const isLostElsewhere = (apex: string) =>
    !findZoneByApex(state, apex) && !findZoneByApex(loaded.state, apex);
  const harmsElsewhere = members.flatMap(({ name, report }) =>
    warnOfRemovedZones(report?.ownZones?.filter(isLostElsewhere) ?? []).map(
      (line) => `${line} by ${name}`,
    ),
  );

  return {
    harms: [...harmsHere, ...harmsElsewhere],
    idle: warnOfIneffectiveSettings(before, put, served),
  };
}

/**
 * Finds zones whose steered records change without a new serial, so that secondaries keep the old
 * ones. Signed zones are left out, and so are the `edited` ones, which get other records too.
 */
function findStaleSecondaries(host: Host, steering: States, edited: ReadonlySet<string>): string[] {
  const { isSigned } = readServedNames(host.memory);
  const resent = listZonesToResend(...steering);
  return warnOfStaleSecondaries(resent.filter((apex) => !edited.has(apex) && !isSigned(apex)));
}

/** The record types of a name after the revision: from its new file if that was read, or else from the table. */
function createTypeLookup(host: Host, state: DesiredState, { types }: RevisionZones): RecordTypes {
  const { recordTypes } = readServedNames(host.memory);
  return (owner) => types.get(owner) ?? (findEnclosingZone(state, owner) ? recordTypes(owner) : []);
}

/**
 * Finds the names that lose addresses. In `losses` any CNAME counts as an address; a staged
 * revision is refused for these. `followed` has the further losses that appear when CNAMEs are
 * followed to their end; those are only harms. `repointed` lists the names whose CNAME or ALIAS
 * gets another target. `states` is null if the configuration is unchanged.
 *
 * Example: the steered name www becomes a CNAME to a name without addresses. That is in `followed`, not in `losses`.
 */
function findAddressLosses(
  { memory, loop: { core } }: Host,
  states: States | null,
  recordTypes: RecordTypes,
  { ends, repointed }: RevisionZones,
): { readonly losses: readonly string[]; readonly followed: readonly string[] } {
  const [before, after] = states ?? [core.desired, core.desired];
  const getHealth = () => readPresentHealth(core);
  const repointedLosses = reviewRepointed(repointed, [before, after], getHealth, Date.now());
  if (states === null) return { losses: [], followed: repointedLosses };

  const oldNames = { ...readServedNames(memory), state: before };
  const newNames = { state: after, recordTypes, endOf: (owner: string) => ends.get(owner) };
  // With `true`, CNAME and ALIAS records are not followed.
  const losses = reviewAddresses(oldNames, newNames, getHealth(), Date.now(), true);

  // `ends` has the end of each chain of such records. This second pass follows them.
  const allLosses =
    ends.size === 0 ? [] : reviewAddresses(oldNames, newNames, getHealth(), Date.now());
  const furtherLosses = allLosses.filter((line) => !losses.includes(line));
  return { losses, followed: [...repointedLosses, ...furtherLosses] };
}

/** Records that were changed at run time are lost with the file of their zone, unless the API has the zone. */
function findLostRows(
  host: Host,
  changed: readonly ChangedZone[],
  after: DesiredState | null,
): string[] {
  // A path of null means that the zone has no file in the next revision.
  const losesRows = ({ apex, path }: ChangedZone): boolean => {
    if (path !== null) return false;
    if (after && findZoneByApex(after, apex)?.isFromApi) return false;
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

const limitLines = (lines: readonly string[]): string[] => firstLines(lines, LINES_MAX);
