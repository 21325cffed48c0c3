// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the databases of a server the same as those of its cluster (decision 43). `shared-version.ts` decides,
 * and this file writes the row or fetches the file.
 *
 * Invariants
 *   whole-or-nothing  A fetched file replaces the one in use only if it has the digest of the row.
 *   damage-stays-here  A file is read completely before it becomes the cluster's. A damaged one is fetched again.
 */
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { open, rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { readRegular } from "../../base/system/file.ts";
import { receiveFile } from "../../base/system/receive-file.ts";
import { openLine } from "../../cluster/signed/line.ts";
import type { ControlStore } from "../../reconciler/desired/store.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import {
  DATABASE_LINE,
  type DatabaseOutcome,
  type DatabasePiece,
  type DatabaseQuestion,
} from "../../state/documents/databases.ts";
import { writePieces } from "../../state/files/write-file.ts";
import {
  agreementOf,
  type DatabaseNote,
  databaseStamp,
  fetchedTo,
  isFeed,
  previousOf,
  readNote,
  writeNote,
} from "./files.ts";
import {
  decodeVersion,
  encodeVersion,
  isUnattended,
  nextStep,
  rowKey,
  type SharedVersion,
  successorOf,
} from "./shared-version.ts";
import type { DatabaseOrder } from "./thread.ts";

export interface ClusterPlace {
  readonly stateFolder: string;
  readonly store: Pick<ControlStore, "reader" | "commit">;
  /** It is a voter, and there is a majority. */
  readonly canPublish: () => boolean;
}

export interface SharingOptions extends ClusterPlace {
  /** Of this server. */
  readonly name: string;
  /** UNIX time in milliseconds. */
  readonly now: () => number;
  readonly run: (database: DatabaseConfig, order: DatabaseOrder) => Promise<DatabaseOutcome>;
}

export interface Sharing {
  /** Compares each database with the cluster's, unless that is under way. */
  step(wanted: readonly DatabaseConfig[]): void;
  /** `never`: other servers look for new versions. `now`, once: the vendor is the only way to the cluster's version. */
  polls(database: DatabaseConfig): "never" | "usual" | "now";
  /** Of the version of the cluster. */
  digestOf(database: DatabaseConfig): string | undefined;
  warnings(): readonly string[];
  close(): void;
}

/** `digest` is null without a file. */
type Measured = Pick<SharedVersion, "size" | "hasLineEnd"> & { readonly digest: string | null };

/** What is known of one database. */
interface Track {
  /** The file as it was last read. `isDamaged` is not given until it was examined. */
  own: Measured & { stamp: string; isDamaged?: boolean };
  row: SharedVersion | null;
  /** Its version is not the cluster's, and cannot be passed on. */
  isApart: boolean;
  /** Steps in a row that have failed, and the reason of the last. */
  failures: number;
  error: string;
  retryAt: number;
  isRunning: boolean;
  /** The digest for which the vendor was last asked out of turn. */
  polledFor?: string;
}

