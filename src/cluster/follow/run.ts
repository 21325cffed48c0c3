// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread with `node.cluster.follow`: this server takes over the configuration, the store
 * and the health of endpoints, and has no vote. It starts from its disk, and keeps its configuration while nobody
 * can be reached.
 *
 * With `listen` it is a relay: it passes on what it gets, with the signatures of the cluster.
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
import { currentNumber } from "../../state/revision/changes.ts";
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
import { createVerifier, identityTrouble } from "../publish/signatures.ts";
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
  rolloutOf,
  type Served,
  type ServedReport,
  servedAfter,
  standingOf,
  staysText,
} from "../thread/status.ts";
import { forgetRevisions, openStore, type Store, StoreDamaged } from "../thread/store.ts";
import type { PieceQuestion } from "./frames.ts";
import { installSigned } from "./install.ts";
import type { FollowLink } from "./link.ts";
import { openPassing } from "./passed.ts";
import {
  createReceiver,
  isOfSystem,
  type Receiver,
  type ReceiverOptions,
  type RevisionMessage,
} from "./receiver.ts";
import { createRelayOffer } from "./relay-offer.ts";
import { afterRows, createRows, type Rows, type RowsOptions } from "./rows.ts";
import { openSavedState, type SavedState } from "./saved.ts";
import { openSources, type Sources, type SourcesOptions } from "./sources.ts";

