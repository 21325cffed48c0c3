// SPDX-License-Identifier: Apache-2.0
/**
 * The Raft backend of the cluster thread (../thread/run.ts). It connects the Raft core (src/state/raft) to the log
 * on disk, to the other servers, and to the state that committed entries change. assemble.ts creates the
 * parts, and `openBackend` presents them as a `Backend`.
 *
 * The cluster has its own thread, because a leader that is late by a third of a second is replaced.
 *
 * Among new servers, the first by name bootstraps the cluster, once all others are reachable and
 * none of them has a log. Before the others answer, they drop all messages that the first server
 * may have sent before a restart (C2 of peers.ts). So a second cluster cannot arise.
 */

import { setTimeout as pause } from "node:timers/promises";
import type { RaftCommand } from "../../runtime/threads/cluster-messages.ts";
import { currentMembersOf, lastIndex } from "../../state/raft/log.ts";
import type { Raft } from "../../state/raft/state.ts";
import { decodeCommand } from "../store/raft-entries.ts";
import type { RaftReplica } from "../store/raft-replica.ts";
import { surveyOverRaft } from "../survey/thread.ts";
import type { Backend, Post, ThreadContext } from "../thread/backend.ts";
import { createDrainFetcher } from "../thread/catch-up.ts";
import type { Figures } from "../thread/figures.ts";
import { everySecond } from "../thread/pulse.ts";
import { type OnCommand, runBackend } from "../thread/run.ts";
import { type ClusterView, clusterDocument, findLatestRevisionNumber } from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import { assemble, now, resumeIfLost } from "./assemble.ts";
import type { RaftThreadData } from "./connect.ts";
import type { Driver } from "./driver.ts";
import { awaitDismissal, changeServer, checkMembers } from "./membership.ts";
import type { PeerQuestion } from "./peer-questions.ts";
import { CONNECTED_MS, listFollowers, planRecovery, writeRecoveredCluster } from "./recover.ts";

/** Runs until the command `stop`. A recovery closes the backend, rewrites its files, and opens a new one. */
export async function runRaft(
  data: RaftThreadData,
  post: Post,
  onCommand: OnCommand,
): Promise<void> {
  // The command handler of the current backend; null before the first.
  let handle: ((command: RaftCommand) => void) | null = null;
  let isStopped = false;

  // Commands go to the current backend. The main thread repeats its reports to each new backend,
  // but it sends `stop` only once. So a `stop` that arrives during a recovery is remembered for the
  // next backend.
  const onBackendCommand: OnCommand = (next) => {
    const isFirst = handle === null;
    handle = next;
    if (isStopped) next({ kind: "stop" });

    if (!isFirst) return;
    onCommand((command) => {
      isStopped ||= command.kind === "stop";
      handle!(command);
    });
  };

  // Each round runs one backend. It ends with null after `stop`, or with a recovery to carry out.
  for (;;) {
    const recovery = await runBackend(data, post, onBackendCommand, (context) =>
      openBackend(data, context),
    );
    if (recovery === null) return;

    handle = () => {};
    await writeRecoveredCluster(data.stateFolder, recovery);
    post({ kind: "store-changed" });
  }
}

async function openBackend(data: RaftThreadData, context: ThreadContext): Promise<Backend> {
  const { store, log, post } = context;
  const savedAtStart = store.state.index;
  const parts = await assemble(data, context);
  const { services, knowledge, driver, peers, disk, replica, admission } = parts;
  const { view } = knowledge;

  const fetchDrains = createDrainFetcher(peers.ask, post, services.rollout.unload);
  return {
    ...services,
    replica,
    vantages: parts.vantages,
    vault: parts.vault,
    publishing: parts.publishing,
    signers: { statuses: () => view().statuses, ask: peers.ask },
    others: surveyOverRaft(peers.ask),
    sendLoadNote: (note) => peers.askAll({ kind: "load", note } satisfies PeerQuestion),
    onServed: parts.onServed,
    document: () => clusterDocument(view()),
    trouble: () => clusterDocument(view()).trouble,
    lacksPort: () => peers.portTrouble() !== "",
    isConnected: () => driver.raft.leader !== "",
    admission,
    async changeServer(change) {
      // With a roster, `admission` makes the change, because the roster must change too.
      const done = await (admission?.changeServer(change) ??
        changeServer(change, services.changes, view()));
      if (change.removed && change.name !== data.name)
        await awaitDismissal(change.name, () => knowledge.connected(), peers);
      return done;
    },
    async planRecovery(revisionMin) {
      // Just after a start the other servers only seem lost, so they get time to connect.
      const waitMs = Math.min(view().startedAtMs + CONNECTED_MS - Date.now(), CONNECTED_MS);
      if (waitMs > 0) await pause(waitMs);

      const followers = listFollowers(data.cluster.roster, parts.publishing);
      return { ...planRecovery(view(), revisionMin), followers };
    },
    startTimer: everySecond,
    poll() {
      const current = view();
      admission?.poll(peers);

      const canChangeMembers = driver.raft.leader !== "" && !current.portTrouble;
      if (canChangeMembers) {
        knowledge.moves.poll({
          confirm: replica.confirm,
          changeServer: services.changes.changeServer,
        });
      }
      peers.follow(knowledge.connected(current));

      knowledge.checkHistory(current);
      resumeIfLost(driver, current, savedAtStart, log);
      checkMembers(driver, current, now());
      replica.poll();

      // A server that cannot write its log applies no entries, but it must still follow drains.
      if (current.diskTrouble) fetchDrains(current).catch(() => {});
      return collectFigures(driver, current);
    },
    async close(isForGood) {
      // A leader hands over to a reachable voter, so that the cluster need not wait for an election.
      const reachable = [...view().statuses.values()].map(({ id }) => id);
      const successor = currentMembersOf(driver.raft.log).voters.find((id) =>
        reachable.includes(id),
      );
      await driver.stop(successor ?? null, disk.close);

      // `isForGood`: a recovery follows, which replaces this log.
      if (isForGood) await applyWholeLog(driver.raft, store, replica);
      await Promise.all([replica.close(), peers.close()]);
    },
  };
}

/** Applies uncommitted entries too, because a lost server may have acknowledged them (X1 of recover.ts). */
async function applyWholeLog({ log }: Raft, store: Store, replica: RaftReplica): Promise<void> {
  for (const entry of log.entries) {
    const command = decodeCommand(entry);
    if (command !== null) await store.apply(entry.index, command);
  }
  await replica.finish(lastIndex(log));
}

function collectFigures(
  driver: Driver,
  { servers, raft, state, own, statuses }: ClusterView,
): Partial<Figures> {
  return {
    isLeader: raft.role === "leader" ? 1 : 0,
    actsForAll: raft.role === "leader" ? 1 : 0,
    hasLeader: raft.leader === "" ? 0 : 1,
    term: raft.term,
    commit: raft.commit,
    applied: driver.applied(),
    leaderChanges: driver.leaderChanges(),
    servers: servers.length,
    reachable: 1 + statuses.size,
    revision: findLatestRevisionNumber(state, statuses),
    inForce: own.revision,
  };
}
