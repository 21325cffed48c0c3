// SPDX-License-Identifier: Apache-2.0
/** Creates the parts of the Raft backend (run.ts), and applies committed entries to them. */

import { join } from "node:path";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { lastIndex, snapshotAt, termAt } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import { createRaft, leads } from "../../state/raft/raft.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Entry, Message, Timing } from "../../state/raft/types.ts";
import { findCompactableIndex } from "../../state/revision/changes.ts";
import { createRemovalCheck } from "../identity/roster.ts";
import { openRaftVault } from "../keys/raft-vault.ts";
import { publishByRaft } from "../publish/publishing.ts";
import { decodeCommand } from "../store/raft-entries.ts";
import {
  createRaftReplica,
  type RaftReplica,
  type RaftReplicaOptions,
} from "../store/raft-replica.ts";
import { describeStoreStatus } from "../store/replica.ts";
import { createServices, type Post, type ThreadContext } from "../thread/backend.ts";
import { type CatchUp, createCatchUp } from "../thread/catch-up.ts";
import { createClusterClock, createPeerTime } from "../thread/clock.ts";
import { createDisk, type Disk } from "../thread/disk.ts";
import { createKnowledge } from "../thread/knowledge.ts";
import { createNotifier, createTurns, type Notifier } from "../thread/notifier.ts";
import { type ClusterView, isOutsider, type ServedReport } from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import { createVantageBoard } from "../thread/vantages.ts";
import { connect, openJoins, type RaftThreadData } from "./connect.ts";
import { createDriver, type Driver } from "./driver.ts";
import { createGatherer } from "./gather.ts";
import { findResumePoint } from "./history.ts";
import { installSnapshotFrom } from "./install.ts";
import { createPartJoiner } from "./large-batches.ts";
import { openLogFile } from "./log-file.ts";
import { openLogOrigin } from "./log-origin.ts";
import { type AskPeer, createLeadership, type PeerQuestion } from "./peer-questions.ts";
import type { Peers } from "./peers.ts";
import { createSubmitter, type Submitter } from "./submit.ts";

/**
 * With `lan`, a silent leader is replaced in 0.4 s, and one whose process has ended is replaced at
 * once. An idle cluster spends most of its time on heartbeats, so `electionMs` spans only two of
 * them.
 */
const TIMINGS: Readonly<Record<RaftCluster["profile"], Timing>> = {
  lan: { electionMs: 300, spreadMs: 150, heartbeatMs: 150, snapshotMs: 30_000 },
  wan: { electionMs: 1000, spreadMs: 1000, heartbeatMs: 150, snapshotMs: 60_000 },
};

export const now = (): number => performance.now();

/**
 * Creates all parts. When it returns, the server takes part in the cluster.
 *
 * The parts depend on each other in circles, so some get functions that refer to parts created
 * further down. The connections come last, and `peers` is null until then. `store` holds the
 * revisions of the configuration. `replica` applies the changes made at run time to `storeFile`.
 * `board` collects metrics. A "vantage" is the probe results of one server.
 */
export async function assemble(data: RaftThreadData, context: ThreadContext) {
  const { name, cluster } = data;
  const { store, storeFile, log, board, post, bulk } = context;
  const { state } = store;

  const disk = createDisk(log);
  const { file, origin, raft } = await openRaft(data, state.index, board.synced, disk);
  const catchUp = createCatchUp(raft);

  let peers: Peers | null = null;
  const readLiveState = () => ({
    peers,
    vantage: vantages.own(),
    stage: services.rollout.own(),
    store: describeStoreStatus(storeFile),
  });
  const knowledge = createKnowledge({
    ...data,
    state,
    raft,
    origin,
    log,
    disk,
    present: readLiveState,
  });
  // `view` returns the cluster as this server sees it, and `own` its status. `passes` filters Raft
  // messages by the checks of history.ts.
  const { view, own, passes } = knowledge;
  const { files } = cluster;
  const peerTime = createPeerTime(name, view, () => peers);
  const clock = createClusterClock(peerTime, post, log);

  const isRemoved = createRemovalCheck(cluster.roster, storeFile);
  const publishing = publishByRaft({
    ...context,
    name,
    files,
    stateFolder: data.stateFolder,
    raft,
    clock,
    isRemoved,
    peers: () => peers,
  });
  const notifier = createNotifier(store, publishing.announce(post), post, () => replica.settled());
  const inTurn = createTurns();
  // `true`: the state is built from entries, so it is not announced if a catch-up was interrupted.
  await notifier.begin(true);

  const connected = Promise.withResolvers<Peers>();
  const driver = createDriver({
    raft,
    log: file,
    now,
    fail,
    onLate: board.late,
    isPaused: () => disk.trouble() !== "",
    send: (message) => passes(message) && peers?.send(serverOf(message.to), message),
    /**
     * The log may be compacted only as far as neither the revisions nor the store still need it.
     */
    finished: (applied) => Math.min(findCompactableIndex(state, applied), replica.finished()),
    save: () => replica.save(),
    apply: (entry) =>
      inTurn(() => applyEntry(entry, { store, raft, notifier, submitter, disk, catchUp, replica })),
  });

  const ask: AskPeer = async (to, question) => (await connected.promise).ask(to, question);
  const vantages = openVantages(view, (question) => peers?.askAll(question), post);
  const gather = createGatherer(driver);
  const leadership = createLeadership(name, { driver, gather }, ask, view);
  const submitter = createSubmitter(leadership, disk);
  const replicaParts = { driver, leadership, view, ask, peers: () => peers };
  const replica: RaftReplica = openReplica(data, context, disk, replicaParts);
  const services = createServices(data, context, submitter, {
    clock,
    notifier,
    view,
    raft,
    decides: () => leads(raft),
  });

  // A snapshot message has no data. The state is fetched from its sender, and only then does the
  // core get the message.
  const installSnapshot = async (message: Message): Promise<void> => {
    const askSender = (question: unknown) => ask(serverOf(message.from), question as PeerQuestion);
    await inTurn(() =>
      disk.persist(() => installSnapshotFrom(askSender, store).then(notifier.all)),
    );
    driver.step(message);
  };

  // A cluster of one elects itself without any message, so its log must be repaired before the first poll.
  resumeIfLost(driver, view(), state.index, log);

  const takePart = createPartJoiner(gather);
  const parts = { driver, gather, takePart, store, vantages, view, own, publishing, replica, bulk };
  const answering = { ...context, ...parts, vault: openRaftVault(data.stateFolder, view, ask) };
  const joins = openJoins(data, context, { replica, view }, services.changes);
  const connecting = {
    ...joins,
    knowledge,
    publishing,
    install: installSnapshot,
    log,
    catchUp,
    disk,
    notifier,
  };
  peers = await connect(data, answering, connecting);
  peers.follow(knowledge.connected());
  connected.resolve(peers);

  const onServed = (served: ServedReport): void => {
    knowledge.take(served);
    if (served.kind === "loaded") void inTurn(() => notifier.loaded(served));
  };
  return { ...answering, ...joins, services, knowledge, peers, disk, onServed };
}

