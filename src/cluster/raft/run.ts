// SPDX-License-Identifier: Apache-2.0
/**
 * The Raft backend of the cluster thread (../thread/run.ts). It connects the Raft core (src/state/raft) to the log
 * on disk, to the other servers, and to the state that committed entries change. `assemble` creates the
 * parts, and `openBackend` presents them as a `Backend`.
 *
 * The cluster has its own thread, because a leader that is late by a third of a second is replaced.
 *
 * Among new servers, the first by name bootstraps the cluster, once all others are reachable and
 * none of them has a log. Before the others answer, they drop all messages that the first server
 * may have sent before a restart (C2 of peers.ts). So a second cluster cannot arise.
 */

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { decode } from "@msgpack/msgpack";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftCommand, RaftData } from "../../runtime/threads/messages.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import { currentMembersOf, lastIndex, snapshotAt, termAt } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import { createRaft, leads } from "../../state/raft/raft.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { Entry, Message, Timing } from "../../state/raft/types.ts";
import { type Command, findCompactableIndex } from "../../state/revision/changes.ts";
import { type Admission, createAdmission, MEMBERS_QUESTION } from "../identity/admission.ts";
import { type EnrolmentContext, receiveEnrolment } from "../identity/enrolment.ts";
import { createRemovalCheck, type WithRoster } from "../identity/roster.ts";
import { openRaftVault } from "../keys/raft-vault.ts";
import { type Publishing, publishByRaft } from "../publish/publishing.ts";
import {
  createRaftReplica,
  type RaftReplica,
  type RaftReplicaOptions,
} from "../store/raft-replica.ts";
import { describeStoreStatus } from "../store/replica.ts";
import { surveyOverRaft } from "../survey/thread.ts";
import { type CatchUp, createCatchUp, createDrainFetcher, isBehind } from "../thread/catch-up.ts";
import type { ChangeService } from "../thread/changes.ts";
import { createClusterClock, createPeerTime } from "../thread/clock.ts";
import { createDisk, type Disk } from "../thread/disk.ts";
import type { Figures } from "../thread/figures.ts";
import { createKnowledge } from "../thread/knowledge.ts";
import { createNotifier, createTurns, type Notifier } from "../thread/notifier.ts";
import { everySecond } from "../thread/pulse.ts";
import {
  type Backend,
  createServices,
  type OnCommand,
  type Post,
  runBackend,
  type ThreadContext,
} from "../thread/run.ts";
import {
  type ClusterView,
  clusterDocument,
  findLatestRevisionNumber,
  isOutsider,
  type ServedReport,
} from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import { createVantageBoard } from "../thread/vantages.ts";
import { createDriver, type Driver } from "./driver.ts";
import { createGatherer } from "./gather.ts";
import { findResumePoint } from "./history.ts";
import { installSnapshotFrom } from "./install.ts";
import { createPartJoiner } from "./large-batches.ts";
import { openLogFile } from "./log-file.ts";
import { openLogOrigin } from "./log-origin.ts";
import { awaitDismissal, changeServer, checkMembers } from "./membership.ts";
import {
  type Answering,
  type AskPeer,
  answerPeer,
  createLeadership,
  type PeerQuestion,
} from "./peer-questions.ts";
import { openPeers, type Peers } from "./peers.ts";
import { CONNECTED_MS, listFollowers, planRecovery, writeRecoveredCluster } from "./recover.ts";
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

const now = (): number => performance.now();

type RaftThreadData = RaftData & { readonly cluster: WithRoster<RaftCluster> };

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
    if (entry.kind === "data") await store.apply(entry.index, decode(entry.data) as Command);
  }
  await replica.finish(lastIndex(log));
}

/**
 * Creates all parts. When it returns, the server takes part in the cluster.
 *
 * The parts depend on each other in circles, so some get functions that refer to parts created
 * further down. The connections come last, and `peers` is null until then. `store` holds the
 * revisions of the configuration. `replica` applies the changes made at run time to `storeFile`.
 * `board` collects metrics. A "vantage" is the probe results of one server.
 */
