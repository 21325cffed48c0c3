// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews a proposed revision: what it would do to answers, and to the changes made at run time.
 * Nothing is changed. An "export" is files that `azimuth export` wrote from the changes by API;
 * applying it moves the zones of the API into the files. `host` gives access to the parts of this
 * server.
 *
 * The review compares two states of the server, before and after the revision (preview-states.ts).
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
import { treeDigest } from "../../../cluster/thread/files.ts";
import { readLoadedTree } from "../../../reconciler/compile/revision-files.ts";
import type { RevisionZones } from "../../../reconciler/compile/revision-zones.ts";
import { faultLine } from "../../../reconciler/desired/unserved-text.ts";
import { describeServed } from "../../../reconciler/live-review/served.ts";
import { beginReview } from "../../../reconciler/review/review.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { checkExportLine } from "../../../state/merge/configuration.ts";
import type {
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
import type { DesiredState } from "../../../steering/resource/types.ts";
import { loadNextConfig } from "./changed-zones.ts";
import { reviewIgnoredZones } from "./ignored-zones.ts";
import { type Comparison, compareStates, type Previewer, type States } from "./preview-states.ts";
import {
  buildZoneFilesJob,
  describeCandidate,
  findLostRows,
  findZonesLostElsewhere,
  reviewZoneFiles,
} from "./preview-zones.ts";
import { reviewServerFiles } from "./server-files.ts";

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
    host.store.poll();
    return { kind: "answer", value: await reviewRevision(host, changes, stagedRevision) };
  } catch (error) {
    // A revision that could not be reviewed may do any harm.
    const { warnings } = createFailedReview(reasonOf(error));
    const list = host.configuration.state.loaded.node.requireForce ? "broken" : "harms";
    return { kind: "answer", value: { ...NO_FINDINGS, [list]: warnings } };
  }
}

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
  const restores = await findRestored(host, nextFiles);
  const isRollback = restores !== undefined;
  const revisionNumbers = { revision: stagedRevision, restores };
  const next = configRead && {
    ...configRead.next,
    state: { ...configRead.next.state, ...revisionNumbers },
  };

  // Merge the new files with the changes by API. An exported zone that they lack returns to the API, with its names.
  await turn();
  const serviceReview = next && (await services.previewRevision(next));
  const comparison = compareStates(host, changes, loaded.state, next, serviceReview?.steering);
  const review = beginReview(
    describeServed(host, host.loop.core),
    describeCandidate(host, comparison),
  );

  const job = { ...buildZoneFilesJob(host, changes, comparison, review.owners), isRollback };
  const zones = await reviewZoneFiles(host, job);
  if (zones.missing.length > 0) return { ...NO_FINDINGS, missing: zones.missing };

  const outdated = new Set(job.zones.flatMap(({ apex, keepsFile }) => (keepsFile ? [] : apex)));
  const findings = review.finish({ ...zones, endOf: (owner) => zones.ends.get(owner), outdated });
  const { losses } = findings;

  // What only a revision can do.
  const ignored = isRollback ? null : findIgnoredZones(host, loaded.state, comparison);
  const { unusable = [], warnings: lackingFiles = [] } = next
    ? reviewServerFiles(host, next, nextFiles)
    : {};
  const harms = [
    ...zones.rejected,
    ...findings.harms,
    ...(next ? await findZonesLostElsewhere(host, next.state) : []),
    ...(next ? checkExportLine(host.store.reader, next.state) : []),
    ...(ignored?.harms ?? []),
    ...unusable,
  ];

  // With `node.requireForce`, harms and losses go into `broken`. Without it, harms are only warnings.
  const needsForce = loaded.node.requireForce ? [...harms, ...losses] : [];
  const warnings = [
    ...(needsForce.length === 0 ? harms : []),
    ...findings.warnings,
    ...(ignored?.warnings ?? []),
    ...lackingFiles,
    ...(serviceReview?.warnings ?? []),
  ];

  const overridden = [
    ...findLostRows(host, comparison),
    ...findings.overridden,
    ...(serviceReview?.overridden ?? []),
    ...zones.overridden,
  ];
  const broken = [...needsForce, ...(serviceReview?.broken ?? [])];
  return buildPreviewDocument({ overridden, broken, warnings, losses, unusable }, zones);
}

function findIgnoredZones(host: Host, present: DesiredState, { changed, next, after }: Comparison) {
  const files: States = [present, next?.state ?? present];
  const isInStore = (apex: string): boolean => host.storedZones.rowOf(apex) !== undefined;
  return reviewIgnoredZones(changed, files, after, isInStore);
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

/** The first revision that had these files in force, which makes them a rollback; undefined for new files. */
async function findRestored(host: Previewer, files: Tree): Promise<number | undefined> {
  const history = await host.ask({ kind: "history" });
  const revisions = history.kind === "answer" ? (history.value as readonly HistoryRow[]) : [];

  return findFirstRevisionWithFiles(revisions, treeDigest(files));
}

const limitLines = (lines: readonly string[]): string[] => firstLines(lines, LINES_MAX);
