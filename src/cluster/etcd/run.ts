// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the cluster thread (../thread/run.ts) on an external etcd (`node.cluster.etcd`) instead of
 * the built-in Raft. It connects the services that both backends share to the state in etcd
 * (state.ts) and to the session with etcd (session.ts). No server leads, so the first one by name
 * performs the tasks that only one may do.
 *
 * Three things hold data: `state` is the shared state in etcd, `store` is this server's copy of it
 * with the revisions on disk, and `replica` keeps the changes made at run time in `storeFile`. A
 * "vantage" is the probe results of one server. A "trouble" is a text for the operator; "" for none.
 */

import type { RaftData } from "../../runtime/threads/cluster-messages.ts";
import type { EtcdCluster } from "../../state/config/node/cluster.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ClusterDocument, ServerOptions } from "../../state/revision/documents.ts";
import { type EtcdVault, openEtcdVault } from "../keys/etcd-vault.ts";
import { createOtherVersions, mergeOtherVersions, type OtherVersion } from "../protocol.ts";
import type { FollowerLists } from "../publish/followers.ts";
import { createFollowersForEtcd, publishByEtcd } from "../publish/publishing.ts";
import { asBulkPort, createEtcdSigners } from "../signed/etcd.ts";
import { createEtcdReplica, type EtcdReplica } from "../store/etcd-replica.ts";
import { describeStoreStatus } from "../store/replica.ts";
import { createEtcdSurveys } from "../survey/etcd.ts";
import { type Backend, createServices, type Post, type ThreadContext } from "../thread/backend.ts";
import type { ChangeService } from "../thread/changes.ts";
import { type ClusterClock, createClusterClock } from "../thread/clock.ts";
import type { Figures } from "../thread/figures.ts";
import { createNotifier, createTurns } from "../thread/notifier.ts";
import { type OnCommand, runBackend } from "../thread/run.ts";
import {
  applyServedReport,
  describeDiskRefusal,
  describeMember,
  describeRevisionInUse,
  keepServersThatSave,
  type Served,
  type ServedReport,
  type ServerStatus,
  summariseRollout,
} from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import { createVantageBoard, type VantageBoard } from "../thread/vantages.ts";
import { createEtcdClient } from "./client.ts";
import { createGate, type Gate, type MoveData } from "./gate.ts";
import { type EtcdSession, openEtcdSession } from "./session.ts";
import { createEtcdState, type EtcdState } from "./state.ts";
import { describeRemoval, isRemoved } from "./state-copy.ts";

/** How often this server checks whether its status has changed and must be published. */
const POLL_MS = 500;

type EtcdThreadData = RaftData & { readonly cluster: EtcdCluster };

/** Runs until the command `stop`. */
export async function runEtcd(
  data: EtcdThreadData,
  post: Post,
  onCommand: OnCommand,
  move: MoveData,
): Promise<void> {
  await runBackend(data, post, onCommand, (context) => openBackend(data, context, move));
}

async function openBackend(
  data: EtcdThreadData,
  context: ThreadContext,
  move: MoveData,
): Promise<Backend> {
  const { etcd } = data.cluster;
  const client = createEtcdClient(etcd);
  const gate = createGate({ ...data, ...context, client, prefix: etcd.prefix }, move);
  const parts = await assembleParts(data, context, gate);
  const { services, session, state, vantages, publishing, replica, served, onServed } = parts;
  const { store } = context;

  const startedAtMs = Date.now();
  const signers = createEtcdSigners(data.name, data.cluster, () => session.statuses);
  const view = (): ClusterView => {
    return { name: data.name, store, state, session, served: served(), startedAtMs };
  };

  return {
    ...services,
    replica,
    vantages,
    vault: parts.vault,
    publishing: publishing ?? null,
    signers,
    others: parts.surveys.others,
    sendLoadNote: session.sendNote,
    onServed,
    document() {
      const others = [...gate.awaited(), ...parts.otherVersions.list()];
      return { ...describeCluster(view()), otherVersions: listOtherVersions(view(), others) };
    },
    trouble: () => session.trouble(),
    isConnected: () => session.trouble() === "",
    changeServer: (options) => changeServer(options, services.changes, view()),
    startTimer(poll) {
      const timer = setInterval(poll, POLL_MS);
      return () => clearInterval(timer);
    },
    poll() {
      state.retry();
      session.publish();
      return collectFigures(view());
    },
    async close() {
      gate.close();
      signers.close();
      await Promise.all([replica.close(), session.close()]);
    },
  };
}

/**
 * Creates the parts of the backend. They refer to each other, so some callbacks use parts that are
 * created further down.
 */
