// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the cluster thread of a follower (`node.cluster.follow`). A follower receives the
 * configuration, the store and the health of endpoints from a cluster, and has no vote. It starts
 * from the state on its disk, and keeps serving it while no server can be reached.
 *
 * With `listen` it is also a relay: it forwards these messages, with the cluster's signatures, to
 * followers of its own. In this file, `store` holds the revisions of the configuration, `rows` the
 * changes made at run time, and `saved` the last signed messages and their positions ("marks").
 */

import { join } from "node:path";
import { createLog, type Log } from "../../runtime/telemetry/log.ts";
import type {
  BeliefsReport,
  RaftCommand,
  RaftData,
  RaftReport,
} from "../../runtime/threads/messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ClusterDocument, ClusterQuestion } from "../../state/revision/documents.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import { generationText } from "../../state/revision/generation.ts";
import { CLUSTER_SOCKET_NAME } from "../../state/revision/revision.ts";
import { NO_REPORT } from "../../state/revision/served.ts";
import { isUnknownQuestion, REFUSES } from "../fixed-texts.ts";
import type { WithRoster } from "../identity/roster.ts";
import { createLoadRelay, type LoadRelay } from "../load/follower.ts";
import { createIdentity, listenToFollowers } from "../publish/follower-port.ts";
import { createFollowerBoard, type FollowerBoard, followerDocument } from "../publish/followers.ts";
import { createVerifier, diagnoseOwnCertificate } from "../publish/signatures.ts";
import { openFollowerPost } from "../signed/thread.ts";
import { openStoreFile } from "../store/file.ts";
import type { ReplicaQuestion } from "../store/replica.ts";
import { type FollowerSurveys, openFollowerSurveys } from "../survey/thread.ts";
import type { Agreement } from "../thread/agreement.ts";
import { openBulkPost } from "../thread/bulk.ts";
import { announceUrgent } from "../thread/catch-up.ts";
import { createChangeService } from "../thread/changes.ts";
import { followClock } from "../thread/clock.ts";
import { markUpgraded } from "../thread/earlier-servers.ts";
import { createFigureBoard, type Figures } from "../thread/figures.ts";
import { createNotifier, createTurns, type Notifier } from "../thread/notifier.ts";
import { listenToOperators } from "../thread/operators.ts";
import type { ThreadContext } from "../thread/run.ts";
import { openFollowerCopies } from "../thread/secondary-copies.ts";
import {
  applyServedReport,
  describeRevisionInUse,
  describeServed,
  type Served,
  type ServedReport,
  summariseRollout,
} from "../thread/status.ts";
import { forgetRevisions, openStore, type Store, StoreDamaged } from "../thread/store.ts";
import type { PieceQuestion } from "./frames.ts";
import { installSignedRevision } from "./install.ts";
import type { FollowLink } from "./link.ts";
import { openPassing } from "./passed.ts";
import {
  createReceiver,
  isSystemCallError,
  type Receiver,
  type ReceiverOptions,
  type RevisionMessage,
} from "./receiver.ts";
import { createRelayOffer } from "./relay-offer.ts";
import { createRows, type Rows, type RowsOptions, waitForEarlierRows } from "./rows.ts";
import { openSavedState, type SavedState } from "./saved.ts";
import { openSources, type Sources, type SourcesOptions } from "./sources.ts";

/**
 * How often this server reports its status. The followed server closes a connection after 5 s of
 * silence.
 */
const REPORT_MS = 2000;
/**
 * How long a relay collects the reports of its followers before it forwards them. It is short
 * because `azimuth apply` waits for them.
 */
const GATHER_MS = 100;
/** How often health is saved if only its loads have changed, which they do all the time. */
const SAVE_MS = 60_000;