/** How often this server reports itself: a server ends connections that are silent for 5 s. Milliseconds. */
const REPORT_MS = 2000;
/** A relay passes on reports of its followers after this time: `azimuth apply` waits for them. */
const GATHER_MS = 100;
/** Health that has not changed is written so rarely: with the loads there is always something new. */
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
  // It may become a voter.
  markUpgraded(stateFolder);
  const saved = openSavedState(stateFolder, store.state.index, (text) => log.error(text));
  const figures = createFigureBoard();
  const parts = await assemble(data, store, saved, post, log);
  const closeOperators = await listenToOperators(
    join(stateFolder, CLUSTER_SOCKET_NAME),
    createAnswers(data, store, () => clusterOf(data.name, store, saved, parts)),
  );
  let savedAt = performance.now();
  const pollTimer = setInterval(() => {
    parts.report();
    parts.rows.poll();
    parts.load.poll();
    figures.write(figuresOf(store, saved, parts));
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

/** Damaged revisions are fetched again. */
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
  readonly receiver: Receiver;
  readonly sources: Sources;
  readonly board: FollowerBoard;
  readonly rows: Rows;
  readonly load: LoadRelay;
  readonly trouble: () => string;
  readonly served: () => Served;
  /** Failures that are not believed yet. */
  readonly doubted: () => number;
  report(): void;
  onBeliefs(report: BeliefsReport): void;
  onServed(report: ServedReport): void;
  close(): Promise<void>;
}

async function assemble(
  data: Parameters<typeof runFollow>[0],
  store: Store,
  saved: SavedState,
  post: (report: RaftReport) => void,
  log: Log,
): Promise<Parts> {
  const notifier = createNotifier(store, post);
  const inTurn = createTurns();
  const report = (): void => {
    const own = statusOf(served, receiver.refused(), doubted, saved, rows);
    link()?.report([own, ...board.statuses()]);
    rows.report();
  };
  const link = (): FollowLink | null => sources.link();
  const onRefused = (reason: string): void => receiver.refusePage(reason);
  const rows: Rows = openRows(data, { post, log }, { saved, link, onRefused, board: () => board });
  const { bulk, passOn, passing } = openUpward(data, link);
  const load = createLoadRelay((note) => link()?.load(note));
  const relaying = { ...rows.relaying, bulk: bulk.answer, onReport: gathered(report) };
  const surveys = openFollowerSurveys(data, (survey) => board.survey(survey), passOn);
  const upward = { onLoad: load.followed, passOn, survey: surveys.whole };
  const board: FollowerBoard = createFollowerBoard(data.name, store, { ...relaying, ...upward });
  const offer = createRelayOffer(board, saved, () => currentNumber(store.state));
  let [trouble, doubted] = ["", 0];
  let served: Served = { revision: 0, sinceMs: Date.now(), reasons: [] };
  const install = (message: RevisionMessage): Promise<void> =>
    inTurn(async () => {
      const { published, signed, files } = message;
      await afterRows(rows, currentNumber(store.state), currentNumber(published.saved));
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
  const context = createIdentity(data.cluster.files);
  await inTurn(notifier.begin);
  receiver.begin();
  offer.begin();
  const closeRelay = await listenToFollowers(data.name, data.cluster, context, board.add);
  const sources = connect(data, { saved, receiver, surveys, context }, (text) => {
    trouble = text;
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
    onBeliefs(own) {
      ({ doubted } = own);
      keepBeliefs(saved, own);
    },
    onServed(one) {
      served = servedAfter(served, one);
      report();
      if (one.kind === "loaded") void inTurn(() => notifier.loaded(one));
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

/** For its own questions and the changes of its clients, and for those of its followers. */
function openUpward(data: Parameters<typeof runFollow>[0], link: () => FollowLink | null) {
  const { stateFolder } = data;
  const ask: FollowLink["ask"] = (question) =>
    link()?.ask(question) ?? Promise.reject(new Error("the cluster cannot be reached"));
  const copies = openFollowerCopies(stateFolder, data.cluster, ask);
  const bulk = openBulkPost(stateFolder, openFollowerPost(data, link), copies, (question) =>
    ask(question).catch((error: Error) => {
      const isEarlier = isUnknownQuestion(error);
      throw isEarlier ? new Error("the server that it follows runs an earlier version") : error;
    }),
  );
  return { bulk, passOn: ask, passing: openPassing(stateFolder, ask) };
}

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
    ownTrouble: () => identityTrouble(name, cluster.files),
  });
}

function openRows(
  { stateFolder, storeEntry, cluster }: Parameters<typeof runFollow>[0],
  { post, log }: Pick<ThreadContext, "post" | "log">,
  parts: Pick<RowsOptions, "saved" | "link" | "board" | "onRefused">,
): Rows {
  const authors = cluster.follow.map((one) => one.name);
  const { roster } = cluster;
  const file = openStoreFile({ stateFolder, storeEntry, post, log });
  if (roster) file.onChange(gathered(() => roster.read(file.reader)));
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
    verify: createVerifier({ authors: follow.map((one) => one.name), ca: files.ca, roster }),
    alive: () => sources().alive(),
    revision: () => currentNumber(store.state),
    onTime: followClock(post, log),
    onReset: () => sources().link()?.close(),
  });
}

function logTrouble(log: Log, store: Store, text: string): void {
  if (text === "") log.info("updates from the cluster arrive again");
  else log.warn(`${text}${staysText(store.state)}`);
}

function keepBeliefs(saved: SavedState, { revision, beliefs }: BeliefsReport): void {
  // Before it has taken anything over, it believes nothing.
  if (revision === 0) return;
  saved.keep({ own: { revision, digest: beliefs.digest, statuses: beliefs.statuses } });
  saved.save();
}

/** Calls `act` once for all calls within GATHER_MS. */
function gathered(act: () => void): () => void {
  let isDue = false;
  return () => {
    if (isDue) return;
    isDue = true;
    setTimeout(() => {
      isDue = false;
      act();
    }, GATHER_MS).unref();
  };
}

/** The status of this server. The server that gets it adds both names. */
function statusOf(
  served: Served,
  { reason: refusal, revision: notTaken }: ReturnType<Receiver["refused"]>,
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
  const standing = standingOf(served, 0);
  const refused = Math.max(standing.refused ?? 0, notTaken);
  const own = { refused, revision, sinceMs, generation, reasons, store: rows.standing() };
  return { ...standing, ...own, name: "", follows: "", answersSurveys: true };
}

/** If the disk refuses, what is urgent is announced all the same. */
async function installAndAnnounce(
  sources: Sources,
  store: Store,
  message: RevisionMessage,
  notifier: Pick<Notifier, "all">,
  post: (report: RaftReport) => void,
): Promise<void> {
  try {
    await installBy(sources, store, message);
    await notifier.all();
  } catch (error) {
    if (isOfSystem(error)) announceUrgent(message.published.saved, store.state, post);
    throw error;
  }
}

async function installBy(
  sources: Sources,
  store: Store,
  { published, files }: RevisionMessage,
): Promise<void> {
  const link = sources.link();
  const ask = async (question: PieceQuestion): Promise<unknown> => {
    if (link === null) throw new Error("the connection has ended");
    const piece = await link.ask(question);
    // A large file may take longer than a server may be silent.
    sources.alive();
    return piece;
  };
  try {
    await installSigned(published.saved, store, files, ask);
  } catch (error) {
    // The next server gets the index of this one, and sends the rest again.
    if (!isOfSystem(error)) link?.close();
    throw error;
  }
}

/** Operators can read everything here, and change nothing. */
function createAnswers(
  { name, cluster }: Parameters<typeof runFollow>[0],
  store: Store,
  document: () => ClusterDocument,
): (question: unknown) => Promise<unknown> {
  const names = (): string[] => cluster.follow.map((one) => one.name);
  const servers = (): string => names().join(" or ");
  const refuse = (): Promise<never> =>
    Promise.reject(new Error(`${name} only follows the cluster: run this on ${servers()}`));
  const agreement: Agreement = { confirmed: refuse, submit: refuse };
  const changes = createChangeService(store, agreement, null);
  return async (question) => {
    const asked = question as ClusterQuestion | ReplicaQuestion;
    if (asked.kind === "store") {
      throw new Error(`${name} only follows the cluster: send changes to ${servers()}`);
    }
    if (asked.kind === "fleet") {
      const own = document();
      return { ...own, following: { ...own.following, servers: names() } };
    }
    const isKept = (revision: number | null): boolean => revision === currentNumber(store.state);
    if (asked.kind === "files") return isKept(asked.revision) ? changes.answer(asked) : refuse();
    const { kind } = asked;
    const isHere = kind === "history" || kind === "content" || kind === "piece";
    return isHere ? changes.answer(asked) : refuse();
  };
}

function clusterOf(
  name: string,
  store: Store,
  saved: SavedState,
  { receiver, sources, board, rows, trouble, doubted, served }: Parts,
): ClusterDocument {
  const { generation } = saved.marks();
  const { table, tableMs } = saved.content;
  const { count: refused, reason: refusal } = receiver.refused();
  const refuses = refusal === "" ? "" : `${name} refuses ${refusal}`;
  // A server that sends what is refused is no silent one, whatever was wrong with the others.
  const revision = Math.max(currentNumber(store.state), generation.revision);
  const { reasons, report = NO_REPORT } = standingOf(served(), currentNumber(store.state));
  const reason = (sources.link() !== null && refuses) || trouble() || refuses || rows.trouble();
  return {
    name,
    leader: "",
    term: generation.term,
    members: [],
    revision,
    trouble: reason === "" ? "" : `${reason}${staysText(store.state)}`,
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
    rollout: rolloutOf(store.state),
  };
}

function figuresOf(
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
    revision: Math.max(currentNumber(store.state), generation.revision),
    inForce: served().revision,
    subscribers: board.count(),
    stateAge:
      saved.content.table === null ? 0 : Math.max(0, (Date.now() - saved.content.tableMs) / 1000),
    refused: receiver.refused().count,
  };
}
