// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread of a member of a cluster. It has three inputs: requests of operators on its socket,
 * commands from the main thread, and a timer. This file handles them in the same way for both backends,
 * Raft (../raft/run.ts) and etcd (../etcd/run.ts). A follower runs ../follow/run.ts instead.
 *
 * DNS answers never wait for this thread: it writes files, and the server loads them as usual.
 */

import { join } from "node:path";
import { createLog, type Log } from "../../runtime/telemetry/log.ts";
import type { RaftCommand, RaftData, RaftReport } from "../../runtime/threads/messages.ts";
import type { EtcdCluster, RaftCluster } from "../../state/config/node/cluster.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import type {
  ClusterDocument,
  RevisionFiles,
  ServerOptions,
} from "../../state/revision/documents.ts";
import { CLUSTER_SOCKET_NAME } from "../../state/revision/revision.ts";
import { openPassing, type PassOn } from "../follow/passed.ts";
import type { Admission } from "../identity/admission.ts";
import { isAboutInvitations } from "../identity/invitations.ts";
import { answerVault, type Vault } from "../keys/vault.ts";
import { createLoadBoard, type LoadBoard } from "../load/board.ts";
import type { LoadNote } from "../load/notes.ts";
import type { FollowersProgress } from "../publish/follower-progress.ts";
import type { Publishing } from "../publish/publishing.ts";
import type { RecoverQuestion, Recovery, RecoveryPlan } from "../raft/recover.ts";
import { openMemberPost, type Signers } from "../signed/thread.ts";
import { openStoreFile, type StoreFile } from "../store/file.ts";
import { answerCall, collectStoreFigures, type Replica } from "../store/replica.ts";
import {
  deferSurveys,
  type OtherServers,
  openMemberSurveys,
  type Surveys,
} from "../survey/thread.ts";
import type { Agreement } from "./agreement.ts";
import { answerAndAudit } from "./audit.ts";
import { type AskBulk, askInTurn, openBulkPost } from "./bulk.ts";
import { type ChangeService, createChangeService } from "./changes.ts";
import { type EarlierServers, openEarlierServers } from "./earlier-servers.ts";
import { createFigureBoard, type Figures } from "./figures.ts";
import { watchFollowerSerials } from "./follower-serials.ts";
import {
  createForcedAgreement,
  type ForcedAgreement,
  type ForcedAgreementOptions,
  isAboutForced,
} from "./forced.ts";
import { listenToOperators, type OperatorQuestion } from "./operators.ts";
import { createProposals, type Proposals } from "./proposals.ts";
import { createRolloutService, type RolloutService } from "./rollout.ts";
import { openMemberCopies } from "./secondary-copies.ts";
import {
  keepServersThatSave,
  type Served,
  type ServedReport,
  type ServerStatus,
  summariseRollout,
  withDifferences,
} from "./status.ts";
import { openStore, type Store } from "./store.ts";
import type { VantageBoard } from "./vantages.ts";

export type Post = (report: RaftReport) => void;
export type OnCommand = (handle: (command: RaftCommand) => void) => void;

/** The parts that are created before the backend, and that it uses. */
export interface ThreadContext {
  /** The revisions. */
  readonly store: Store;
  /** The changes made at run time. */
  readonly storeFile: StoreFile;
  readonly onFollowersProgress: (followers: FollowersProgress) => void;
  /** These take the load notes of another server, and of a follower. */
  readonly onLoadNote: LoadBoard["take"];
  readonly onFollowerLoad: LoadBoard["followed"];
  /** Answers servers that lack signed zones or databases. */
  readonly bulk: AskBulk;
  /** Handles the changes that followers forward. */
  readonly passOn: PassOn;
  readonly surveys: Omit<Surveys, "close">;
  /** Has the control thread prepare new revisions and review promotions. */
  readonly proposals: Proposals;
  /** Records that a release before 0.4.0 has run with this revision. */
  readonly onEarlier: EarlierServers["ranWith"];
  readonly log: Log;
  /** The metrics of this thread. */
  readonly board: ReturnType<typeof createFigureBoard>;
  readonly post: Post;
}

/** The services that need nothing of a backend but its `Agreement`. */
export interface Services {
  readonly changes: ChangeService;
  readonly forced: ForcedAgreement;
  readonly rollout: RolloutService;
}

