// SPDX-License-Identifier: Apache-2.0
/**
 * The followers that are connected to this server, and what they are sent.
 *
 * Each message is encoded once, and the same octets go to every follower.
 *
 * Invariants
 *   B1  A follower that reads slowly, or never, delays no other and costs a bounded amount of memory:
 *       while its connection takes nothing, only the latest table, revision and page wait for it.
 *   B2  The latest revision goes before a table, which may be about its endpoints. The rows go first of
 *       all, so that a new follower does not serve its first revision without them.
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
import type { Asked, BranchSurvey, WholeSurvey } from "../survey/messages.ts";
import { type AskBulk, isBulkQuestion } from "../thread/bulk.ts";
import type { Store } from "../thread/store.ts";
import {
  type Exception,
  type FollowersProgress,
  readReport as readProgressReport,
} from "./follower-progress.ts";
import { createProgressBoard, LATE_MS, type Reporting } from "./progress-board.ts";

/** Connections; more are refused, and try another server. */
export const FOLLOWERS_MAX = 4096;
/** Octets of answers that may wait in a connection: a follower asks for a few pieces at a time. */
const ANSWERS_MAX = 16 * PIECE_SIZE;
/** Questions of one follower that may be unanswered. */
const QUESTIONS_MAX = 16;
/** Statuses of others that a relay may pass on. */
const REPORTED_MAX = 1000;
/** Of one of them, and letters of a text. */
const REASONS_MAX = 12;
const TEXT_MAX = 1000;

/** A revision as followers get it. */
export interface RevisionNotifier {
  readonly index: number;
  readonly signed: Signed;
  /** Those that are new with it and short; others are asked for. */
  readonly files: readonly Uint8Array[];
}

/** The followers of one server. */
export interface FollowerLists {
  readonly present: readonly FollowerStatus[];
  readonly absent: readonly AbsentFollower[];
}

export interface FollowerBoard {
  /** Takes a connection over; gives what handles its frames, or null if there are too many. */
  add(socket: Duplex, hello: FollowHello): ((frame: FollowerFrame) => void) | null;
  table(signed: Signed): void;
  revision(update: RevisionNotifier): void;
  rows(update: PageUpdate): void;
  /** `gone`: followers to name beside those that are connected. */
  progress(gone?: readonly Exception[]): FollowersProgress;
  /** Of those that are connected, and of those behind them. */
  statuses(): readonly FollowerStatus[];
  count(): number;
  survey(survey: BranchSurvey): readonly Asked[];
}

interface Follower extends Reporting {
  readonly socket: Duplex;
  readonly surveys: SurveyLink;
  statuses: readonly FollowerStatus[];
  report: Reporting["report"];
  questions: number;
  /** B1. */
  rows: Buffer | null;
  revision: readonly Buffer[] | null;
  table: Buffer | null;
}

export interface BoardOptions {
  /** These are no longer connected to this server, or to a relay behind it. */
  readonly onGone?: (statuses: readonly FollowerStatus[]) => void;
  /** A follower has come, or serves something else. */
  readonly onReport?: (statuses: readonly FollowerStatus[]) => void;
  /** `progress()` may have changed. */
  readonly onProgress?: () => void;
  /** A note on load; null: that follower is gone. */
  readonly onLoad?: (name: string, note: unknown) => void;
  readonly page?: (question: PageQuestion) => Promise<Signed>;
  readonly bulk?: AskBulk;
  readonly passOn?: PassOn;
  readonly survey?: (survey: WholeSurvey) => Promise<Uint8Array>;
  /** After this time a follower that does not serve a change is not waited for. Milliseconds. */
  readonly lateMs?: number;
}

