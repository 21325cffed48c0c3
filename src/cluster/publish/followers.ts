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

import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { sameValue } from "../../base/common/same-value.ts";
import { encodeFrame, sendFrame } from "../../runtime/net/frames.ts";
import type {
  AbsentFollower,
  FollowerDocument,
  FollowerStatus,
} from "../../state/revision/followers.ts";
import type { ServerReport, ZoneSerial } from "../../state/revision/served.ts";
import type { LocalForced } from "../../steering/planning/forced.ts";
import { LOCAL_FORCED_MAX } from "../../steering/planning/forced.ts";
import { UNKNOWN_FILE } from "../fixed-texts.ts";
import type {
  FollowerFrame,
  FollowHello,
  PageQuestion,
  PageUpdate,
  PublisherFrame,
  Signed,
} from "../follow/frames.ts";
import { isPassed, type PassOn } from "../follow/passed.ts";
import { PIECE_SIZE } from "../raft/install.ts";
import { createSurveyLink, type SurveyLink } from "../survey/followers.ts";
import type { BranchSurvey, PendingAnswer, WholeSurvey } from "../survey/messages.ts";
import { type AskBulk, isBulkQuestion } from "../thread/bulk.ts";
import type { Store } from "../thread/store.ts";
import {
  type Exception,
  type FollowersProgress,
  readReport as readProgressReport,
} from "./follower-progress.ts";
import { createProgressBoard, LATE_MS, type Reporting } from "./progress-board.ts";

/** The most connections. Further followers are refused, and try another server. */
export const FOLLOWERS_MAX = 4096;
/**
 * The most octets of replies that may be queued in a socket. A follower requests only a few pieces
 * at a time.
 */
const ANSWERS_MAX = 16 * PIECE_SIZE;
/** The most unanswered requests of one follower. */
const QUESTIONS_MAX = 16;
/** The most statuses in the report of a relay. */
const REPORTED_MAX = 1000;
/** The most items in a list of one status, and the most characters in a text. */
const REASONS_MAX = 12;
const TEXT_MAX = 1000;

/** A revision as followers get it. */
export interface RevisionBroadcast {
  /** The index of the cluster's agreed state, which rises with each revision and each drain. */
  readonly index: number;
  readonly signed: Signed;
  /** The small files that are new in this revision. Followers request the others. */
  readonly files: readonly Uint8Array[];
}

/** The followers of one server. */
export interface FollowerLists {
  readonly present: readonly FollowerStatus[];
  readonly absent: readonly AbsentFollower[];
}

/** The connected followers of this server. */
export interface FollowerBoard {
  /**
   * Takes over a connection. Returns the handler for its frames, or null if there are too many
   * followers.
   */
  add(socket: Duplex, hello: FollowHello): ((frame: FollowerFrame) => void) | null;
  /**
   * Sends a health table to all followers. The next two send a revision, and a page of the store.
   */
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
  /** Puts a survey to each follower, and returns their pending answers. */
  survey(survey: BranchSurvey): readonly PendingAnswer[];
}

interface Follower extends Reporting {
  readonly socket: Duplex;
  /** Sends surveys to the follower, and matches its replies. */
  readonly surveys: SurveyLink;
  /** Its own status first, and then those of the followers behind it. */
  statuses: readonly FollowerStatus[];
  /** Its latest progress with the store; null before the first. */
  report: Reporting["report"];
  /** The number of its requests that are being answered. */
  questions: number;
  /**
   * `rows`, `revision` and `table` hold the latest frames that the socket has not taken yet (B1).
   */
  rows: Buffer | null;
  revision: readonly Buffer[] | null;
  table: Buffer | null;
}

export interface BoardOptions {
  /** Called with followers that are no longer connected to this server, or to a relay behind it. */
  readonly onGone?: (statuses: readonly FollowerStatus[]) => void;
  /** Called when a follower has connected, or its status has changed. */
  readonly onReport?: (statuses: readonly FollowerStatus[]) => void;
  /** `progress()` may have changed. */
  readonly onProgress?: () => void;
  /**
   * Called with a follower's note for the cluster's estimate of demand, or with null when that
   * follower has disconnected.
   */
  readonly onLoad?: (name: string, note: unknown) => void;
  /**
   * This and the next three answer requests of followers, which are refused if the handler is
   * absent. `page` reads a page of the store.
   */
  readonly page?: (question: PageQuestion) => Promise<Signed>;
  /** Provides signed zones and databases. */
  readonly bulk?: AskBulk;
  /** Takes a change that a follower forwards. */
  readonly passOn?: PassOn;
  /** Surveys the whole cluster. */
  readonly survey?: (survey: WholeSurvey) => Promise<Uint8Array>;
  /** After this time, a change no longer waits for a follower that does not serve it. */
  readonly lateMs?: number;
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