async function assemble(data: RaftThreadData, context: ThreadContext) {
  const { name, cluster } = data;
  const { store, storeFile, log, board, post, bulk } = context;
  const { state } = store;

  // The log and the Raft core.
  const disk = createDisk(log);
  const { file, origin, raft } = await openRaft(data, state.index, board.synced, disk);
  const catchUp = createCatchUp(raft);

  // The status of this server and of the others.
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

  // The receivers of changes: followers, and the other threads of this server.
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
  // Runs actions one at a time, in the order of the calls.
  const inTurn = createTurns();
  // `true`: the state is built from entries, so it is not announced if a catch-up was interrupted.
  await notifier.begin(true);

  // The driver runs the core: it writes the log, sends messages, and applies committed entries.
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

  // The services that submit changes to the leader.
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

  // The connections.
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

/** Admits servers that join with a token. Empty if the operator provides the certificates. */
function openJoins(
  { name, stateFolder, signingSecretFile = "", cluster: { roster } }: RaftThreadData,
  { storeFile, log, post }: ThreadContext,
  parts: { readonly replica: RaftReplica; readonly view: () => ClusterView },
  changes: ChangeService,
): Joins {
  if (roster === undefined) return {};

  const reader = () => storeFile.reader;
  const enrolling: EnrolmentContext = {
    ...parts,
    name,
    stateFolder,
    signingSecretFile,
    roster,
    reader,
    log,
    audit: (entry) => post({ kind: "cluster-audited", entry }),
    refusedAtMs: new Map(),
  };
  roster.read(reader());
  return {
    admission: createAdmission(enrolling, (change) => changeServer(change, changes, parts.view())),
    onEnrol: (socket) => void receiveEnrolment(enrolling, socket),
  };
}

interface Joins {
  readonly admission?: Admission;
  readonly onEnrol?: (socket: TLSSocket) => void;
}

function openReplica(
  { stateFolder }: RaftThreadData,
  { storeFile: file, log }: ThreadContext,
  { persist }: Disk,
  parts: Pick<RaftReplicaOptions, "driver" | "leadership" | "view" | "ask" | "peers">,
): RaftReplica {
  return createRaftReplica({ ...parts, stateFolder, file, log, persist });
}

interface Connecting extends Joins {
  readonly knowledge: ReturnType<typeof createKnowledge>;
  readonly publishing: Publishing;
  /** Fetches and installs the state of the server that has sent this snapshot. */
  readonly install: (message: Message) => Promise<void>;
  readonly log: Log;
  readonly catchUp: CatchUp;
  readonly disk: Disk;
  readonly notifier: Notifier;
}

/** Listens to the other servers and to followers. */
async function connect(
  { name, cluster }: RaftThreadData,
  answering: Answering,
  { knowledge, publishing, install, log, catchUp, disk, notifier, admission, onEnrol }: Connecting,
): Promise<Peers> {
  const { driver } = answering;
  const peers: Peers = await openPeers({
    name,
    cluster,
    onEnrol,
    onNewVoter: (voter) => admission?.called(voter),
    onRefusedCaller(caller) {
      // Each such caller is reported once.
      if (!knowledge.shutOut.add(caller)) return;
      log.warn(
        { server: caller.name },
        "a server that the recovery left out was refused; it has to join again",
      );
      if (!caller.isVoter) publishing.miss(caller.name);
    },
    movedTo: () => knowledge.moves.ownAddress(),
    onMoved(voter, address) {
      knowledge.moves.add(voter, address);
      // Switch at once. Over the old connection, the cluster could agree on a new address that no
      // server can reach.
      peers.follow(knowledge.connected());
    },
    onPortTrouble: (text) =>
      text === "" ? log.info("the port of the cluster is open") : log.error(text),
    onCall: driver.called,
    onLeft: driver.left,
    recoveredTerm: () => answering.store.state.recoveredTerm ?? 0,
    onRecovered: knowledge.succession.take,
    statusQuestion: { kind: "status" } satisfies PeerQuestion,
    onMessage: (message) => {
      // A message for another id was meant for this server when it had an earlier log.
      if (message.to !== driver.raft.id || !knowledge.passes(message)) return;

      catchUp.observe(message);
      if (message.kind !== "snapshot") driver.step(message);
      else if (disk.trouble() === "")
        install(message).catch((error) =>
          log.warn(`the snapshot from ${message.from} could not be installed: ${error}`),
        );
    },
    onQuestion: async (from, question) =>
      (question as typeof MEMBERS_QUESTION).kind === MEMBERS_QUESTION.kind
        ? [...(cluster.roster?.members.values() ?? [])]
        : answerPeer(from, question as PeerQuestion, answering),
    onFollower: (socket, hello) => {
      // A follower is refused while this server is not in the cluster, has not announced its state,
      // or is behind. It then tries another.
      const isCurrent = knowledge.belongs() && !notifier.isHeld() && !isBehind(knowledge.view());
      return isCurrent ? publishing.add(socket, hello) : null;
    },
    onTrouble: (to, text) => log.error(`no connection to ${to}: ${text}`),
  });
  return peers;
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
function resumeIfLost(driver: Driver, view: ClusterView, savedAtStart: number, log: Log): void {
  const snapshot = isOutsider(view) ? null : findResumePoint(view, savedAtStart);
  if (snapshot === null) return;
  log.warn(
    "the end of the Raft log is lost on all servers; the cluster continues with the saved revisions",
  );
  driver.resumeAt(snapshot);
}

/** Exchanges probe results with the other servers. */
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

/** Applies a committed entry, notifies the other threads, and answers the request that has submitted it. */
async function applyEntry(entry: Entry, applying: Applying): Promise<void> {
  const { store, raft, notifier, submitter, disk, catchUp, replica } = applying;
  const command = entry.kind === "data" ? (decode(entry.data) as Command) : null;

  // A snapshot may have replaced the log meanwhile; then the state is beyond this entry.
  const isInLog = termAt(raft.log, entry.index) === entry.term;
  const snapshot = isInLog ? snapshotAt(raft.log, entry.index) : null;
  const outcome =
    command === null ? null : await store.apply(entry.index, command, snapshot, disk.persist);

  // True if no later committed entry is waiting.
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

/** Crashes this thread, which is then restarted from the files on disk (D3 of log-file.ts). */
function fail(error: unknown): void {
  setImmediate(() => {
    throw error;
  });
}