export function createFollowerBoard(
  name: string,
  store: Pick<Store, "has" | "piece">,
  options: BoardOptions = {},
): FollowerBoard {
  const { onGone = () => {}, onProgress = () => {}, lateMs = LATE_MS.server } = options;
  const followers = new Set<Follower>();
  const progress = createProgressBoard(lateMs, onProgress);
  let table: Buffer | null = null;
  let rows: Buffer | null = null;
  let latest: { readonly index: number; readonly frame: Buffer } | null = null;
  const sendAll = (queue: (one: Follower) => void): void => {
    for (const one of followers) {
      queue(one);
      flush(one);
    }
  };

  return {
    add(socket, hello) {
      if (followers.size >= FOLLOWERS_MAX) return null;
      const isBehind = latest !== null && latest.index !== hello.index;
      const revision = isBehind ? [latest!.frame] : null;
      const hasStore = hello.hasStore === true;
      const waiting = { rows: hasStore ? rows : null, revision, table };
      const reports = {
        statuses: [],
        report: null,
        questions: 0,
        surveys: createSurveyLink(socket),
      };
      const one: Follower = { socket, name: hello.name, hasStore, ...reports, ...waiting };
      followers.add(one);
      socket.on("close", () => {
        followers.delete(one);
        onGone(one.statuses);
        options.onLoad?.(one.name, null);
        onProgress();
      });
      socket.on("drain", () => flush(one));
      flush(one);
      onProgress();
      return (frame) => {
        if (frame.kind === "ask") void answer(store, options, one, frame);
        else if (frame.kind === "report") takeStatuses(name, options, one, frame.statuses);
        else if (frame.kind === "load") options.onLoad?.(one.name, frame.note);
        else if (frame.kind === "progress") {
          one.report = readProgressReport(frame);
          onProgress();
        }
      };
    },
    table(signed) {
      table = encodeFrame(signed satisfies PublisherFrame);
      sendAll((one) => (one.table = table));
    },
    revision({ index, signed, files }) {
      const frame = encodeFrame(signed satisfies PublisherFrame);
      const first = encodeFrame({ kind: "files", files } satisfies PublisherFrame);
      latest = { index, frame };
      sendAll((one) => (one.revision = files.length === 0 ? [frame] : [first, frame]));
    },
    rows({ version, signed }) {
      rows = encodeFrame({ kind: "rows", signed } satisfies PublisherFrame);
      sendAll((one) => (one.rows = one.hasStore ? rows : null));
      progress.sent(version);
    },
    progress: (gone = []) => progress.summary(followers, gone),
    statuses: () => [...followers].flatMap((one) => one.statuses),
    count: () => followers.size,
    survey: (survey) => Array.from(followers, (one) => askSurvey(one, survey)),
  };
}

function askSurvey({ name, surveys, statuses }: Follower, survey: BranchSurvey): Asked {
  return { name, tally: surveys.ask(survey), behind: statuses.slice(1).map((one) => one.name) };
}

function takeStatuses(server: string, options: BoardOptions, one: Follower, sent: unknown): void {
  one.surveys.reported(sent);
  // The first status is always its own.
  const [own, ...others] = readStatuses(sent);
  if (own === undefined) return;
  const before = one.statuses;
  const statuses = [{ ...own, name: one.name, follows: server }, ...others];
  one.statuses = statuses;
  if (sameValue(before, statuses, "generation")) return;
  const names = new Set(statuses.map((status) => status.name));
  options.onGone?.(before.filter((status) => !names.has(status.name)));
  options.onReport?.(statuses);
  if (!one.hasStore) options.onProgress?.();
}

async function answer(
  store: Pick<Store, "has" | "piece">,
  { page, bulk, passOn, survey }: BoardOptions,
  one: Follower,
  { id, question }: Extract<FollowerFrame, { kind: "ask" }>,
): Promise<void> {
  const { socket } = one;
  const find = (): Promise<unknown> => {
    if (question.kind === "survey-reply") return Promise.resolve(one.surveys.replied(question));
    if (question.kind !== "piece" && one.questions > QUESTIONS_MAX)
      throw new Error("too many requests at once");
    if (question.kind === "page")
      return page?.(question) ?? Promise.reject(new Error("the upstream server has no store"));
    if (question.kind === "survey")
      return (
        survey?.(question) ??
        Promise.reject(new Error("the upstream server does not collect reports from other servers"))
      );
    if (isBulkQuestion(question))
      return (
        bulk?.(question) ??
        Promise.reject(new Error("the upstream server offers no signed zones or databases"))
      );
    if (isPassed(question)) {
      const from = (socket as Socket).remoteAddress ?? "";
      return (
        passOn?.({ ...question, from, follower: one.name }) ??
        Promise.reject(new Error("the upstream server accepts no changes"))
      );
    }
    if (!store.has(question.digest)) throw new Error(UNKNOWN_FILE);
    return store.piece(question.digest, question.at, PIECE_SIZE);
  };
  let reply: PublisherFrame;
  one.questions += 1;
  try {
    reply = { kind: "answer", id, value: await find(), error: "" };
  } catch (error) {
    reply = { kind: "answer", id, value: null, error: (error as Error).message };
  }
  one.questions -= 1;
  if (socket.writableLength > ANSWERS_MAX) socket.destroy();
  else if (socket.writable) sendFrame(socket, reply);
}