/** Raft or etcd, connected to the other servers. */
export interface Backend extends Services {
  /** The probe results of all servers. */
  readonly vantages: VantageBoard;
  /** Replicates the changes made at run time. */
  readonly replica: Replica;
  /** The encrypted private keys of zones. */
  readonly vault: Vault;
  /** Null if this server has no port for followers. */
  readonly publishing: Publishing | null;
  /**
   * The statuses of the other reachable servers, and a way to ask them for signed zones and other
   * large data.
   */
  readonly signers: Signers;
  /** Sends the question of a survey to the other servers. */
  readonly others: OtherServers;
  /** Only if the cluster issues its own certificates. */
  readonly admission?: Admission | undefined;
  /** Sends the load note of this server to all reachable servers. */
  sendLoadNote(note: LoadNote): void;
  /** The state of the cluster as `azimuth fleet` shows it, without followers. */
  document(): ClusterDocument;
  /** Why nothing can be changed now; "" if changes are accepted. */
  trouble(): string;
  /** True if the cluster port cannot be opened. Only a Raft voter keeps running then. */
  readonly lacksPort?: () => boolean;
  /** There is a leader, or etcd answers. */
  isConnected(): boolean;
  /** Adds or removes a server. */
  changeServer(options: ServerOptions): Promise<unknown>;
  /** Rejects with the reason if this server must not be recovered. Absent with etcd. */
  planRecovery?(revisionMin: number): Promise<RecoveryPlan>;
  /** Takes a report on the revision that this server serves. */
  onServed(report: ServedReport): void;
  /** Calls `poll` at the pace of this backend. Returns the function that stops it. */
  startTimer(poll: () => void): () => void;
  /** Does the periodic work of the backend, and returns its metrics. */
  poll(): Partial<Figures>;
  /** `isForGood`: a recovery follows, so all entries of the log must be applied first. */
  close(isForGood: boolean): Promise<void>;
}

const ETCD_RECOVERY =
  "with etcd the servers need no recovery: restore etcd or start an empty one, and they write their data back";

/** Runs until the command `stop`, or until an operator orders a recovery, which is then the result. */
export async function runBackend(
  data: RaftData,
  post: Post,
  onCommand: OnCommand,
  open: (context: ThreadContext) => Promise<Backend>,
): Promise<Recovery | null> {
  const { stateFolder, logLevel, storeEntry } = data;
  const log = createLog({ thread: "raft", level: logLevel });
  const store = await openStore(stateFolder);
  const board = createFigureBoard();
  const storeFile = openStoreFile({ stateFolder, storeEntry, post, log });

  // Followers and other servers may connect while `open` still runs. Their handlers wait for `opened`.
  const opened = Promise.withResolvers<Backend>();
  const onFollowersProgress = (followers: FollowersProgress): void =>
    void opened.promise.then(({ replica }) => replica.serving.followed(followers));
  const bulk: AskBulk = (question) => opened.promise.then(() => bulkPost.answer(question));
  const { withLoadBoard, ...loadHandlers } = openLoadBoard(data.name, opened.promise, post);
  const proposals = createProposals(store, post);
  const context = { store, storeFile, proposals, onFollowersProgress, bulk, log, board, post };
  // Hands the changes that followers forward to the thread that handles them.
  const passing = openPassing(stateFolder);
  const surveys = deferSurveys(opened.promise.then((ready) => openMemberSurveys(data, ready)));

  // This looks at the saved revisions, so it must come before the backend can receive a first one.
  const earlier = openEarlierServers(stateFolder, store.state, log, () =>
    [...backend.signers.statuses().values()].flatMap(({ subscribers }) => subscribers ?? []),
  );

  const handlers = { ...loadHandlers, passOn: passing.handle, onEarlier: earlier.ranWith };
  const backend: Backend = await open({ ...context, ...handlers, surveys });
  const bulkPost = openMemberBulkPost(data, backend);
  opened.resolve(backend);

  const ended = Promise.withResolvers<Recovery | null>();
  const socket = join(stateFolder, CLUSTER_SOCKET_NAME);
  const answer = createOperatorHandler(backend, context, earlier, ended.resolve);
  const closeOperators = await listenToOperators(socket, answer, backend.lacksPort);

  const stopTimer = startPolling(backend, context, withLoadBoard);

  post({ kind: "ready", figures: board.shared });
  onCommand((command) => {
    if (command.kind === "stop") ended.resolve(null);
    else dispatchCommand(command, backend, proposals, withLoadBoard);
  });

  const recovery = await ended.promise;
  stopTimer();
  backend.publishing?.close();
  bulkPost.close();
  passing.close();
  surveys.close();
  await closeOperators();
  await backend.close(recovery !== null);
  await storeFile.close();
  return recovery;
}