async function assembleParts(data: EtcdThreadData, context: ThreadContext, gate: Gate) {
  const { name, cluster } = data;
  const { store, storeFile, log, post } = context;
  const { client, prefix } = gate;
  const vault = openEtcdVault(client, prefix);
  const isConnected = (): boolean => session.trouble() === "" && state.diskTrouble() === "";
  const clock = createClusterClock(client.time, post, log);

  // The settings of the port for followers. Without them there is no `publishing` and no
  // `followers`.
  const { publish } = cluster;
  const statuses = () => session.statuses;
  const publishingParts = buildPublishingParts(data, context, clock, statuses);
  const { otherVersions } = publishingParts;
  // Lets other live servers fetch signed zones and databases on that port.
  const servers = asBulkPort(context.bulk, (server) => session.statuses.has(server));
  const publishing =
    publish && (await publishByEtcd(publishingParts, publish, isConnected, servers));
  const followers = publishing && createFollowersForEtcd(publishing);

  // Waits until this server has the latest changes made at run time, if its file is known to be the
  // cluster's.
  const awaitRows = async () => (storeFile.isShared() ? replica.confirm() : undefined);
  // With followers, announcements also pass through `publishing`, which sends them on.
  const notifier = createNotifier(store, publishing?.announce(post) ?? post, post, awaitRows);
  const inTurn = createTurns();
  const onFull = (error: Error): void => session.fail(error);
  const stateParts = { name, client, prefix, store, notifier, inTurn, log, statuses, onFull };
  const state = createEtcdState(stateParts);

  // The revision that this server serves, as it was last reported.
  let served: Served = { revision: 0, sinceMs: Date.now(), reasons: [] };
  const ownStatus = (): Served => ({
    ...served,
    diskTrouble: state.diskTrouble() || replica.diskTrouble(),
    store: describeStoreStatus(context.storeFile),
  });

  const vantages = openVantageBoard(() => session, state, post);
  const services = createServices(data, context, state, {
    clock,
    notifier,
    view: () => ({ own: served, statuses: session.statuses }),
    decides: () => decidesRollouts(name, session, state),
  });

  // A survey is a question to all servers. Its questions and replies travel as keys in etcd.
  const write = (octets: Uint8Array) => session.sendSurvey(octets);
  const surveys = createEtcdSurveys({ name, write, answer: context.surveys.branch });

  const session: EtcdSession = openEtcdSession({
    name,
    client,
    prefix,
    state,
    status: () => {
      const measurements = { vantage: vantages.own(), stage: services.rollout.own() };
      const subscribers = followers?.() ?? null;
      const identity = { id: name, isMember: true } as const;
      const listen = publish?.listen ?? null;
      const callers = { subscribers, otherVersions: otherVersions.list() };
      return { ...ownStatus(), ...identity, ...measurements, ...callers, listen };
    },
    onNote: context.onLoadNote,
    onSurvey: surveys.take,
    onTrouble: (text) => onTrouble(context, vault, text),
  });

  const replica: EtcdReplica = openReplica(data, context, { gate, session, state });
  await inTurn(notifier.begin);

  const onServed = (report: ServedReport): void => {
    served = applyServedReport(served, report);
    if (report.kind === "loaded") void inTurn(() => notifier.loaded(report));
  };

  const parts = { services, state, session, vantages, publishing, replica, vault, surveys };
  return { ...parts, otherVersions, onServed, served: ownStatus };
}

function buildPublishingParts(
  { name, stateFolder }: EtcdThreadData,
  context: ThreadContext,
  clock: ClusterClock,
  statuses: () => EtcdSession["statuses"],
) {
  const listOtherFollowers = async (): Promise<readonly FollowerLists[]> =>
    [...statuses().values()].flatMap(({ subscribers }) => subscribers ?? []);
  return {
    ...context,
    stateFolder,
    name,
    clock,
    others: listOtherFollowers,
    otherVersions: createOtherVersions(),
  };
}

/** `session` is a function, because the session is opened after the board. */
function openVantageBoard(session: () => EtcdSession, state: EtcdState, post: Post): VantageBoard {
  return createVantageBoard({
    count: () => listServers(session().servers, state).length,
    statuses: () => session().statuses,
    // Probe results are written as part of the status, so nothing is sent here.
    sendAll: () => {},
    notify: (all) => post({ kind: "vantages", vantages: all }),
  });
}

/** Logs that the session with etcd has failed, or that one has begun (`text` is ""). */
function onTrouble({ store, log }: ThreadContext, vault: EtcdVault, text: string): void {
  if (text === "") {
    vault.connected();
    log.info("connected to etcd");
  } else log.error(`${text}${describeRevisionInUse(store.state)}`);
}

