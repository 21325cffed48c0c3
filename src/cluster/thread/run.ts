// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread of a member of a cluster. It has three inputs: requests of operators on its socket,
 * commands from the main thread, and a timer. This file handles them in the same way for both backends,
 * Raft (../raft/run.ts) and etcd (../etcd/run.ts). A follower runs ../follow/run.ts instead.
 *
 * DNS answers never wait for this thread: it writes files, and the server loads them as usual.
 */

import { join } from "node:path";
import { createLog } from "../../runtime/telemetry/log.ts";
import type { RaftCommand, RaftData } from "../../runtime/threads/cluster-messages.ts";
import { CLUSTER_SOCKET_NAME } from "../../state/revision/revision.ts";
import { openPassing } from "../follow/passed.ts";
import { createLoadBoard, type LoadBoard } from "../load/board.ts";
import type { FollowersProgress } from "../publish/follower-progress.ts";
import type { Recovery } from "../raft/recover.ts";
import { openMemberPost } from "../signed/thread.ts";
import { openStoreFile } from "../store/file.ts";
import { collectStoreFigures } from "../store/replica.ts";
import { deferSurveys, openMemberSurveys } from "../survey/thread.ts";
import type { Backend, Post, ThreadContext } from "./backend.ts";
import { type AskBulk, askInTurn, openBulkPost } from "./bulk.ts";
import { createFigureBoard } from "./figures.ts";
import { watchFollowerSerials } from "./follower-serials.ts";
import { createOperatorHandler } from "./operator-requests.ts";
import { listenToOperators } from "./operators.ts";
import { createProposals, type Proposals } from "./proposals.ts";
import { openMemberCopies } from "./secondary-copies.ts";
import { summariseRollout } from "./status.ts";
import { openStore } from "./store.ts";

export type OnCommand = (handle: (command: RaftCommand) => void) => void;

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
  const passing = openPassing(stateFolder);
  const surveys = deferSurveys(opened.promise.then((ready) => openMemberSurveys(data, ready)));

  const handlers = { ...loadHandlers, passOn: passing.handle };
  const backend: Backend = await open({ ...context, ...handlers, surveys });
  const bulkPost = openMemberBulkPost(data, backend);
  opened.resolve(backend);

  const ended = Promise.withResolvers<Recovery | null>();
  const socket = join(stateFolder, CLUSTER_SOCKET_NAME);
  const answer = createOperatorHandler(backend, context, ended.resolve);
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

function openMemberBulkPost(data: RaftData, backend: Backend) {
  const zones = openMemberPost(data, backend.signers);
  const isCutOff = (): boolean =>
    backend.signers.statuses().size === 0 && backend.document().members.length !== 1;
  const copies = openMemberCopies(data, askInTurn(backend.signers), isCutOff);
  return openBulkPost(data.stateFolder, zones, copies, askInTurn(backend.signers));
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