/** As the pieces of revisions: heartbeats use the same connection. Octets. */
const PIECE_SIZE = 256 * 1024;
/** Fewer are usual while connections are opened. */
const FAILURES_MIN = 3;
/** After a failure the pause is so many times as long as the attempt, which may have fetched a gigabyte. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 600_000;

export function createSharing(options: SharingOptions): Sharing {
  const { now, canPublish } = options;
  const tracks = new Map<string, Track>();
  let wanted: readonly DatabaseConfig[] = [];
  const line = openLine<DatabaseQuestion, DatabaseQuestion>(
    options.stateFolder,
    (question) => readPiece(tracks, question),
    DATABASE_LINE,
  );
  const attempt = async (database: DatabaseConfig, track: Track): Promise<void> => {
    const began = now();
    track.isRunning = true;
    try {
      await converge({ ...options, ask: line.ask }, database, track);
      track.failures = 0;
    } catch (error) {
      track.failures += 1;
      track.error = reasonOf(error);
      track.retryAt = now() + Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (now() - began));
    }
    track.isRunning = false;
  };
  return {
    step(databases) {
      wanted = databases;
      for (const file of tracks.keys())
        if (!wanted.some((one) => one.file === file)) tracks.delete(file);
      for (const database of wanted) {
        const track = tracks.get(database.file) ?? newTrack();
        tracks.set(database.file, track);
        if (!track.isRunning && now() >= track.retryAt) void attempt(database, track);
      }
    },
    polls(database) {
      const track = tracks.get(database.file)!;
      const { row, own, failures } = track;
      if (row === null || isUnattended(database, row, now())) return "usual";
      if (own.digest === row.digest) return canPublish() ? "usual" : "never";
      // After a rollback the vendor has just the version that is not wanted.
      if (failures < FAILURES_MIN || row.note.state === "restored") return "never";
      if (track.polledFor === row.digest) return "usual";
      track.polledFor = row.digest;
      return "now";
    },
    digestOf: ({ file }) => tracks.get(file)?.row?.digest,
    warnings: () => wanted.flatMap(({ id, file }) => warningOf(id, tracks.get(file)!)),
    close: line.close,
  };
}

function newTrack(): Track {
  const own = { stamp: "", digest: null, size: 0 };
  return { own, row: null, isApart: false, failures: 0, error: "", retryAt: 0, isRunning: false };
}

function warningOf(id: string, { failures, error, isApart }: Track): readonly string[] {
  if (failures >= FAILURES_MIN)
    return [`database ${id} could not be synchronised with the cluster: ${error}`];
  if (!isApart) return [];
  return [
    `database ${id} was changed on this server alone: to change it on all servers, update it on a voter that reaches a majority`,
  ];
}

type Context = SharingOptions & { readonly ask: (question: DatabaseQuestion) => Promise<unknown> };

/** Rejects with the reason of a failure. */
async function converge(context: Context, database: DatabaseConfig, track: Track): Promise<void> {
  const { file } = database;
  const row = readRow(context, database);
  track.row = row;
  const stamp = databaseStamp(file);
  if (track.own.stamp !== stamp) track.own = { stamp, ...(await measure(file)) };
  const { own } = track;
  const note = readNote(file);
  const agreed = readAgreement(database);
  if (databaseStamp(file) !== stamp) return;
  let step = nextStep(database, row, { digest: own.digest, note, agreed });
  if (step === "publish" && own.digest !== row?.digest) {
    own.isDamaged ??= isCut(file, own, note, row) || (await isDamaged(context, database));
    if (own.isDamaged) step = row === null ? "keep" : "take";
  }
  // A download that failed before the row came would never be tried again, and its error would stay.
  if (
    step === "keep" &&
    own.digest === row?.digest &&
    note.error !== "" &&
    leavesPolls(context, database, row)
  )
    step = "take";
  track.isApart =
    step === "publish" &&
    row !== null &&
    own.digest !== row.digest &&
    leavesPolls(context, database, row);
  if (step === "take") await take(context, database, row!, track);
  else if (step === "publish" && context.canPublish() && databaseStamp(file) === stamp) {
    const shared = { ...note, by: note.by ?? context.name, error: "", failures: 0 };
    const { digest, size, hasLineEnd } = own;
    const version = { digest: digest!, size, ...(hasLineEnd && { hasLineEnd }), note: shared };
    const next = successorOf(row, version);
    await publish(context, database, row, next);
  }
}

function leavesPolls(
  { canPublish, now }: SharingOptions,
  database: DatabaseConfig,
  row: SharedVersion,
): boolean {
  return !canPublish() && !isUnattended(database, row, now());
}

/**
 * A truncated feed is a sound one by itself, so it is compared with the row, by the rule of src/reconciler/compile/lists.ts.
 * A command has made that comparison already.
 */
function isCut(
  file: string,
  own: Measured,
  note: DatabaseNote,
  row: SharedVersion | null,
): boolean {
  if (!isFeed(file) || !row?.hasLineEnd || note.since !== row.note.since) return false;
  return own.size < row.size && !own.hasLineEnd;
}

async function isDamaged({ run }: Context, database: DatabaseConfig): Promise<boolean> {
  const { result, detail } = await run(database, { kind: "examine" });
  if (result === "failed") throw new Error(detail);
  return result === "refused";
}

async function publish(
  context: Context,
  database: DatabaseConfig,
  before: SharedVersion | null,
  next: SharedVersion,
): Promise<void> {
  const write = { kind: "put", ...rowKey(database), value: encodeVersion(next) } as const;
  const result = await context.store.commit(() =>
    sameValue(readRow(context, database), before)
      ? { transaction: { reads: [], writes: [write] } }
      : { declined: null },
  );
  if (result.kind === "unavailable") throw new Error(result.reason);
  if (result.kind === "done") writeAgreement(database, next);
}