function openReplica(
  { name, stateFolder }: EtcdThreadData,
  { storeFile: file, log }: ThreadContext,
  { gate, session, state }: Pick<ClusterView, "session" | "state"> & { gate: Gate },
): EtcdReplica {
  const listOtherServers = () =>
    listServers(session.servers, state).filter((server) => server !== name);
  return createEtcdReplica({
    name,
    stateFolder,
    client: gate.client,
    prefix: gate.prefix,
    file,
    log,
    others: () =>
      new Map(listOtherServers().map((server) => [server, session.statuses.get(server)])),
    isConnected: () => session.trouble() === "",
    removal: () => (wasRemoved(state, name) ? describeRemoval(name) : ""),
  });
}

/**
 * True if this server advances rollouts. There is no leader, so the first by name of the live
 * servers that can save changes does it.
 */
function decidesRollouts(name: string, session: EtcdSession, state: EtcdState): boolean {
  if (session.trouble() !== "" || state.diskTrouble() !== "" || wasRemoved(state, name))
    return false;
  return [...keepServersThatSave(session.statuses).keys()].every(
    (other) => name < other || wasRemoved(state, other),
  );
}

function wasRemoved(state: EtcdState, name: string): boolean {
  const latest = state.latest();
  return latest !== null && isRemoved(latest, name);
}

interface ClusterView {
  readonly name: string;
  readonly store: Store;
  readonly state: EtcdState;
  readonly session: EtcdSession;
  readonly served: Served;
  readonly startedAtMs: number;
}

/** Lists the servers that have ever connected and have not been removed. */
function listServers(seen: ReadonlySet<string>, state: EtcdState): readonly string[] {
  return [...seen].filter((server) => !wasRemoved(state, server)).sort();
}

/** Adds what etcd and the other servers know to the list of this server. */
function listOtherVersions({ name, state, session }: ClusterView, own: readonly OtherVersion[]) {
  const refused = [...session.statuses.values()].flatMap(({ otherVersions = [] }) => otherVersions);
  return mergeOtherVersions(
    [...own, ...refused, ...session.listOtherVersions()].filter(
      (other) => !wasRemoved(state, other.name),
    ),
    (other) => other === name || session.statuses.has(other),
  );
}

/** The number of the latest revision, also if this server cannot save it. */
function findLatestRevision(store: Store, state: EtcdState): number {
  // After a disk error the local copy is behind, so the state in etcd is used.
  return currentRevisionNumber((state.diskTrouble() !== "" && state.latest()) || store.state);
}

function describeCluster({
  name,
  store,
  state,
  session,
  served,
  startedAtMs,
}: ClusterView): ClusterDocument {
  const revision = findLatestRevision(store, state);
  const diskFailure =
    state.diskTrouble() === "" ? "" : describeDiskRefusal(name, state.diskTrouble());
  const reason =
    session.trouble() || diskFailure || (wasRemoved(state, name) ? describeRemoval(name) : "");

  const members = listServers(session.servers, state).map((server) => {
    // The status of a server that is down is null. `since` is when it last came up or went down.
    const status = server === name ? served : (session.statuses.get(server) ?? null);
    const since = server === name ? startedAtMs : (session.since.get(server) ?? null);
    return describeMember({ name: server, address: "" }, "member", status, since, revision);
  });

  const trouble = reason === "" ? "" : `${reason}${describeRevisionInUse(store.state)}`;
  const rollout = summariseRollout(store.state);
  return { name, leader: "", term: 0, revision, trouble, members, rollout };
}

/**
 * Removes a server, or adds it back. New servers register themselves, so only one that was removed
 * can be added.
 */
async function changeServer(
  { name, removed, author }: ServerOptions,
  changes: ChangeService,
  { state, session }: ClusterView,
): Promise<{ readonly kind: "done" }> {
  const servers = listServers(session.servers, state);
  // `removed` is true to remove the server, and false to add it back.
  if (removed && !servers.includes(name)) {
    throw new Error(`there is no server ${name} in the cluster: it has ${servers.join(", ")}`);
  }
  if (!removed && servers.includes(name)) throw new Error(`${name} is in the cluster already`);
  if (!removed && !session.servers.has(name)) {
    throw new Error(
      `${name} cannot be added by command: it belongs to the cluster as soon as it starts with the same etcd`,
    );
  }

  await changes.changeServer({ name, address: "", removed, author, atMs: Date.now() });
  return { kind: "done" };
}

function collectFigures({ name, store, state, session, served }: ClusterView): Partial<Figures> {
  // There is no leader, so the first by name of the servers that can write acts for all.
  const isBefore = ([other, { diskTrouble }]: [string, ServerStatus]) =>
    other < name && !diskTrouble;
  return {
    isLeader: 0,
    actsForAll: session.statuses.entries().some(isBefore) ? 0 : 1,
    term: 0,
    leaderChanges: 0,
    hasLeader: session.trouble() === "" ? 1 : 0,
    commit: state.latest()?.index ?? 0,
    applied: store.state.index,
    servers: listServers(session.servers, state).length,
    reachable: 1 + session.statuses.size,
    revision: findLatestRevision(store, state),
    inForce: served.revision,
  };
}