      // The follower's greeting names the state that it has. It gets the latest revision if that is
      // another one.
      const isBehind = latestRevision !== null && latestRevision.index !== hello.index;
      const revision = isBehind ? [latestRevision!.frame] : null;
      // Followers of earlier releases take no rows.
      const hasStore = hello.hasStore === true;
      const queued = { rows: hasStore ? rows : null, revision, table };
      const reports = {
        statuses: [],
        report: null,
        questions: 0,
        surveys: createSurveyLink(socket),
      };
      const follower: Follower = { socket, name: hello.name, hasStore, ...reports, ...queued };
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
      sendAll((follower) => (follower.rows = follower.hasStore ? rows : null));
      progress.sent(version);
    },
    progress: (gone = []) => progress.summary(followers, gone),
    statuses: () => [...followers].flatMap((follower) => follower.statuses),
    count: () => followers.size,
    survey: (survey) => Array.from(followers, (follower) => askSurvey(follower, survey)),
  };
}

function askSurvey({ name, surveys, statuses }: Follower, survey: BranchSurvey): PendingAnswer {
  return {
    name,
    tally: surveys.ask(survey),
    /** The followers behind a relay, for which its answer counts too. */
    behind: statuses.slice(1).map((status) => status.name),
  };
}

/**
 * Stores the statuses that a follower has reported, and calls the listeners if they have changed.
 */
function takeStatuses(
  server: string,
  options: BoardOptions,
  follower: Follower,
  raw: unknown,
): void {
  // The survey link reads its own fields of the report.
  follower.surveys.reported(raw);

  // The first status is always that of the follower itself.
  const [own, ...others] = readStatuses(raw);
  if (own === undefined) return;

  const before = follower.statuses;
  const statuses = [{ ...own, name: follower.name, follows: server }, ...others];
  follower.statuses = statuses;
  // The comparison ignores `generation`, which changes with every health table.
  if (sameValue(before, statuses, "generation")) return;

  const names = new Set(statuses.map((status) => status.name));
  options.onGone?.(before.filter((status) => !names.has(status.name)));
  options.onReport?.(statuses);
  // A follower without a store sends no progress, so only its status can change the summary.
  if (!follower.hasStore) options.onProgress?.();
}

async function answerFollower(
  store: Pick<Store, "has" | "piece">,
  options: BoardOptions,
  follower: Follower,
  { id, question }: Extract<FollowerFrame, { kind: "ask" }>,
): Promise<void> {
  let reply: PublisherFrame;
  follower.questions += 1;
  try {
    const value = await dispatchQuestion(store, options, follower, question);
    reply = { kind: "answer", id, value, error: "" };
  } catch (error) {
    reply = { kind: "answer", id, value: null, error: (error as Error).message };
  }
  follower.questions -= 1;

  // A follower that asks without reading the replies is disconnected (B1).
  const { socket } = follower;
  if (socket.writableLength > ANSWERS_MAX) socket.destroy();
  else if (socket.writable) sendFrame(socket, reply);
}

/** Passes a follower's request to the handler for its kind. It may throw as well as reject. */
function dispatchQuestion(
  store: Pick<Store, "has" | "piece">,
  { page, bulk, passOn, survey }: BoardOptions,
  follower: Follower,
  question: Extract<FollowerFrame, { kind: "ask" }>["question"],
): Promise<unknown> {
  // The reply to a survey arrives in the form of a request. It is exempt from the limit, as are
  // requests for pieces of files.
  if (question.kind === "survey-reply") return Promise.resolve(follower.surveys.replied(question));
  if (question.kind !== "piece" && follower.questions > QUESTIONS_MAX)
    throw new Error("too many requests at once");

  const refuse = (reason: string): Promise<never> => Promise.reject(new Error(reason));
  if (question.kind === "page")
    return page?.(question) ?? refuse("the upstream server has no store");
  if (question.kind === "survey")
    return (
      survey?.(question) ??
      refuse("the upstream server does not collect reports from other servers")
    );
  if (isBulkQuestion(question))
    return bulk?.(question) ?? refuse("the upstream server offers no signed zones or databases");
  // A change that the follower forwards to the cluster.
  if (isPassed(question)) {
    const from = (follower.socket as Socket).remoteAddress ?? "";
    const change = { ...question, from, follower: follower.name };
    return passOn?.(change) ?? refuse("the upstream server accepts no changes");
  }

  // The remaining kind asks for a piece of a revision's file.
  if (!store.has(question.digest)) throw new Error(UNKNOWN_FILE);
  return store.piece(question.digest, question.at, PIECE_SIZE);
}

