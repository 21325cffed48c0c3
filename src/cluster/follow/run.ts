// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the cluster thread of a follower (`node.cluster.follow`). A follower receives the
 * configuration, the store and the health of endpoints from a cluster, and has no vote. It starts
 * from the state on its disk, and keeps serving it while no server can be reached.
 *
 * With `listen` it is also a relay: it forwards these messages, with the cluster's signatures, to
 * followers of its own. Here `store` holds the revisions of the configuration, `rows` the
 * changes made at run time, and `saved` the last signed messages and their positions ("marks").
 */

import { join } from "node:path";
import { createLog, type Log } from "../../runtime/telemetry/log.ts";
import type { RaftCommand, RaftReport } from "../../runtime/threads/cluster-messages.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import { CLUSTER_SOCKET_NAME } from "../../state/revision/revision.ts";
import { createFigureBoard, type Figures } from "../thread/figures.ts";
import { listenToOperators } from "../thread/operators.ts";
import { forgetRevisions, openStore, type Store, StoreDamaged } from "../thread/store.ts";
import { createRequestHandler, describeCluster } from "./operator-requests.ts";
import { assembleParts, type Parts } from "./parts.ts";
import { openSavedState, type SavedState } from "./saved.ts";
import type { FollowData } from "./upstream.ts";

/**
 * How often this server reports its status. The followed server closes a connection after 5 s of
 * silence.
 */
const REPORT_MS = 2000;

/** How often health is saved if only its loads have changed, which they do all the time. */
const SAVE_MS = 60_000;

/** Runs until the command `stop`. */
export async function runFollow(
  data: FollowData,
  post: (report: RaftReport) => void,
  onCommand: (handle: (command: RaftCommand) => void) => void,
): Promise<void> {
  const { stateFolder } = data;
  const log = createLog({ thread: "raft", level: data.logLevel });
  const store = await openFollowedStore(stateFolder, log);

  const saved = openSavedState(stateFolder, store.state.index, (text) => log.error(text));
  const figures = createFigureBoard();

  const parts = await assembleParts(data, store, saved, post, log);
  const closeOperators = await listenToOperators(
    join(stateFolder, CLUSTER_SOCKET_NAME),
    createRequestHandler(data, store, () => describeCluster(data, store, saved, parts)),
  );

  let savedAt = performance.now();
  const pollTimer = setInterval(() => {
    parts.report();
    parts.rows.poll();
    parts.load.poll();
    figures.write(collectFigures(store, saved, parts));
    if (performance.now() - savedAt < SAVE_MS) return;
    saved.save();
    savedAt = performance.now();
  }, REPORT_MS);

  post({ kind: "ready", figures: figures.shared });
  await new Promise<void>((resolve) => {
    onCommand((command) => {
      if (command.kind === "stop") resolve();
      else if (command.kind === "beliefs") parts.onBeliefs(command);
      else if (command.kind === "load-update") parts.load.change(command);
      else if (command.kind === "store-progress") parts.rows.progressed(command.progress);
      else if (command.kind === "loaded" || command.kind === "serving") parts.onServed(command);
    });
  });

  clearInterval(pollTimer);
  saved.save();
  await closeOperators();
  await parts.close();
}

/** Opens the revisions on disk. Damaged ones are deleted, so that they are fetched again. */
async function openFollowedStore(stateFolder: string, log: Log): Promise<Store> {
  try {
    return await openStore(stateFolder);
  } catch (error) {
    if (!(error instanceof StoreDamaged)) throw error;
    log.warn(
      `revisions on disk are damaged, and are fetched from the cluster again: ${join(stateFolder, "cluster")}`,
    );
    forgetRevisions(stateFolder);
    return openStore(stateFolder);
  }
}

function collectFigures(
  store: Store,
  saved: SavedState,
  { receiver, sources, board, rows, trouble, served }: Parts,
): Partial<Figures> {
  const { generation, index } = saved.marks();
  return {
    ...rows.figures(),
    hasLeader: trouble() === "" && sources.link() !== null ? 1 : 0,
    term: generation.term,
    applied: index,
    revision: Math.max(currentRevisionNumber(store.state), generation.revision),
    inForce: served().revision,
    subscribers: board.count(),
    stateAge:
      saved.content.table === null ? 0 : Math.max(0, (Date.now() - saved.content.tableMs) / 1000),
    refused: receiver.refused().count,
  };
}
