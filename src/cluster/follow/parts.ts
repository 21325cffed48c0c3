// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the parts of a follower, and connects them to each other. The head of run.ts explains the
 * names `store`, `rows` and `saved`.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { BeliefsReport, RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import { generationText } from "../../state/revision/generation.ts";
import type { WithRoster } from "../identity/roster.ts";
import { createLoadRelay, type LoadRelay } from "../load/follower.ts";
import { createOtherVersions, type OtherVersions } from "../protocol.ts";
import { createIdentity, listenToFollowers } from "../publish/follower-port.ts";
import { createFollowerBoard, type FollowerBoard } from "../publish/followers.ts";
import { createVerifier } from "../publish/signatures.ts";
import { openStoreFile } from "../store/file.ts";
import { openFollowerSurveys } from "../survey/thread.ts";
import type { ThreadContext } from "../thread/backend.ts";
import { followClock } from "../thread/clock.ts";
import { createNotifier, createTurns } from "../thread/notifier.ts";
import {
  applyServedReport,
  describeRevisionInUse,
  describeServed,
  type Served,
  type ServedReport,
} from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import type { FollowLink } from "./link.ts";
import {
  createReceiver,
  type Receiver,
  type ReceiverOptions,
  type RevisionMessage,
} from "./receiver.ts";
import { createRelayOffer } from "./relay-offer.ts";
import { createRows, type Rows, type RowsOptions, waitForEarlierRows } from "./rows.ts";
import type { SavedState } from "./saved.ts";
import type { Sources } from "./sources.ts";
import { connect, type FollowData, installAndAnnounce, openUpward } from "./upstream.ts";

/**
 * How long a relay collects the reports of its followers before it forwards them. It is short
 * because `azimuth apply` waits for them.
 */
const GATHER_MS = 100;

export interface Parts {
  readonly receiver: Receiver;
  /** The connection to the followed server, and the choice of that server. */
  readonly sources: Sources;
  /** The followers of this server, if it is a relay. */
  readonly board: FollowerBoard;
  readonly otherVersions: OtherVersions;
  readonly rows: Rows;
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
export async function assembleParts(
  data: FollowData,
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

  const { bulk, passOn, passing } = openUpward(data, link);
  const load = createLoadRelay((note) => link()?.load(note));
  const relaying = { ...rows.relaying, bulk: bulk.answer, onReport: coalesce(report) };
  const surveys = openFollowerSurveys(data, (survey) => board.survey(survey), passOn);
  const upward = { onLoad: load.followed, passOn, survey: surveys.whole };
  const board: FollowerBoard = createFollowerBoard(data.name, store, { ...relaying, ...upward });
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

  const context = createIdentity(data.cluster.files);
  await inTurn(notifier.begin);
  receiver.begin();
  offer.begin();
  const otherVersions = createOtherVersions();
  const closeRelay = await listenToFollowers(
    data.name,
    data.cluster,
    context,
    board.add,
    otherVersions,
  );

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
    otherVersions,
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

function openRows(
  { stateFolder, storeEntry, cluster }: FollowData,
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
  { reason, isOlder, revision: unsavedRevision }: ReturnType<Receiver["refused"]>,
  doubted: number,
  saved: SavedState,
  rows: Rows,
): FollowerStatus {
  const doubts = `it has not confirmed ${doubted} failures that the cluster reports, and probes these endpoints itself`;
  const refusal = reason === "" ? null : { reason: `it refuses ${reason}`, isOlder };
  const reasons = [
    ...served.reasons,
    ...(refusal ? [refusal.reason] : []),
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
    ...(refusal && { refusal }),
  };
  return { ...servedStatus, ...followerFields, name: "", follows: "" };
}