/** Runs until the command `stop`. */
export async function runFollow(
  data: RaftData & { readonly cluster: WithRoster<FollowCluster> },
  post: (report: RaftReport) => void,
  onCommand: (handle: (command: RaftCommand) => void) => void,
): Promise<void> {
  const { stateFolder } = data;
  const log = createLog({ thread: "raft", level: data.logLevel });
  const store = await openFollowedStore(stateFolder, log);

  // Also done on a follower, because it may later become a voter.
  markUpgraded(stateFolder);
  const saved = openSavedState(stateFolder, store.state.index, (text) => log.error(text));
  const figures = createFigureBoard();

  const parts = await assembleParts(data, store, saved, post, log);
  const closeOperators = await listenToOperators(
    join(stateFolder, CLUSTER_SOCKET_NAME),
    createRequestHandler(data, store, () => describeCluster(data.name, store, saved, parts)),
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

interface Parts {
  /** Decides which messages are accepted. */
  readonly receiver: Receiver;
  /** The connection to the followed server, and the choice of that server. */
  readonly sources: Sources;
  /** The followers of this server, if it is a relay. */
  readonly board: FollowerBoard;
  readonly rows: Rows;
  /** Sends load notes to the followed server. */
  readonly load: LoadRelay;
  /** Why no updates arrive; "" if they do. */
  readonly trouble: () => string;
  /** The revision that the main thread serves, and its faults. */
  readonly served: () => Served;
  /**
   * The number of endpoint failures that the cluster reports and this server has not confirmed yet.
   */
  readonly doubted: () => number;
  /** Sends the statuses of this server and its followers to the followed server. */
  report(): void;
  /** Takes this server's own view of health from the main thread. */
  onBeliefs(report: BeliefsReport): void;
  onServed(report: ServedReport): void;
  close(): Promise<void>;
}

/**
 * Creates the parts of a follower. They refer to each other, so some callbacks use parts that are
 * created further down.
 */
async function assembleParts(
  data: Parameters<typeof runFollow>[0],
  store: Store,
  saved: SavedState,
  post: (report: RaftReport) => void,
  log: Log,
): Promise<Parts> {
  const notifier = createNotifier(store, post);
  const inTurn = createTurns();

  const report = (): void => {
    const ownStatus = buildStatus(served, receiver.refused(), doubted, saved, rows);
    link()?.report([ownStatus, ...board.statuses()]);
    rows.report();
  };
  const link = (): FollowLink | null => sources.link();

  const onPageRefused = (reason: string): void => receiver.refusePage(reason);
  const rows: Rows = openRows(
    data,
    { post, log },
    { saved, link, onRefused: onPageRefused, board: () => board },
  );

  // `bulk` fetches signed zones and databases. `passOn` sends any question to the followed server.
  // `passing` forwards the changes that this server receives.
  const { bulk, passOn, passing } = openUpward(data, link);
  const load = createLoadRelay((note) => link()?.load(note));
  const relaying = { ...rows.relaying, bulk: bulk.answer, onReport: coalesce(report) };
  const surveys = openFollowerSurveys(data, (survey) => board.survey(survey), passOn);
  const upward = { onLoad: load.followed, passOn, survey: surveys.whole };
  const board: FollowerBoard = createFollowerBoard(data.name, store, { ...relaying, ...upward });
  // Passes revisions and health tables on to the followers of this server.
  const offer = createRelayOffer(board, saved, () => currentRevisionNumber(store.state));

  let [trouble, doubted] = ["", 0];
  let served: Served = { revision: 0, sinceMs: Date.now(), reasons: [] };

  const install = (message: RevisionMessage): Promise<void> =>
    inTurn(async () => {
      const { published, signed, files } = message;
      await waitForEarlierRows(
        rows,
        currentRevisionNumber(store.state),
        currentRevisionNumber(published.saved),
      );
      await installAndAnnounce(sources, store, message, notifier, post);
      offer.revision({ index: published.saved.index, signed, files });
    });

  // A follower soon leaves a server whose messages it refuses, maybe before its next regular report.
  const onRefusal = (reason: string): void => {
    log.error(`refused: ${reason}`);
    setImmediate(report);
  };
  const intake = { saved, install, rows, forward: offer.table, onRefused: onRefusal };
  const receiver = openReceiver(data.cluster, { store, post, log }, intake, () => sources);

  // Provides the TLS context with this server's certificate.
  const context = createIdentity(data.cluster.files);
  await inTurn(notifier.begin);
  receiver.begin();
  offer.begin();
  const closeRelay = await listenToFollowers(data.name, data.cluster, context, board.add);

  const sources = connect(data, { saved, receiver, surveys, context }, (text) => {
    trouble = text;
    // If the cluster is unreachable, the revision on disk is the best that followers can get.
    if (text !== "") offer.release();
    logTrouble(log, store, text);
  });

  return {
    receiver,
    sources,
    board,
    rows,
    load,
    report,
    trouble: () => trouble,
    served: () => served,
    doubted: () => doubted,
    onBeliefs(beliefsReport) {
      ({ doubted } = beliefsReport);
      keepBeliefs(saved, beliefsReport);
    },
    onServed(servedReport) {
      served = applyServedReport(served, servedReport);
      report();
      if (servedReport.kind === "loaded") void inTurn(() => notifier.loaded(servedReport));
    },
    async close() {
      sources.close();
      bulk.close();
      passing.close();
      surveys.close();
      await closeRelay();
      await rows.close();
    },
  };
}

/**
 * Opens the routes to the followed server. They carry requests and forwarded changes, both of this
 * server and of its followers.
 */
function openUpward(data: Parameters<typeof runFollow>[0], link: () => FollowLink | null) {
  const { stateFolder } = data;
  const ask: FollowLink["ask"] = (question) =>
    link()?.ask(question) ?? Promise.reject(new Error("the cluster cannot be reached"));

  const copies = openFollowerCopies(stateFolder, data.cluster, ask);
  const bulk = openBulkPost(stateFolder, openFollowerPost(data, link), copies, (question) =>
    ask(question).catch((error: Error) => {
      const isEarlierVersion = isUnknownQuestion(error);
      throw isEarlierVersion
        ? new Error("the server that it follows runs an earlier version")
        : error;
    }),
  );
  return { bulk, passOn: ask, passing: openPassing(stateFolder, ask) };
}

/** Connects to the relays and servers, and passes their frames to `surveys` or `receiver`. */
function connect(
  { name, cluster }: Parameters<typeof runFollow>[0],
  {
    saved,
    receiver,
    surveys,
    context,
  }: {
    readonly saved: SavedState;
    readonly receiver: Receiver;
    readonly surveys: FollowerSurveys;
  } & Pick<SourcesOptions, "context">,
  onTrouble: SourcesOptions["onTrouble"],
): Sources {
  return openSources({
    name,
    relays: cluster.relays,
    /** A getter, because the list changes as voters join and leave. */
    get follow() {
      return cluster.follow;
    },
    roster: cluster.roster,
    context,
    onTrouble,
    onFrame: (frame) =>
      frame.kind === "branch-survey" ? surveys.answer(frame) : receiver.take(frame),
    newerThanNow: receiver.newerThanNow,
    index: () => saved.marks().index,
    ownTrouble: () => diagnoseOwnCertificate(name, cluster.files),
  });
}

function openRows(
  { stateFolder, storeEntry, cluster }: Parameters<typeof runFollow>[0],
  { post, log }: Pick<ThreadContext, "post" | "log">,
  parts: Pick<RowsOptions, "saved" | "link" | "board" | "onRefused">,
): Rows {
  const authors = cluster.follow.map((server) => server.name);
  const { roster } = cluster;

  const file = openStoreFile({ stateFolder, storeEntry, post, log });
  // The roster, the list of the cluster's servers, is kept in the store.
  if (roster) file.onChange(coalesce(() => roster.read(file.reader)));

  return createRows({
    ...parts,
    file,
    verify: createVerifier({ authors, ca: cluster.files.ca, roster }, "page"),
    onTrouble: (text) => (text === "" ? log.info("changes can be saved again") : log.error(text)),
  });
}

function openReceiver(
  { follow, files, roster }: WithRoster<FollowCluster>,
  { store, post, log }: Pick<ThreadContext, "store" | "post" | "log">,
  intake: Pick<ReceiverOptions, "saved" | "install" | "forward" | "rows" | "onRefused">,
  sources: () => Sources,
): Receiver {
  return createReceiver({
    ...intake,
    announce: post,
    verify: createVerifier({ authors: follow.map((server) => server.name), ca: files.ca, roster }),
    alive: () => sources().alive(),
    revision: () => currentRevisionNumber(store.state),
    onTime: followClock(post, log),
    /** A new connection makes the server send everything again. */
    onReset: () => sources().link()?.close(),
  });
}

function logTrouble(log: Log, store: Store, text: string): void {
  if (text === "") log.info("updates from the cluster arrive again");
  else log.warn(`${text}${describeRevisionInUse(store.state)}`);
}

/** Saves this server's own view of health, for its next start. */
function keepBeliefs(saved: SavedState, { revision, beliefs }: BeliefsReport): void {
  // Before the first revision, the server has no view of health that is worth saving.
  if (revision === 0) return;
  saved.keep({ own: { revision, digest: beliefs.digest, statuses: beliefs.statuses } });
  saved.save();
}

/** Returns a function that calls `act` once, GATHER_MS after the first of a burst of calls. */
function coalesce(act: () => void): () => void {
  let isScheduled = false;
  return () => {
    if (isScheduled) return;
    isScheduled = true;
    setTimeout(() => {
      isScheduled = false;
      act();
    }, GATHER_MS).unref();
  };
}

/**
 * Builds the status that this follower reports. The receiving server fills in `name` and `follows`.
 */
function buildStatus(
  served: Served,
  { reason: refusal, revision: unsavedRevision }: ReturnType<Receiver["refused"]>,
  doubted: number,
  saved: SavedState,
  rows: Rows,
): FollowerStatus {
  const doubts = `it has not confirmed ${doubted} failures that the cluster reports, and probes these endpoints itself`;
  const reasons = [
    ...served.reasons,
    ...(refusal === "" ? [] : [`${REFUSES} ${refusal}`]),
    ...(rows.trouble() === "" ? [] : [rows.trouble()]),
    ...(doubted === 0 ? [] : [doubts]),
  ];

  const generation = generationText(saved.marks().generation);
  const { revision, sinceMs } = served;
  // With 0 as the latest revision, no faults are hidden as those of an earlier one.
  const servedStatus = describeServed(served, 0);
  // The number of the revision that could not be loaded or saved; 0 for none.
  const refused = Math.max(servedStatus.refused ?? 0, unsavedRevision);
  const followerFields = {
    refused,
    revision,
    sinceMs,
    generation,
    reasons,
    store: rows.describeStatus(),
  };
  return { ...servedStatus, ...followerFields, name: "", follows: "", answersSurveys: true };
}

/**
 * Installs a revision and announces it. After a disk error, its urgent parts are still announced.
 */
async function installAndAnnounce(
  sources: Sources,
  store: Store,
  message: RevisionMessage,
  notifier: Pick<Notifier, "all">,
  post: (report: RaftReport) => void,
): Promise<void> {
  try {
    await installFromSource(sources, store, message);
    await notifier.all();
  } catch (error) {
    if (isSystemCallError(error)) announceUrgent(message.published.saved, store.state, post);
    throw error;
  }
}

async function installFromSource(
  sources: Sources,
  store: Store,
  { published, files }: RevisionMessage,
): Promise<void> {
  const link = sources.link();
  const ask = async (question: PieceQuestion): Promise<unknown> => {
    if (link === null) throw new Error("the connection has ended");
    const piece = await link.ask(question);
    // Each piece counts as an update, because a large file may take longer than a server may stay
    // silent.
    sources.alive();
    return piece;
  };

  try {
    await installSignedRevision(published.saved, store, files, ask);
  } catch (error) {
    // Switch servers. The next one gets this follower's index, and sends the missing revision
    // again.
    if (!isSystemCallError(error)) link?.close();
    throw error;
  }
}

/**
 * Returns the handler for the requests of operators. A follower answers reads and refuses changes.
 */
function createRequestHandler(
  { name, cluster }: Parameters<typeof runFollow>[0],
  store: Store,
  document: () => ClusterDocument,
): (question: unknown) => Promise<unknown> {
  const names = (): string[] => cluster.follow.map((server) => server.name);
  const servers = (): string => names().join(" or ");
  const refuse = (): Promise<never> =>
    Promise.reject(new Error(`${name} only follows the cluster: run this on ${servers()}`));
  const agreement: Agreement = { confirmed: refuse, submit: refuse };
  const changes = createChangeService(store, agreement, null);

  return async (question) => {
    const request = question as ClusterQuestion | ReplicaQuestion;
    if (request.kind === "store") {
      throw new Error(`${name} only follows the cluster: send changes to ${servers()}`);
    }

    // "fleet" asks for the status of the cluster.
    if (request.kind === "fleet") {
      const description = document();
      return { ...description, following: { ...description.following, servers: names() } };
    }

    // A follower has the files of the latest revision only.
    const isKept = (revision: number | null): boolean =>
      revision === currentRevisionNumber(store.state);
    if (request.kind === "files")
      return isKept(request.revision) ? changes.answer(request) : refuse();

    const { kind } = request;
    const isAnsweredLocally = kind === "history" || kind === "content" || kind === "piece";
    return isAnsweredLocally ? changes.answer(request) : refuse();
  };
}

function describeCluster(
  name: string,
  store: Store,
  saved: SavedState,
  { receiver, sources, board, rows, trouble, doubted, served }: Parts,
): ClusterDocument {
  const { generation } = saved.marks();
  const { table, tableMs } = saved.content;
  const { count: refused, reason: refusal } = receiver.refused();
  const refuses = refusal === "" ? "" : `${name} refuses ${refusal}`;
  // A health table may name a revision that has not arrived yet.
  const revision = Math.max(currentRevisionNumber(store.state), generation.revision);
  const { reasons, report = NO_REPORT } = describeServed(
    served(),
    currentRevisionNumber(store.state),
  );
  // The first reason that applies: a refusal while a server is connected, the lack of updates, any
  // refusal, a failure to save rows. The refusal comes first because it explains more than why
  // other servers were left.
  const reason = (sources.link() !== null && refuses) || trouble() || refuses || rows.trouble();

  return {
    name,
    leader: "",
    term: generation.term,
    members: [],
    revision,
    trouble: reason === "" ? "" : `${reason}${describeRevisionInUse(store.state)}`,
    following: {
      server: sources.link()?.server ?? null,
      generation: table === null ? "" : generationText(generation),
      ageSecs: table === null ? null : Math.max(0, Math.round((Date.now() - tableMs) / 1000)),
      doubted: doubted(),
      refused,
      refusal,
      inForce: served().revision,
      reasons,
      report,
    },
    subscribers: board.statuses().map(followerDocument),
    rollout: summariseRollout(store.state),
  };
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
