// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth fleet recover`: makes this server a cluster of its own, after the majority of
 * the servers is lost for good.
 *
 * Followers and returning servers may have seen more of the old cluster than this server has. So
 * the new cluster starts far above every number by which they order messages. Index, term and the
 * version of the store come from the clock, so that a second recovery from the same backup is above
 * the first.
 *
 * Invariants
 *   X1  All entries of the old log are applied first: one that is not known to be committed may have
 *       been acknowledged by another server.
 *   X2  The old log is deleted first, and the new one is written last. In between the server takes
 *       part in nothing, so an interrupted recovery can be repeated.
 *   X3  The new log has a new id, so no server of the old cluster has a history in common with it.
 */

import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { listenText } from "../../state/config/listen.ts";
import type { SnapshotMeta } from "../../state/raft/types.ts";
import { buildRecoveredState, chooseRecoveryRevision } from "../../state/revision/recovery.ts";
import { type RaisedSerial, raiseSerials } from "../../state/store/raise-serials.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { openStoreWriter } from "../../state/store/writer.ts";
import { type Roster } from "../identity/roster.ts";
import { type Publishing } from "../publish/publishing.ts";
import { expectFollowers } from "../publish/saved-absences.ts";
import { raisedVersion } from "../store/file.ts";
import { writeMark } from "../store/mark.ts";
import { type ClusterView, describeClusterTrouble, isOutsider } from "../thread/status.ts";
import { openStore } from "../thread/store.ts";
import { beginLogFile } from "./log-file.ts";

/** Within this time after its start, this server is connected to every other running server. */
export const CONNECTED_MS = 5000;

/**
 * Accepted only on the socket of the cluster thread, not by the API. The reply is a `RecoveryPlan`.
 */
export interface RecoverQuestion {
  readonly kind: "recover";
  /** Carries out the recovery. Without it, only the plan is returned. */
  readonly order?: { readonly author: string; readonly raises: readonly RaisedSerial[] };
  /** The new revision gets this number at least. */
  readonly revisionMin: number;
}

export interface RecoveryPlan {
  readonly name: string;
  /** The number of the new revision; 0 if there is no revision to continue. */
  readonly revision: number;
  /** The servers that are removed. */
  readonly lost: readonly { readonly name: string; readonly address: string }[];
  /** The followers that the new cluster knows. */
  readonly followers: readonly string[];
}

/** A plan with the order to carry it out, and this server's last Raft term. */
export type Recovery = RecoveryPlan &
  NonNullable<RecoverQuestion["order"]> & { readonly term: number };

/** Throws the reason if this server must not be recovered. */
export function planRecovery(
  view: ClusterView,
  revisionMin: number,
): Omit<RecoveryPlan, "followers"> {
  const refusal = findRecoveryObstacle(view);
  if (refusal !== "") throw new Error(refusal);

  const { name, servers, statuses, state } = view;
  // A reachable server with an empty log is not removed, because it joins the new cluster at once.
  const lost = servers
    .filter((server) => server.name !== name && statuses.get(server.name)?.isMember !== false)
    .map((server) => ({ name: server.name, address: listenText(server.address) }));
  return { name, lost, revision: chooseRecoveryRevision(state, revisionMin) };
}

export function listFollowers(
  roster: Roster | undefined,
  publishing: Publishing,
): readonly string[] {
  const followers = roster
    ? [...roster.members.values()].filter(
        ({ role, isRemoved }) => role === "follower" && !isRemoved,
      )
    : [...publishing.followers(), ...publishing.absent()];
  return followers.map(({ name }) => name).sort();
}

/** Returns why this server must not be recovered; "" if it may. */
function findRecoveryObstacle(view: ClusterView): string {
  const { name, raft, own, servers, statuses, state } = view;
  if (view.diskTrouble) return `${name} cannot be recovered, because ${view.diskTrouble}`;
  if (view.portTrouble) return view.portTrouble;

  const isLeftOut = view.refusedBy.size > 0 || !servers.some((server) => server.name === name);
  if (isLeftOut || isOutsider(view))
    return `${name} cannot be recovered, because the other servers continue without it: ${describeClusterTrouble(view)}`;

  // Before the first revision, a backup has only the store, so a restored single server has already
  // bootstrapped a cluster by itself. It may be recovered anyway, because its serials are still
  // those of the backup.
  if (servers.length === 1 && state.revisions.length === 0) return "";

  // The reachable servers that have a Raft log, including this one.
  const members = [[name, own] as const, ...statuses].filter(([, status]) => status.isMember);
  if (raft.leader !== "" || members.length * 2 > servers.length) {
    const names = members.map(([memberName]) => memberName).sort();
    return `the cluster has a majority (${names.join(", ")}), and needs no recovery. \`azimuth fleet remove\` removes a server that is gone`;
  }

  if (!own.isMember && state.index === 0) {
    return `${name} has no data of the cluster: run this command on a server that has the data, or restore a backup first`;
  }

  const ownIndex = Math.max(own.history?.committed.index ?? 0, state.index);
  const ahead = members.find(([, status]) => (status.history?.committed.index ?? 0) > ownIndex);
  return ahead === undefined
    ? ""
    : `${ahead[0]} has later changes than ${name}: run this command on ${ahead[0]}`;
}

/**
 * Rewrites the state folder for the new cluster, in the order of X2. Nothing else may use the
 * folder meanwhile.
 */
export async function writeRecoveredCluster(
  stateFolder: string,
  recovery: Recovery,
): Promise<void> {
  const store = await openStore(stateFolder);
  const atMs = Date.now();
  const incarnation = randomBytes(8).toString("hex");
  const id = `${recovery.name}/${incarnation}`;
  const snapshot: SnapshotMeta = {
    index: raisedVersion(store.state.index),
    term: Math.max(recovery.term + 1, Math.floor(atMs / 1000)),
    members: { voters: [id], learners: [] },
  };
  const { index, term } = snapshot;

  const logFolder = join(stateFolder, "cluster/log");
  rmSync(logFolder, { recursive: true, force: true });

  const version = continueStore(stateFolder, index, recovery.raises);
  // The mark ties the file of the store to the new log (../store/mark.ts).
  await writeMark(stateFolder, { history: id, position: index, fence: index, version });
  await store.install(
    buildRecoveredState(store.state, { ...recovery, snapshot, atMs, request: incarnation }),
  );
  // Puts the files of the revision in place.
  await store.show();
  await expectFollowers(stateFolder, recovery.followers);

  await beginLogFile(logFolder, {
    incarnation,
    hardState: { term, vote: "" },
    snapshot,
    entries: [],
  });
}

/** Raises the version of the store and the serials of zones. Returns the new version. */
function continueStore(folder: string, position: number, raises: readonly RaisedSerial[]): number {
  const reader = openStoreReader(folder);
  // `true`: each change is on disk when its call returns.
  const writer = openStoreWriter(folder, true);
  try {
    const { version, digest } = reader.head();
    // A merge without rows changes only the version and the position in the log.
    writer.merge([], { version: raisedVersion(version), digest }, position);
    raiseSerials(folder, raises);
    return reader.head().version;
  } finally {
    reader.close();
    writer.close();
  }
}
