// SPDX-License-Identifier: Apache-2.0
/**
 * Synchronises one database with the cluster: publishes the local version in the row of the store,
 * or fetches the cluster's file from another server. The invariants are listed in sharing.ts.
 */
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { rm, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import { readRegular } from "../../base/system/file.ts";
import { receiveFile } from "../../base/system/receive-file.ts";
import type { ControlStore } from "../../reconciler/desired/store.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseOutcome, DatabaseQuestion } from "../../state/documents/databases.ts";
import { writePieces } from "../../state/files/write-file.ts";
import {
  clusterAgreementPath,
  type DatabaseNote,
  databaseStamp,
  isFeed,
  preparePeerFetchPath,
  previousVersionPath,
  readNote,
  writeNote,
} from "./files.ts";
import {
  buildDatabaseRowKey,
  buildNextSharedVersion,
  chooseSharingStep,
  decodeVersion,
  encodeVersion,
  isUnattended,
  type SharedVersion,
} from "./shared-version.ts";
import type { DatabaseOrder } from "./thread.ts";

export interface ClusterPlace {
  readonly stateFolder: string;
  readonly store: Pick<ControlStore, "reader" | "commit">;
  /** Whether this server is a voter that reaches a majority. */
  readonly canPublish: () => boolean;
}

export interface SharingOptions extends ClusterPlace {
  /** Name of this server. */
  readonly name: string;
  /** UNIX time in milliseconds. */
  readonly now: () => number;
  /** Runs a job in a database thread. */
  readonly run: (database: DatabaseConfig, order: DatabaseOrder) => Promise<DatabaseOutcome>;
}

/** `digest` is null without a file. */
type Measured = Pick<SharedVersion, "size" | "hasLineEnd"> & { readonly digest: string | null };

/** The state of synchronisation of one database. */
export interface SyncState {
  /** The local file as it was last read. `isDamaged` is absent until it has been examined. */
  own: Measured & { stamp: string; isDamaged?: boolean };
  /** The cluster's version as it was last read; null if there is none. */
  row: SharedVersion | null;
  /** The local version differs from the cluster's, and this server cannot publish it. */
  isApart: boolean;
  /** Number of consecutive failed attempts, and the reason of the last. */
  failures: number;
  error: string;
  retryAt: number;
  isRunning: boolean;
  /** The digest for which the vendor was last polled outside the schedule. */
  polledFor?: string;
}

/**
 * Octets sent at once. Pieces are as small as those of revisions, because heartbeats use the same
 * connection.
 */
export const PIECE_SIZE = 256 * 1024;

type Context = SharingOptions & { readonly ask: (question: DatabaseQuestion) => Promise<unknown> };

/** Publishes the local version or adopts the cluster's, if they differ. Rejects on failure. */
export async function syncDatabase(
  context: Context,
  database: DatabaseConfig,
  track: SyncState,
): Promise<void> {
  const { file } = database;
  const row = readRow(context, database);
  track.row = row;

  // The stamp changes with the file. If it changes during these reads, the next step starts anew.
  const stamp = databaseStamp(file);
  if (track.own.stamp !== stamp) track.own = { stamp, ...(await measureFile(file)) };
  const { own } = track;
  const note = readNote(file);
  // The row that this server last published or adopted.
  const agreed = readAgreement(database);
  if (databaseStamp(file) !== stamp) return;

  let step = chooseSharingStep(database, row, { digest: own.digest, note, agreed });
  const hasClusterVersion = own.digest === row?.digest;
  // A damaged file is never published, but replaced by the cluster's (damage-stays-here).
  if (step === "publish" && !hasClusterVersion) {
    own.isDamaged ??= isTruncatedFeed(file, own, note, row) || (await isDamaged(context, database));
    if (own.isDamaged) step = row === null ? "keep" : "take";
  }

  // A download that failed before the row arrived is never retried. Adopting the row's note clears its error.
  const hasStaleError = step === "keep" && hasClusterVersion && note.error !== "";
  if (hasStaleError && leavesPollsToOthers(context, database, row)) step = "take";

  const hasUnpublishedVersion = step === "publish" && row !== null && !hasClusterVersion;
  track.isApart = hasUnpublishedVersion && leavesPollsToOthers(context, database, row);

  if (step === "take") await adoptClusterVersion(context, database, row!, track);
  else if (step === "publish" && context.canPublish() && databaseStamp(file) === stamp) {
    const shared = { ...note, by: note.by ?? context.name, error: "", failures: 0 };
    const { digest, size, hasLineEnd } = own;
    const version = { digest: digest!, size, ...(hasLineEnd && { hasLineEnd }), note: shared };
    const next = buildNextSharedVersion(row, version);
    await publishVersion(context, database, row, next);
  }
}

/** Whether this server cannot publish, while some voter still polls the vendor. */
function leavesPollsToOthers(
  { canPublish, now }: SharingOptions,
  database: DatabaseConfig,
  row: SharedVersion,
): boolean {
  return !canPublish() && !isUnattended(database, row, now());
}

/**
 * A truncated geofeed is still valid by itself, so it is compared with the row, by the rule of
 * src/reconciler/compile/lists.ts. If a command installed it, the note has changed, and the command
 * has made that check already.
 */
function isTruncatedFeed(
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

/** Writes the row, unless it has changed since it was read as `before`. */
async function publishVersion(
  context: Context,
  database: DatabaseConfig,
  before: SharedVersion | null,
  next: SharedVersion,
): Promise<void> {
  const write = {
    kind: "put",
    ...buildDatabaseRowKey(database),
    value: encodeVersion(next),
  } as const;
  const result = await context.store.commit(() =>
    sameValue(readRow(context, database), before)
      ? { transaction: { reads: [], writes: [write] } }
      : { declined: null },
  );

  if (result.kind === "unavailable") throw new Error(result.reason);
  if (result.kind === "done") writeAgreement(database, next);
}

async function adoptClusterVersion(
  context: Context,
  database: DatabaseConfig,
  row: SharedVersion,
  track: SyncState,
): Promise<void> {
  const { file } = database;
  if (track.own.digest !== row.digest) {
    const fetched = preparePeerFetchPath(file);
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
  // `by` is left out of the local note if it names this server.
  const author = by !== undefined && by !== context.name && { by };
  // A clock that is ahead must not put off the polls of others.
  writeNote(file, { ...note, ...author, lookedAt: Math.min(lookedAt, context.now()) });
  writeAgreement(database, row);
}

/**
 * Writes the cluster's version to `target`, and verifies its digest (whole-or-nothing). After a
 * rollback it is usually copied from the local previous version.
 */
async function fetchVersion(
  { ask }: Context,
  file: string,
  { digest, size }: SharedVersion,
  target: string,
): Promise<void> {
  // Without this check every retry would fill the disk. A missing folder is created below.
  const disk = await statfs(dirname(file)).catch(() => null);
  // Room is needed for the new version, and for the copy of the present one that is kept for a
  // rollback.
  if (disk !== null && disk.bavail * disk.bsize < size + sizeOf(file)) {
    throw new Error(`${dirname(file)} has no room for the cluster's version (${size} bytes)`);
  }

  const previous = previousVersionPath(file);
  const isPreviousVersion =
    sizeOf(previous) === size && (await measureFile(previous)).digest === digest;
  async function* fetchPieces(): AsyncGenerator<Uint8Array> {
    for (let offset = 0; offset < size; ) {
      const piece = await ask({ kind: "database", digest, at: offset });
      if (!(piece instanceof Uint8Array) || piece.length === 0)
        throw new Error("no reachable server has the cluster's version");
      offset += piece.length;
      yield piece;
    }
  }

  const failure = await receiveFile(
    isPreviousVersion ? createReadStream(previous) : fetchPieces(),
    target,
    digest,
  );
  if (failure !== null) throw new Error(failure);
}

function sizeOf(file: string): number {
  const stats = statSync(file, { throwIfNoEntry: false });
  return stats?.isFile() ? stats.size : 0;
}

/**
 * Computes the size and the digest of a file. It reads in pieces, so as not to block the thread.
 */
async function measureFile(file: string): Promise<Measured> {
  const size = sizeOf(file);
  if (size === 0) return { digest: null, size };

  const sum = createHash("sha256");
  let lastCharacter = "";
  for await (const part of createReadStream(file, { highWaterMark: PIECE_SIZE })) {
    sum.update(part);
    lastCharacter = String.fromCharCode(part.at(-1));
  }
  return {
    digest: sum.digest("hex"),
    size,
    ...(/[\r\n]/.test(lastCharacter) && { hasLineEnd: true }),
  };
}

function readRow({ store }: Context, database: DatabaseConfig): SharedVersion | null {
  // Null if the row is absent or invalid.
  const value = store.reader.get(buildDatabaseRowKey(database))?.value ?? null;
  return value && decodeVersion(value);
}

/**
 * The first line of the agreement file is the key of the row. So after a change of the URL the
 * server behaves as if it had just joined.
 */
const buildAgreementHeader = (database: DatabaseConfig): Buffer =>
  Buffer.from(`${buildDatabaseRowKey(database).key}\n`);

function readAgreement(database: DatabaseConfig): SharedVersion | null {
  const [head, octets] = [
    buildAgreementHeader(database),
    readRegular(clusterAgreementPath(database.file)),
  ];
  if (typeof octets === "string" || !head.equals(octets.subarray(0, head.length))) return null;
  return decodeVersion(octets.subarray(head.length));
}

function writeAgreement(database: DatabaseConfig, row: SharedVersion): void {
  writePieces(
    clusterAgreementPath(database.file),
    [buildAgreementHeader(database), encodeVersion(row)],
    0o644,
  );
}