/** Runs `act` as soon as the load board exists. */
type WithLoadBoard = (act: (board: LoadBoard) => void) => void;

/** Opens the exchange of signed zones, copies of secondary zones and databases with other servers. */
function openMemberBulkPost(data: RaftData, backend: Backend) {
  const zones = openMemberPost(data, backend.signers);
  // This server reaches no other, although it is not the only member.
  const isCutOff = (): boolean =>
    backend.signers.statuses().size === 0 && backend.document().members.length !== 1;
  const copies = openMemberCopies(data, askInTurn(backend.signers), isCutOff);
  return openBulkPost(data.stateFolder, zones, copies, askInTurn(backend.signers));
}

/** Answers and audits the requests of operators. The API audits its own, and marks them with `isAudited`. */
function createOperatorHandler(
  backend: Backend,
  { proposals, post }: Pick<ThreadContext, "proposals" | "post">,
  earlier: EarlierServers,
  recover: (recovery: Recovery) => void,
): (request: unknown) => Promise<unknown> {
  const carryOut = async (request: OperatorQuestion): Promise<unknown> => {
    const question = await addRollbackFiles(backend.changes, request);
    if (question.kind === "change") await proposals.prepare(question);
    return answerOperator(backend, earlier, question, recover);
  };
  const record = (entry: AuditDocument): void => post({ kind: "cluster-audited", entry });

  return async (request: unknown): Promise<unknown> => {
    const { isAudited, ...question } = request as OperatorQuestion & { readonly isAudited?: true };
    if (isAudited) return carryOut(question);
    return answerAndAudit(question, () => carryOut(question), record);
  };
}

/** Starts the periodic work of the thread. Returns the function that stops it. */
function startPolling(
  backend: Backend,
  { store, storeFile, board, post }: Pick<ThreadContext, "store" | "storeFile" | "board" | "post">,
  withLoadBoard: WithLoadBoard,
): () => void {
  const { replica, vantages, publishing, forced, rollout } = backend;
  const pollSerials = watchFollowerSerials(() => publishing?.followers() ?? [], post);

  return backend.startTimer(() => {
    board.write({
      ...backend.poll(),
      ...collectStoreFigures(storeFile, replica.serving),
      rolloutShare: (summariseRollout(store.state)?.percent ?? 0) / 100,
      withdrawn: rollout.withdrawn(),
      subscribers: publishing?.count() ?? 0,
    });

    vantages.poll();
    withLoadBoard((loadBoard) => loadBoard.poll());
    forced.poll(backend.isConnected());
    rollout.poll();
    pollSerials();
  });
}

/** Passes a command of the main thread to the service that handles it. */
function dispatchCommand(
  command: Exclude<RaftCommand, { readonly kind: "stop" }>,
  backend: Backend,
  proposals: Proposals,
  withLoadBoard: WithLoadBoard,
): void {
  const { replica, vantages, publishing, rollout } = backend;
  if (command.kind === "revision-prepared") proposals.take(command);
  else if (command.kind === "promotion-reviewed") proposals.take(command);
  else if (command.kind === "vantage") vantages.change(command.report);
  else if (command.kind === "load-update") withLoadBoard((loadBoard) => loadBoard.change(command));
  else if (command.kind === "beliefs") publishing?.change(command.beliefs);
  else if (command.kind === "loaded" || command.kind === "serving") backend.onServed(command);
  else if (command.kind === "store-progress") replica.serving.progressed(command.progress);
  else rollout.take(command);
}

/**
 * The board collects the load notes of all servers. Notes that arrive before the backend is open
 * wait for it.
 */
