// SPDX-License-Identifier: Apache-2.0
/**
 * Makes this server a cluster of its own, after the majority of the servers is lost for good.
 *
 * Followers and returning servers may have seen more of the old cluster than this one. So the new cluster
 * continues far above every number by which they order what they get. Index, term and the version of the
 * store come from the clock, so that a second recovery from the same backup is above the first.
 *
 * Invariants
 *   X1  All entries of the old log are applied first: one that is not known to be committed may have
 *       been acknowledged by another server.
 *   X2  The old log goes first, and the new one comes last. In between the server takes part in nothing,
 *       so a recovery that was interrupted can be repeated.
 *   X3  The new log has a new id, so no server of the old cluster has a history in common with it.
 */

import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { listenText } from "../../state/config/listen.ts";
import type { SnapshotMeta } from "../../state/raft/types.ts";
import { recoveredNumber, recoveredState } from "../../state/revision/recovery.ts";
import { type RaisedSerial, raiseSerials } from "../../state/store/raise-serials.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { openStoreWriter } from "../../state/store/writer.ts";
import { type Roster } from "../identity/roster.ts";
import { type Publishing } from "../publish/publishing.ts";
import { expectFollowers } from "../publish/saved-absences.ts";
import { raisedVersion } from "../store/file.ts";
import { writeMark } from "../store/mark.ts";
import { type ClusterView, isOutsider, troubleOf } from "../thread/status.ts";
import { openStore } from "../thread/store.ts";
import { beginLogFile } from "./log-file.ts";

/** A server that runs is connected by then, after this one has started. Milliseconds. */
export const CONNECTED_MS = 5000;

/** Over the socket of the cluster only, and not by the API. It is answered with a `RecoveryPlan`. */
export interface RecoverQuestion {
  readonly kind: "recover";
  /** Not given: only the plan is wanted. */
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
  /** Those that the new cluster knows. Not given by earlier versions. */
  readonly followers?: readonly string[];
}

export type Recovery = RecoveryPlan &
  NonNullable<RecoverQuestion["order"]> & { readonly term: number };

/** Throws the reason if this server must not begin a cluster. */
export function planRecovery(view: ClusterView, revisionMin: number): RecoveryPlan {
  const refusal = refusalOf(view);
  if (refusal !== "") throw new Error(refusal);
  const { name, servers, statuses, state } = view;
  // One that waits with an empty log is taken in at once.
  const lost = servers
    .filter((one) => one.name !== name && statuses.get(one.name)?.isMember !== false)
    .map((one) => ({ name: one.name, address: listenText(one.address) }));
  return { name, lost, revision: recoveredNumber(state, revisionMin) };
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

function refusalOf(view: ClusterView): string {
  const { name, raft, own, servers, statuses, state } = view;
  if (view.diskTrouble) return `${name} cannot be recovered, because ${view.diskTrouble}`;
  if (view.portTrouble) return view.portTrouble;
  const isLeftOut = view.refusedBy.size > 0 || !servers.some((one) => one.name === name);
  if (isLeftOut || isOutsider(view))
    return `${name} cannot be recovered, because the other servers continue without it: ${troubleOf(view)}`;

  // Before the first revision a backup has only the store, so a restored founder has begun a cluster by itself.
  // Its serials are still those of the backup.
  if (servers.length === 1 && state.revisions.length === 0) return "";

  const members = [[name, own] as const, ...statuses].filter(([, one]) => one.isMember);
  if (raft.leader !== "" || members.length * 2 > servers.length) {
    const names = members.map(([one]) => one).sort();
    return `the cluster has a majority (${names.join(", ")}), and needs no recovery. \`azimuth fleet remove\` removes a server that is gone`;
  }
  if (!own.isMember && state.index === 0) {
    return `${name} has no data of the cluster: run this command on a server that has the data, or restore a backup first`;
  }
  const reached = Math.max(own.history?.committed.index ?? 0, state.index);
  const ahead = members.find(([, one]) => (one.history?.committed.index ?? 0) > reached);
  return ahead === undefined
    ? ""
    : `${ahead[0]} has later changes than ${name}: run this command on ${ahead[0]}`;
}

/** X2. Nothing else may use the folder meanwhile. */
export async function beginAnew(stateFolder: string, recovery: Recovery): Promise<void> {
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
  await writeMark(stateFolder, { history: id, position: index, fence: index, version });
  await store.install(
    recoveredState(store.state, { ...recovery, snapshot, atMs, request: incarnation }),
  );
  await store.show();
  await expectFollowers(stateFolder, recovery.followers ?? []);
  await beginLogFile(logFolder, {
    incarnation,
    hardState: { term, vote: "" },
    snapshot,
    entries: [],
  });
}

/** Returns the new version. */
function continueStore(folder: string, position: number, raises: readonly RaisedSerial[]): number {
  const reader = openStoreReader(folder);
  const writer = openStoreWriter(folder, true);
  try {
    const { version, digest } = reader.head();
    writer.merge([], { version: raisedVersion(version), digest }, position);
    raiseSerials(folder, raises);
    return reader.head().version;
  } finally {
    reader.close();
    writer.close();
  }
}