const text = (value: unknown): string => String(value ?? "").slice(0, TEXT_MAX);
const number = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);
const texts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.slice(0, REASONS_MAX).map(text) : [];
const fieldsOf = (value: unknown): Record<string, unknown> => ({ ...(value as object) });

/** Of a server that may be a stranger to this version, or have bad intentions. */
function readStatuses(sent: unknown): readonly FollowerStatus[] {
  if (!Array.isArray(sent)) return [];
  return sent.slice(0, REPORTED_MAX).map((value) => {
    const { name, follows, revision, sinceMs, generation, reasons, refused, report, store } =
      fieldsOf(value);
    const status = {
      name: text(name),
      follows: text(follows),
      revision: number(revision),
      sinceMs: Math.min(Math.max(0, number(sinceMs)), Date.now()),
      generation: text(generation),
      reasons: texts(reasons),
    };
    // Earlier versions give neither.
    if (typeof refused !== "number") return status;
    const standing = { ...status, refused: number(refused), report: readReport(report) };
    if (store === undefined) return standing;
    const { version, digest } = fieldsOf(store);
    return {
      ...standing,
      store: { version: number(version), digest: text(digest), isShared: true },
    };
  });
}

function readReport(sent: unknown): ServerReport {
  const { digest = null, warnings, localForced, serials, signing, signedUntil } = fieldsOf(sent);
  const { serialsDigest } = fieldsOf(sent);
  return {
    digest: digest === null ? null : readDigest(digest),
    warnings: texts(warnings),
    ...(Array.isArray(localForced) && {
      localForced: localForced.slice(0, LOCAL_FORCED_MAX).map(readLocalForced),
    }),
    ...(Array.isArray(serials) && { serials: serials.slice(0, REASONS_MAX).map(readSerial) }),
    ...(signing === "receiver" && { signing }),
    ...(signedUntil !== undefined && { signedUntil: text(signedUntil) }),
    ...(serialsDigest !== undefined && { serialsDigest: text(serialsDigest) }),
  };
}

function readSerial(sent: unknown): ZoneSerial {
  const { zone, serial } = fieldsOf(sent);
  return { zone: text(zone), serial: number(serial) >>> 0 };
}

function readLocalForced(sent: unknown): LocalForced {
  const { subject, state } = fieldsOf(sent);
  return { subject: text(subject), state: state === "up" || state === "down" ? state : "draining" };
}

function readDigest(sent: unknown): ServerReport["digest"] {
  const { revision, version, zones, steering, maps, drains, storeVersion, signals } =
    fieldsOf(sent);
  return {
    revision: number(revision),
    version: text(version),
    zones: text(zones),
    steering: text(steering),
    maps: text(maps),
    drains: text(drains),
    ...(signals !== undefined && { signals: text(signals) }),
    ...(storeVersion !== undefined && { storeVersion: number(storeVersion) }),
  };
}

export function followerDocument({ sinceMs, ...status }: FollowerStatus): FollowerDocument {
  return { ...status, since: new Date(sinceMs).toISOString() };
}

function flush(one: Follower): void {
  const { socket, rows, revision } = one;
  if (rows !== null && isFree(socket)) {
    one.rows = null;
    socket.write(rows);
  }
  if (revision !== null && isFree(socket)) {
    one.revision = null;
    for (const frame of revision) socket.write(frame);
  }
  if (one.table !== null && one.revision === null && isFree(socket)) {
    const { table } = one;
    one.table = null;
    socket.write(table);
  }
}

function isFree(socket: Duplex): boolean {
  return socket.writable && !socket.writableNeedDrain;
}