function openReplica(
  { stateFolder }: RaftThreadData,
  { storeFile: file, log }: ThreadContext,
  { persist }: Disk,
  parts: Pick<RaftReplicaOptions, "driver" | "leadership" | "view" | "ask" | "peers">,
): RaftReplica {
  return createRaftReplica({ ...parts, stateFolder, file, log, persist });
}

/** Creates the Raft core from the log on disk. `applied`: the index of the saved state. */
async function openRaft(
  { name, cluster, stateFolder }: RaftThreadData,
  applied: number,
  onSync: (ms: number) => void,
  disk: Disk,
) {
  const folder = join(stateFolder, "cluster/log");
  const origin = openLogOrigin(folder);
  const file = await openLogFile(folder, onSync, origin.suspect, disk.persist);

  const { incarnation, ...saved } = file.content;
  const id = `${name}/${incarnation}`;
  const timing = TIMINGS[cluster.profile];
  const raft = createRaft({ id, timing, random: Math.random, ...saved, now: now() });

  // Entries are written before they are applied, so a log that ends before the state has lost entries.
  // An empty log is harmless: it has a new id, under which nothing was confirmed.
  const hasLostEntries = lastIndex(raft.log) > 0 && lastIndex(raft.log) < applied;
  // A suspect server is careful in elections until it has caught up (H3 of history.ts).
  if (hasLostEntries) origin.suspect();
  return { file, origin, raft };
}

/** Continues the log after the saved state, if no server can send the lost entries (H4 of history.ts). */
export function resumeIfLost(
  driver: Driver,
  view: ClusterView,
  savedAtStart: number,
  log: Log,
): void {
  const snapshot = isOutsider(view) ? null : findResumePoint(view, savedAtStart);
  if (snapshot === null) return;
  log.warn(
    "the end of the Raft log is lost on all servers; the cluster continues with the saved revisions",
  );
  driver.resumeAt(snapshot);
}

function openVantages(
  view: () => ClusterView,
  askAll: (question: PeerQuestion) => void,
  post: Post,
) {
  return createVantageBoard({
    count: () => view().servers.length,
    statuses: () => view().statuses,
    sendAll: (report) => askAll({ kind: "vantage", report }),
    notify: (vantages) => post({ kind: "vantages", vantages }),
  });
}

async function applyEntry(entry: Entry, applying: Applying): Promise<void> {
  const { store, raft, notifier, submitter, disk, catchUp, replica } = applying;
  const command = decodeCommand(entry);

  // A snapshot may have replaced the log meanwhile; then the state is beyond this entry.
  const isInLog = termAt(raft.log, entry.index) === entry.term;
  const snapshot = isInLog ? snapshotAt(raft.log, entry.index) : null;
  const outcome =
    command === null ? null : await store.apply(entry.index, command, snapshot, disk.persist);

  const isLast = catchUp.isLast(entry);
  if (isLast) replica.committed(entry.index);
  await disk.persist(() => notifier.after(outcome, isLast));
  if (outcome !== null) submitter.settle(outcome);
}

interface Applying {
  readonly store: Store;
  readonly raft: Raft;
  readonly notifier: Notifier;
  readonly submitter: Submitter;
  readonly disk: Disk;
  readonly catchUp: CatchUp;
  readonly replica: RaftReplica;
}

/** Crashes this thread, which is then restarted from the files on disk (D3 of log-file.ts). */
function fail(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