async function take(
  context: Context,
  database: DatabaseConfig,
  row: SharedVersion,
  track: Track,
): Promise<void> {
  const { file } = database;
  if (track.own.digest !== row.digest) {
    const fetched = fetchedTo(file);
    try {
      await fetchVersion(context, file, row, fetched);
      const { own } = track;
      const order = {
        kind: "take",
        file: fetched,
        stamp: own.stamp,
        keepsPrevious: !own.isDamaged,
      } as const;
      const { result, detail } = await context.run(database, order);
      if (result !== "updated") throw new Error(detail);
    } finally {
      await rm(fetched, { force: true });
    }
  }
  const { by, lookedAt, ...note } = row.note;
  const author = by !== undefined && by !== context.name && { by };
  // A clock that is ahead must not put off the polls of others.
  writeNote(file, { ...note, ...author, lookedAt: Math.min(lookedAt, context.now()) });
  writeAgreement(database, row);
}

/** whole-or-nothing. After a rollback the version is mostly here already. */
async function fetchVersion(
  { ask }: Context,
  file: string,
  { digest, size }: SharedVersion,
  target: string,
): Promise<void> {
  // It would fill the disk again and again. A folder that is missing is made below.
  const disk = await statfs(dirname(file)).catch(() => null);
  if (disk !== null && disk.bavail * disk.bsize < size + sizeOf(file)) {
    throw new Error(`${dirname(file)} has no room for the cluster's version (${size} bytes)`);
  }
  const previous = previousOf(file);
  const isHere = sizeOf(previous) === size && (await measure(previous)).digest === digest;
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < size; ) {
      const piece = await ask({ kind: "database", digest, at });
      if (!(piece instanceof Uint8Array) || piece.length === 0)
        throw new Error("no reachable server has the cluster's version");
      at += piece.length;
      yield piece;
    }
  }
  const wrong = await receiveFile(isHere ? createReadStream(previous) : pieces(), target, digest);
  if (wrong !== null) throw new Error(wrong);
}

async function readPiece(
  tracks: ReadonlyMap<string, Track>,
  { digest, at }: DatabaseQuestion,
): Promise<DatabasePiece> {
  const [file] =
    tracks
      .entries()
      .find(([file, { own }]) => own.digest === digest && own.stamp === databaseStamp(file)) ?? [];
  if (file === undefined || !Number.isSafeInteger(at) || at < 0) return null;
  const handle = await open(file, "r");
  const { buffer, bytesRead } = await handle
    .read(new Uint8Array(PIECE_SIZE), 0, PIECE_SIZE, at)
    .finally(() => handle.close());
  return buffer.subarray(0, bytesRead);
}

function sizeOf(file: string): number {
  const found = statSync(file, { throwIfNoEntry: false });
  return found?.isFile() ? found.size : 0;
}

/** In parts, so that the thread does its other work meanwhile. */
async function measure(file: string): Promise<Measured> {
  const size = sizeOf(file);
  if (size === 0) return { digest: null, size };
  const sum = createHash("sha256");
  let last = "";
  for await (const part of createReadStream(file, { highWaterMark: PIECE_SIZE })) {
    sum.update(part);
    last = String.fromCharCode(part.at(-1));
  }
  return { digest: sum.digest("hex"), size, ...(/[\r\n]/.test(last) && { hasLineEnd: true }) };
}

function readRow({ store }: Context, database: DatabaseConfig): SharedVersion | null {
  const value = store.reader.get(rowKey(database))?.value ?? null;
  return value && decodeVersion(value);
}

/** The first line is the key of the row: with another URL the server begins as a newcomer. */
const headOf = (database: DatabaseConfig): Buffer => Buffer.from(`${rowKey(database).key}\n`);

function readAgreement(database: DatabaseConfig): SharedVersion | null {
  const [head, octets] = [headOf(database), readRegular(agreementOf(database.file))];
  if (typeof octets === "string" || !head.equals(octets.subarray(0, head.length))) return null;
  return decodeVersion(octets.subarray(head.length));
}

function writeAgreement(database: DatabaseConfig, row: SharedVersion): void {
  writePieces(agreementOf(database.file), [headOf(database), encodeVersion(row)], 0o644);
}
