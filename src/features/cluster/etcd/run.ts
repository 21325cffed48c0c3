// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread with `node.cluster.etcd`: the same work as run.ts, with an etcd in place of the
 * servers' own log.
 */
import { join } from "node:path";
import type { EtcdCluster } from "../../../config/node/cluster.ts";
import { currentNumber } from "../../../revision/changes.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ServerOptions,
} from "../../../revision/documents.ts";
import { CLUSTER_SOCKET_NAME } from "../../../revision/revision.ts";
import { createLog } from "../../../telemetry/log.ts";
import type { RaftCommand, RaftData, RaftReport } from "../../../threads/messages.ts";
import { followersForEtcd, publishByEtcd, type Subscribers } from "../publish/publishing.ts";
import { type ChangeService, createChangeService } from "../thread/changes.ts";
import { createClusterClock } from "../thread/clock.ts";
import { createFigureBoard, type Figures } from "../thread/figures.ts";
import { createForcedAgreement, isAboutForced } from "../thread/forced.ts";
import { createNotifier, createTurns } from "../thread/notifier.ts";
import { listenToOperators } from "../thread/operators.ts";
import { createRolloutService } from "../thread/rollout.ts";
import {
  ableToSave,
  diskText,
  memberOf,
  rolloutOf,
  type Served,
  type ServedReport,
  servedAfter,
  staysText,
  withDifferences,
} from "../thread/status.ts";
import { openStore, type Store } from "../thread/store.ts";
import { createVantageBoard } from "../thread/vantages.ts";
import { createEtcdClient } from "./client.ts";
import { type EtcdSession, openEtcdSession } from "./session.ts";
import { createEtcdState, type EtcdState, isRemoved, removedText } from "./state.ts";

/** How often the status of this server is compared with what the others have. Milliseconds. */
const POLL_MS = 500;

/** Runs until told to stop. */
export async function runEtcd(
  data: RaftData & { readonly cluster: EtcdCluster },
  post: (report: RaftReport) => void,
  onCommand: (handle: (command: RaftCommand) => void) => void,
): Promise<void> {
  const { stateFolder } = data;
  const store = await openStore(stateFolder);
  const board = createFigureBoard();
  const parts = await assemble(data, store, post);
  const { session, state, vantages, publishing, changes, rollout } = parts;
  const startedAtMs = Date.now();
  const known = (): Known => {
    return { name: data.name, store, state, session, served: parts.served(), startedAtMs };
  };
  const closeOperators = await listenToOperators(
    join(stateFolder, CLUSTER_SOCKET_NAME),
    async (question) => {
      const asked = question as ClusterQuestion;
      if (asked.kind === "fleet") {
        const fleet = () => clusterOf(known());
        return withDifferences((await publishing?.withFollowers(fleet)) ?? fleet());
      }
      if (asked.kind === "rollout") return rollout.document(session.trouble());
      if (isAboutForced(asked)) return parts.forced.answer(asked);
      if (asked.kind === "move") return rollout.move(asked);
      return asked.kind === "server"
        ? changeServer(asked, changes, known())
        : changes.answer(asked);
    },
  );
  const timer = setInterval(() => {
    state.retry();
    session.publish();
    const figures = figuresOf(known(), rollout.withdrawn());
    board.write({ ...figures, subscribers: publishing?.count() ?? 0 });
    vantages.look();
    parts.forced.look(session.trouble() === "");
    rollout.look();
  }, POLL_MS);
  post({ kind: "ready", figures: board.shared });
  await new Promise<void>((resolve) => {
    onCommand((command) => {
      if (command.kind === "stop") resolve();
      else if (command.kind === "vantage") vantages.change(command.report);
      else if (command.kind === "beliefs") publishing?.change(command.beliefs);
      else if (command.kind === "loaded" || command.kind === "serving") parts.onServed(command);
      else rollout.take(command);
    });
  });
  clearInterval(timer);
  publishing?.close();
  await closeOperators();
  await session.close();
}

