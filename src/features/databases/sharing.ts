// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the geographic databases of a server the same as those of its cluster (decision 43). A row
 * in the replicated store names the cluster's version by its digest. `shared-version.ts` decides
 * which side is newer. `sync-database.ts` then publishes the local version in the row, or fetches
 * the cluster's file from another server.
 *
 * Invariants
 *   whole-or-nothing  A fetched file replaces the one in use only if it has the digest of the row.
 *   damage-stays-here  A file is read completely before it becomes the cluster's. A damaged one is fetched again.
 */
import { open } from "node:fs/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { openLine } from "../../cluster/signed/line.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import {
  DATABASE_LINE,
  type DatabasePiece,
  type DatabaseQuestion,
} from "../../state/documents/databases.ts";
import { databaseStamp } from "./files.ts";
import { isUnattended } from "./shared-version.ts";
import { PIECE_SIZE, type SharingOptions, type SyncState, syncDatabase } from "./sync-database.ts";

export interface Sharing {
  /** Starts to synchronise each database with the cluster, unless that is already in progress. */
  step(wanted: readonly DatabaseConfig[]): void;
  /**
   * Whether to poll the vendor. `never`: other servers do so. `usual`: on schedule. `now`, returned
   * once: no other server delivers the cluster's version.
   */
  polls(database: DatabaseConfig): "never" | "usual" | "now";
  /** Digest of the cluster's version. */
  digestOf(database: DatabaseConfig): string | undefined;
  warnings(): readonly string[];
  close(): void;
}
/** Failures that count as a problem. Fewer are normal while connections are being opened. */
const FAILURES_MIN = 3;
/** After a failure the pause is so many times as long as the attempt, which may have fetched a gigabyte. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 600_000;

export function createSharing(options: SharingOptions): Sharing {
  const { now, canPublish } = options;
  // The state of each database, by the path of its file.
  const syncStates = new Map<string, SyncState>();
  let wanted: readonly DatabaseConfig[] = [];
  // The channel on which servers request and serve pieces of a database.
  const line = openLine<DatabaseQuestion, DatabaseQuestion>(
    options.stateFolder,
    (question) => readPiece(syncStates, question),
    DATABASE_LINE,
  );

  const trySync = async (database: DatabaseConfig, track: SyncState): Promise<void> => {
    const began = now();
    track.isRunning = true;
    try {
      await syncDatabase({ ...options, ask: line.ask }, database, track);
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
      for (const file of syncStates.keys())
        if (!wanted.some((database) => database.file === file)) syncStates.delete(file);

      for (const database of wanted) {
        const track = syncStates.get(database.file) ?? createSyncState();
        syncStates.set(database.file, track);
        if (!track.isRunning && now() >= track.retryAt) void trySync(database, track);
      }
    },
    polls(database) {
      const track = syncStates.get(database.file)!;
      const { row, own, failures } = track;
      if (row === null || isUnattended(database, row, now())) return "usual";
      if (own.digest === row.digest) return canPublish() ? "usual" : "never";

      // This server lacks the cluster's version. It turns to the vendor only when fetching from
      // other servers keeps failing. It never does after a rollback, since the vendor then offers
      // exactly the version that is not wanted.
      if (failures < FAILURES_MIN || row.note.state === "restored") return "never";
      if (track.polledFor === row.digest) return "usual";
      track.polledFor = row.digest;
      return "now";
    },
    digestOf: ({ file }) => syncStates.get(file)?.row?.digest,
    warnings: () => wanted.flatMap(({ id, file }) => listSyncWarnings(id, syncStates.get(file)!)),
    close: line.close,
  };
}

function createSyncState(): SyncState {
  const own = { stamp: "", digest: null, size: 0 };
  return { own, row: null, isApart: false, failures: 0, error: "", retryAt: 0, isRunning: false };
}

function listSyncWarnings(id: string, { failures, error, isApart }: SyncState): readonly string[] {
  if (failures >= FAILURES_MIN)
    return [`database ${id} could not be synchronised with the cluster: ${error}`];
  if (!isApart) return [];
  return [
    `database ${id} was changed on this server alone: to change it on all servers, update it on a voter that reaches a majority`,
  ];
}

/**
 * Serves another server's request for a piece of the version with this digest; null if this server
 * does not have it.
 */
async function readPiece(
  syncStates: ReadonlyMap<string, SyncState>,
  { digest, at: offset }: DatabaseQuestion,
): Promise<DatabasePiece> {
  const [file] =
    syncStates
      .entries()
      .find(([file, { own }]) => own.digest === digest && own.stamp === databaseStamp(file)) ?? [];
  if (file === undefined || !Number.isSafeInteger(offset) || offset < 0) return null;

  const handle = await open(file, "r");
  const { buffer, bytesRead } = await handle
    .read(new Uint8Array(PIECE_SIZE), 0, PIECE_SIZE, offset)
    .finally(() => handle.close());
  return buffer.subarray(0, bytesRead);
}
