// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the state with which one surviving server continues a cluster that has lost its majority.
 */

import type { SnapshotMeta } from "../raft/types.ts";
import { currentRevision, pruneRevisions, type SavedCluster, stagedRevision } from "./changes.ts";
import { pickFilesOrigin } from "./revision.ts";
import { moveRollout } from "./rollout.ts";

/**
 * After a recovery, revision numbers continue at a multiple of this, and at least half of it ahead.
 */
const NUMBER_STEP = 1000;

/**
 * Returns the number of the first revision of the recovered cluster, or 0 if there is no revision
 * to continue. It must be well ahead, because followers refuse health data of a lower revision than
 * they have seen, and they may have seen revisions that are lost.
 */
export function chooseRecoveryRevision(
  { revisions }: Pick<SavedCluster, "revisions">,
  minimum = 0,
): number {
  if (currentRevision(revisions) === undefined) return 0;
  return Math.max(minimum, skipRevisionNumbers(revisions.at(-1)!.number));
}

export function skipRevisionNumbers(last: number): number {
  return Math.ceil(last / NUMBER_STEP + 0.5) * NUMBER_STEP;
}

export interface Recovered {
  /** The name of the surviving server. */
  readonly name: string;
  readonly lost: readonly { readonly name: string; readonly address: string }[];
  readonly revision: number;
  /** Where the new log begins. */
  readonly snapshot: SnapshotMeta;
  readonly author: string;
  readonly request: string;
  readonly atMs: number;
}

/**
 * Returns the state after the recovery. History and drains are kept, the files in force become a
 * new revision, and a running rollout is withdrawn.
 */
export function buildRecoveredState(state: SavedCluster, recovered: Recovered): SavedCluster {
  const { lost, snapshot, author, atMs } = recovered;
  const kept = state.servers.filter(
    ({ name }) => !lost.some((lostServer) => lostServer.name === name),
  );
  return {
    index: snapshot.index,
    snapshot,
    recoveredTerm: snapshot.term,
    revisions: buildRecoveredRevisions(state, recovered),
    servers: [
      ...kept,
      ...lost.map((lostServer) => ({ ...lostServer, removed: true, isLost: true, author, atMs })),
    ],
    forced: state.forced,
  };
}

function buildRecoveredRevisions(
  state: SavedCluster,
  { name, revision, author, request, atMs }: Recovered,
): SavedCluster["revisions"] {
  const current = currentRevision(state.revisions);
  const staged = stagedRevision(state);
  let { revisions } = state;

  if (staged !== null) {
    const move = { revision: staged.number, step: staged.rollout.step, percent: 0, author, atMs };
    const reason = "the cluster was recovered";
    const rollout = moveRollout(staged.rollout, { ...move, reason }, request);
    revisions = revisions.with(-1, { ...staged, rollout });
  }

  if (current === undefined) return revisions;
  const reason = `recovery on ${name}, with the files of revision ${current.number}`;
  const number = Math.max(revision, revisions.at(-1)!.number + 1);
  return pruneRevisions([
    ...revisions,
    {
      number,
      atMs,
      author,
      reason,
      request,
      tree: current.tree,
      ...pickFilesOrigin(current),
    },
  ]);
}
