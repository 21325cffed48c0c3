// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the connections of this server's followers. It broadcasts health tables, revisions and
 * pages of the store to them, answers their requests, and collects their statuses and progress.
 *
 * Each message is encoded once, and the same octets go to every follower.
 *
 * Invariants
 *   B1  A follower that reads slowly, or never, delays no other and costs a bounded amount of
 *       memory. While its socket is full, only the latest table, revision and page are queued for
 *       it.
 *   B2  Rows are sent first, so that a new follower does not serve its first revision without them.
 *       The latest revision is sent before a table, which may refer to its endpoints.
 */

import type { Duplex } from "node:stream";
import { encodeFrame } from "../../runtime/net/frames.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import type {
  FollowerFrame,
  FollowHello,
  PageUpdate,
  PublisherFrame,
  Signed,
} from "../follow/frames.ts";
import { createSurveyLink } from "../survey/followers.ts";
import type { BranchSurvey, PendingAnswer } from "../survey/messages.ts";
import type { Store } from "../thread/store.ts";
import {
  answerFollower,
  askSurvey,
  type BoardOptions,
  type Follower,
  flush,
  takeStatuses,
} from "./follower-connection.ts";
import {
  type Exception,
  type FollowersProgress,
  readReport as readProgressReport,
} from "./follower-progress.ts";
import { createProgressBoard, LATE_MS } from "./progress-board.ts";

/** The most connections. Further followers are refused, and try another server. */
export const FOLLOWERS_MAX = 4096;

export interface RevisionBroadcast {
  /** The index of the cluster's agreed state, which rises with each revision and each drain. */
  readonly index: number;
  readonly signed: Signed;
  /** The small files that are new in this revision. Followers request the others. */
  readonly files: readonly Uint8Array[];
}

export interface FollowerLists {
  readonly present: readonly FollowerStatus[];
  readonly absent: readonly AbsentFollower[];
}

export interface FollowerBoard {
  /**
   * Takes over a connection. Returns the handler for its frames, or null if there are too many
   * followers.
   */
  add(socket: Duplex, hello: FollowHello): ((frame: FollowerFrame) => void) | null;
  table(signed: Signed): void;
  revision(update: RevisionBroadcast): void;
  rows(update: PageUpdate): void;
  /**
   * Summarises the progress of the followers. `gone` adds followers that are no longer connected.
   */
  progress(gone?: readonly Exception[]): FollowersProgress;
  /** The statuses of the connected followers, and of those behind relays. */
  statuses(): readonly FollowerStatus[];
  count(): number;
  survey(survey: BranchSurvey): readonly PendingAnswer[];
}

/**
 * `name` is that of this server. `store` holds the files of the revisions, and is not the store of
 * rows.
 */
export function createFollowerBoard(
  name: string,
  store: Pick<Store, "has" | "piece">,
  options: BoardOptions = {},
): FollowerBoard {
  const { onGone = () => {}, onProgress = () => {}, lateMs = LATE_MS.server } = options;
  const followers = new Set<Follower>();
  const progress = createProgressBoard(lateMs, onProgress);
  // The latest frames of each kind, which a new follower gets at once.
  let table: Buffer | null = null;
  let rows: Buffer | null = null;
  let latestRevision: { readonly index: number; readonly frame: Buffer } | null = null;

  const sendAll = (queue: (follower: Follower) => void): void => {
    for (const follower of followers) {
      queue(follower);
      flush(follower);
    }
  };

  return {
    add(socket, hello) {
      if (followers.size >= FOLLOWERS_MAX) return null;

      const isBehind = latestRevision !== null && latestRevision.index !== hello.index;
      const revision = isBehind ? [latestRevision!.frame] : null;
      const queued = { rows, revision, table };
      const reports = {
        statuses: [],
        report: null,
        questions: 0,
        surveys: createSurveyLink(socket),
      };
      const follower: Follower = { socket, name: hello.name, ...reports, ...queued };
      followers.add(follower);

      socket.on("close", () => {
        followers.delete(follower);
        onGone(follower.statuses);
        options.onLoad?.(follower.name, null);
        onProgress();
      });
      socket.on("drain", () => flush(follower));

      flush(follower);
      onProgress();

      return (frame) => {
        if (frame.kind === "ask") void answerFollower(store, options, follower, frame);
        else if (frame.kind === "report") takeStatuses(name, options, follower, frame.statuses);
        else if (frame.kind === "load") options.onLoad?.(follower.name, frame.note);
        else if (frame.kind === "progress") {
          follower.report = readProgressReport(frame);
          onProgress();
        }
      };
    },
    table(signed) {
      table = encodeFrame(signed satisfies PublisherFrame);
      sendAll((follower) => (follower.table = table));
    },
    revision({ index, signed, files }) {
      const frame = encodeFrame(signed satisfies PublisherFrame);
      const filesFrame = encodeFrame({ kind: "files", files } satisfies PublisherFrame);
      latestRevision = { index, frame };
      sendAll(
        (follower) => (follower.revision = files.length === 0 ? [frame] : [filesFrame, frame]),
      );
    },
    rows({ version, signed }) {
      rows = encodeFrame({ kind: "rows", signed } satisfies PublisherFrame);
      sendAll((follower) => (follower.rows = rows));
      progress.sent(version);
    },
    progress: (gone = []) => progress.summary(followers, gone),
    statuses: () => [...followers].flatMap((follower) => follower.statuses),
    count: () => followers.size,
    survey: (survey) => Array.from(followers, (follower) => askSurvey(follower, survey)),
  };
}