const readText = (value: unknown): string => String(value ?? "").slice(0, TEXT_MAX);
const readInteger = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);
const readTexts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.slice(0, REASONS_MAX).map(readText) : [];
const asRecord = (value: unknown): Record<string, unknown> => ({ ...(value as object) });

/** Sanitises the statuses from a follower, which may run another version or be hostile. */
function readStatuses(raw: unknown): readonly FollowerStatus[] {
  if (!Array.isArray(raw)) return [];

  return raw.slice(0, REPORTED_MAX).map((value) => {
    const { name, follows, revision, sinceMs, generation, reasons, refused, report, store } =
      asRecord(value);
    const status = {
      name: readText(name),
      follows: readText(follows),
      revision: readInteger(revision),
      sinceMs: Math.min(Math.max(0, readInteger(sinceMs)), Date.now()),
      generation: readText(generation),
      reasons: readTexts(reasons),
    };

    // `refused` is the number of a revision that the follower has refused. Earlier versions send
    // neither it nor `report`.
    if (typeof refused !== "number") return status;

    const withReport = { ...status, refused: readInteger(refused), report: readReport(report) };
    if (store === undefined) return withReport;

    const { version, digest } = asRecord(store);
    return {
      ...withReport,
      store: { version: readInteger(version), digest: readText(digest), isShared: true },
    };
  });
}

function readReport(raw: unknown): ServerReport {
  const { digest = null, warnings, localForced, serials, signing, signedUntil } = asRecord(raw);
  const { serialsDigest } = asRecord(raw);
  return {
    digest: digest === null ? null : readDigest(digest),
    warnings: readTexts(warnings),
    ...(Array.isArray(localForced) && {
      localForced: localForced.slice(0, LOCAL_FORCED_MAX).map(readLocalForced),
    }),
    ...(Array.isArray(serials) && { serials: serials.slice(0, REASONS_MAX).map(readSerial) }),
    ...(signing === "receiver" && { signing }),
    ...(signedUntil !== undefined && { signedUntil: readText(signedUntil) }),
    ...(serialsDigest !== undefined && { serialsDigest: readText(serialsDigest) }),
  };
}

function readSerial(raw: unknown): ZoneSerial {
  const { zone, serial } = asRecord(raw);
  // A serial is an unsigned 32-bit number.
  return { zone: readText(zone), serial: readInteger(serial) >>> 0 };
}

function readLocalForced(raw: unknown): LocalForced {
  const { subject, state } = asRecord(raw);
  return {
    subject: readText(subject),
    state: state === "up" || state === "down" ? state : "draining",
  };
}

function readDigest(raw: unknown): ServerReport["digest"] {
  const { revision, version, zones, steering, maps, drains, storeVersion, signals } = asRecord(raw);
  return {
    revision: readInteger(revision),
    version: readText(version),
    zones: readText(zones),
    steering: readText(steering),
    maps: readText(maps),
    drains: readText(drains),
    ...(signals !== undefined && { signals: readText(signals) }),
    ...(storeVersion !== undefined && { storeVersion: readInteger(storeVersion) }),
  };
}

export function followerDocument({ sinceMs, ...status }: FollowerStatus): FollowerDocument {
  return { ...status, since: new Date(sinceMs).toISOString() };
}

/**
 * Writes the queued frames for as long as the socket takes them: rows, then the revision, then the
 * table (B2).
 */
function flush(follower: Follower): void {
  const { socket, rows, revision } = follower;
  if (rows !== null && canWrite(socket)) {
    follower.rows = null;
    socket.write(rows);
  }
  if (revision !== null && canWrite(socket)) {
    follower.revision = null;
    for (const frame of revision) socket.write(frame);
  }
  if (follower.table !== null && follower.revision === null && canWrite(socket)) {
    const { table } = follower;
    follower.table = null;
    socket.write(table);
  }
}

function canWrite(socket: Duplex): boolean {
  return socket.writable && !socket.writableNeedDrain;
}