async function assemble(
  { name, cluster, logLevel, stateFolder }: Parameters<typeof runEtcd>[0],
  store: Store,
  post: (report: RaftReport) => void,
) {
  const log = createLog({ thread: "raft", level: logLevel });
  const { prefix } = cluster.etcd;
  const client = createEtcdClient(cluster.etcd);
  const isConnected = (): boolean => session.trouble() === "" && state.diskTrouble() === "";
  const clock = createClusterClock(client.time, post, log);
  const { publish } = cluster;
  const others = async (): Promise<readonly Subscribers[]> =>
    [...session.statuses.values()].flatMap(({ subscribers }) => subscribers ?? []);
  const publishing =
    publish && (await publishByEtcd({ name, log, store, clock, others }, publish, isConnected));
  const news = createNotifier(store, publishing?.announce(post) ?? post, post);
  const inTurn = createTurns();
  const statuses = () => session.statuses;
  const onFull = (error: Error): void => session.fail(error);
  const stateParts = { name, client, prefix, store, news, inTurn, log, statuses, onFull };
  const state = createEtcdState(stateParts);
  let served: Served = { revision: 0, sinceMs: Date.now(), reasons: [] };
  const own = (): Served => ({ ...served, diskTrouble: state.diskTrouble() });
  const vantages = createVantageBoard({
    count: () => serversOf(session.servers, state).length,
    statuses,
    // Written with the status.
    sendAll: () => {},
    tell: (all) => post({ kind: "vantages", vantages: all }),
  });
  const changes = createChangeService(store, state, cluster.rollout);
  const known = () => ({ own: served, statuses: session.statuses });
  const forced = createForcedAgreement({ stateFolder }, state, { store, clock, news, log, known });
  const rollout = createRolloutService({
    ...{ name, state: store.state, log, tell: post, submit: changes.moveRollout },
    now: () => performance.now(),
    confirmed: state.confirmed,
    statuses: () => ableToSave(session.statuses),
    decides: () => decidesRollouts(name, session, state),
  });
  const session: EtcdSession = openEtcdSession({
    ...{ name, client, prefix, state },
    status: () => {
      const measured = { vantage: vantages.own(), stage: rollout.own() };
      const subscribers = publishing ? followersForEtcd(publishing) : null;
      return { ...own(), id: name, isMember: true, ...measured, subscribers };
    },
    onTrouble(text) {
      if (text === "") log.info("connected to etcd");
      else log.error(`${text}${staysText(store.state)}`);
    },
  });
  await inTurn(news.begin);
  const onServed = (one: ServedReport): void => {
    served = servedAfter(served, one);
    if (one.kind === "loaded") void inTurn(() => news.loaded(one));
  };
  const made = { state, session, vantages, publishing, changes, rollout, forced };
  return { ...made, onServed, served: own };
}

/** No server leads, so the first by name of those that are there does it. */
function decidesRollouts(name: string, session: EtcdSession, state: EtcdState): boolean {
  if (session.trouble() !== "" || state.diskTrouble() !== "" || isGone(state, name)) return false;
  return [...ableToSave(session.statuses).keys()].every(
    (other) => name < other || isGone(state, other),
  );
}

function isGone(state: EtcdState, name: string): boolean {
  const latest = state.latest();
  return latest !== null && isRemoved(latest, name);
}

interface Known {
  readonly name: string;
  readonly store: Store;
  readonly state: EtcdState;
  readonly session: EtcdSession;
  readonly served: Served;
  readonly startedAtMs: number;
}

function serversOf(seen: ReadonlySet<string>, state: EtcdState): readonly string[] {
  return [...seen].filter((one) => !isGone(state, one)).sort();
}

/** The number of the latest revision, also if this server cannot save it. */
function latestOf(store: Store, state: EtcdState): number {
  return currentNumber((state.diskTrouble() !== "" && state.latest()) || store.state);
}

function clusterOf({ name, store, state, session, served, startedAtMs }: Known): ClusterDocument {
  const revision = latestOf(store, state);
  const full = state.diskTrouble() === "" ? "" : diskText(name, state.diskTrouble());
  const reason = session.trouble() || full || (isGone(state, name) ? removedText(name) : "");
  const members = serversOf(session.servers, state).map((one) => {
    const status = one === name ? served : (session.statuses.get(one) ?? null);
    const since = one === name ? startedAtMs : (session.since.get(one) ?? null);
    return memberOf({ name: one, address: "" }, "member", status, since, revision);
  });
  const trouble = reason === "" ? "" : `${reason}${staysText(store.state)}`;
  const rollout = rolloutOf(store.state);
  return { name, leader: "", term: 0, revision, trouble, members, rollout };
}

/** Servers add themselves, so only one that was removed can be added. */
async function changeServer(
  { name, removed, author }: ServerOptions,
  changes: ChangeService,
  { state, session }: Known,
): Promise<{ readonly kind: "done" }> {
  const servers = serversOf(session.servers, state);
  if (removed && !servers.includes(name)) {
    throw new Error(`there is no server ${name} in the cluster: it has ${servers.join(", ")}`);
  }
  if (!removed && servers.includes(name)) throw new Error(`${name} is in the cluster already`);
  if (!removed && !session.servers.has(name)) {
    throw new Error(`${name} belongs to the cluster as soon as it starts with the same etcd`);
  }
  await changes.changeServer({ name, address: "", removed, author, atMs: Date.now() });
  return { kind: "done" };
}

function figuresOf({ store, state, session, served }: Known, withdrawn: number): Partial<Figures> {
  return {
    ...{ isLeader: 0, term: 0, leaderChanges: 0 },
    hasLeader: session.trouble() === "" ? 1 : 0,
    commit: state.latest()?.index ?? 0,
    applied: store.state.index,
    servers: serversOf(session.servers, state).length,
    reachable: 1 + session.statuses.size,
    revision: latestOf(store, state),
    inForce: served.revision,
    rolloutShare: (rolloutOf(store.state)?.percent ?? 0) / 100,
    withdrawn,
  };
}