function openLoadBoard(name: string, opened: Promise<Backend>, notify: Post) {
  const board = opened.then(({ isConnected, signers, sendLoadNote, publishing }) =>
    createLoadBoard({
      name,
      now: () => performance.now(),
      isConnected,
      others: () => signers.statuses().keys(),
      sendAll: sendLoadNote,
      publish: (estimate) => publishing?.estimate(estimate),
      notify,
    }),
  );

  const withLoadBoard = (act: (board: LoadBoard) => void): void => void board.then(act);
  return {
    withLoadBoard,
    onLoadNote: (from: string, note: unknown) => withLoadBoard((ready) => ready.take(from, note)),
    onFollowerLoad: (from: string, note: unknown) =>
      withLoadBoard((ready) => ready.followed(from, note)),
  };
}

/** A rollback names its files by a revision, so that the control thread need not handle their list. */
async function addRollbackFiles(
  changes: ChangeService,
  question: OperatorQuestion,
): Promise<OperatorQuestion> {
  // `filesOf` is the number of the revision to return to.
  if (question.kind !== "change" || !question.filesOf) return question;

  const revisionFiles = await changes.answer({ kind: "files", revision: question.filesOf });
  return { ...question, files: (revisionFiles as RevisionFiles).files };
}

/** Returns the plan of a recovery. With `order`, also begins it. */
async function answerRecover(
  backend: Backend,
  { order, revisionMin }: RecoverQuestion,
  begin: (recovery: Recovery) => void,
): Promise<RecoveryPlan> {
  if (backend.planRecovery === undefined) throw new Error(ETCD_RECOVERY);
  const plan = await backend.planRecovery(revisionMin);

  // The recovery closes the socket, so it must begin after the reply was sent.
  if (order) setImmediate(begin, { ...plan, ...order, term: backend.document().term });
  return plan;
}

async function answerOperator(
  backend: Backend,
  earlier: EarlierServers,
  question: OperatorQuestion,
  recover: (recovery: Recovery) => void,
): Promise<unknown> {
  const { publishing, document, rollout, admission } = backend;
  const describeCluster = async () => (await publishing?.withFollowers(document)) ?? document();

  if (question.kind === "earlier-servers") return earlier.ask(describeCluster());
  if (question.kind === "store") return answerCall(backend.replica, question.call);
  if (question.kind === "vault") return answerVault(backend.vault, question);
  if (question.kind === "recover") return answerRecover(backend, question, recover);
  if (isAboutInvitations(question)) {
    return (
      admission?.invite(question) ??
      Promise.reject(
        new Error(
          "this cluster has no join tokens, because it does not issue its own certificates",
        ),
      )
    );
  }
  if (isAboutForced(question)) {
    const answer = await backend.forced.answer(question);
    return { ...answer, unreachable: backend.replica.serving.unreachable() };
  }

  switch (question.kind) {
    case "fleet": {
      const cluster = await describeCluster();
      // The monitor of troubles sends this request every few seconds, which keeps the list of
      // earlier servers up to date.
      earlier.take(cluster);
      return withDifferences(cluster);
    }
    case "change": {
      const { names } = await earlier.ask(describeCluster());
      // The revision records whether all servers had release 0.4.0 or later.
      return backend.changes.answer({ ...question, isUpgraded: names.length === 0 });
    }
    case "rollout":
      return rollout.document(backend.trouble());
    case "move":
      return rollout.move(question);
    case "server":
      return backend.changeServer(question);
    default:
      return backend.changes.answer(question);
  }
}

export interface ServicesOptions
  extends Pick<ForcedAgreementOptions, "clock" | "notifier" | "raft"> {
  readonly view: () => {
    readonly own: Served;
    readonly statuses: ReadonlyMap<string, ServerStatus>;
  };
  /** Whether this server is the one that begins the next stage of a rollout, or withdraws it. */
  readonly decides: () => boolean;
}

/** Creates the services for changes, forced states and rollouts on top of the agreement of a backend. */
export function createServices(
  data: RaftData & { readonly cluster: RaftCluster | EtcdCluster },
  { store, proposals, log, post }: ThreadContext,
  agreement: Agreement,
  { decides, ...options }: ServicesOptions,
): Services {
  const changes = createChangeService(store, agreement, data.cluster.rollout);
  const forced = createForcedAgreement(data, agreement, { ...options, store, log });
  const rollout = createRolloutService({
    name: data.name,
    state: store.state,
    log,
    now: () => performance.now(),
    statuses: () => keepServersThatSave(options.view().statuses),
    decides,
    confirmed: agreement.confirmed,
    submit: changes.moveRollout,
    review: proposals.reviewPromotion,
    notify: post,
  });
  return { changes, forced, rollout };
}
