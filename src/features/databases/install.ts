// SPDX-License-Identifier: Apache-2.0
/**
 * Installs a new version of a geographic database:
 *
 *   download or `put` ─► checksum ─► unpack ─► read ─► compare by `what-if` ─► put in place by rename
 *
 * The running server watches the file and reads it like any other that was replaced.
 *
 * Invariants
 *   G1  If anything fails, the version in use stays.
 *   G2  A version that was refused or rolled back is not tried again until there is another one,
 *       unless an operator forces it.
 *   G3  A new version replaces only the version that it was compared with, so a command and the
 *       server may work at the same time.
 *   same-again  Installing the version that is already in use does not overwrite the previous one. A job may upload it
 *       to each server of a cluster, and a server may have received it from a peer by then.
 *   G4  No message contains a part of a URL or of a secret.
 */
import {
  closeSync,
  existsSync,
  fchmodSync,
  fsyncSync,
  openSync,
  renameSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import type { Version } from "../../runtime/net/download.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseOutcome } from "../../state/documents/databases.ts";
import { beginFile, syncToDisk } from "../../state/files/write-file.ts";
import { findStateCode } from "../../steering/geo/states.ts";
import { walkMmdb } from "../../steering/mmdb/mmdb.ts";
import { extractDatabase } from "./archive.ts";
import { compareWithVersionInUse, validateVersion } from "./compare-versions.ts";
import { condense } from "./condense.ts";
import {
  type DatabaseNote,
  databaseStamp,
  isFeed,
  keepPrevious,
  NOTHING_NOTED,
  noteFailure,
  prepareCandidatePath,
  readNote,
  restorePrevious,
  writeNote,
} from "./files.ts";
import type { TakeOrder } from "./thread.ts";
import { downloadIfNew, sha256Of } from "./vendor-download.ts";

export interface DatabaseRequest {
  readonly action: "update" | "put" | "rollback";
  readonly id: string;
  /** For `put`: a file, or null for standard input. */
  readonly file?: string | null;
  readonly force: boolean;
  readonly dryRun: boolean;
}

const REPLACED: DatabaseOutcome = {
  result: "failed",
  detail: "another update replaced the database meanwhile: try again",
  report: null,
};

export interface UpdateOptions {
  /** Path of the configuration by which the two versions are compared. */
  readonly config: string;
  /** Install it however many clients it moves, and even if it was refused before. */
  readonly force?: boolean;
  /** Only shows what would happen. */
  readonly dryRun?: boolean;
  /**
   * Digest of the cluster's version. Another server has accepted that one, so it is installed
   * however many clients it moves.
   */
  readonly accepted?: string | undefined;
}

/** Looks for a new version, and installs it if it is valid and moves few clients. Never rejects. */
export async function updateDatabase(
  database: DatabaseConfig,
  options: UpdateOptions,
): Promise<DatabaseOutcome> {
  const { force = false, dryRun = false } = options;
  // No failure is recorded, since the server never polls a database without a URL.
  if (database.url === "")
    return {
      result: "failed",
      detail:
        "it has no url in node.databases: set one, or load a file with `azimuth database put`",
      report: null,
    };

  // The note is the saved result of the last check (files.ts). It is read each time it is needed,
  // since the cluster's version may arrive during the download. An empty note makes the vendor's
  // version count as new.
  const readLastNote = (): DatabaseNote =>
    force || dryRun || !existsSync(database.file) ? NOTHING_NOTED : readNote(database.file);
  const fetched = await downloadIfNew(database, readLastNote);
  const before = readNote(database.file);
  if (fetched.kind === "failed") return reportFailure(database, fetched.reason, dryRun);
  if (fetched.kind === "unchanged") {
    if (!dryRun)
      tryWriteNote(database, { ...before, lookedAt: Date.now(), error: "", failures: 0 });
    const detail = before.state === "refused" ? before.detail : "there is no new version";
    return { result: before.state === "refused" ? "refused" : "current", detail, report: null };
  }

  return checkAndInstall(database, fetched.octets, fetched.version, options);
}

/**
 * Installs a version that an operator has supplied. Never rejects. It stays in use until the vendor
 * offers a version other than at the last check. A refusal is only returned, not recorded.
 */
export function putDatabase(
  database: DatabaseConfig,
  octets: Uint8Array,
  options: UpdateOptions,
): Promise<DatabaseOutcome> {
  return checkAndInstall(database, octets, null, options);
}

/** Returns to the previous version. A second rollback undoes the first. */
export function rollbackDatabase(database: DatabaseConfig): DatabaseOutcome {
  const lastNote = readNote(database.file);
  // `by` is set if another server has rolled back. A job that rolls back on each server of a
  // cluster must not undo its own work.
  if (lastNote.state === "restored" && lastNote.by !== undefined) {
    const detail = `${lastNote.by} has already rolled it back on all servers; to undo that, roll back again on that server`;
    return { result: "restored", detail, report: null };
  }

  try {
    if (!restorePrevious(database.file)) {
      return { result: "failed", detail: "there is no previous version", report: null };
    }

    const detail = "the previous version is used";
    tryWriteNote(database, {
      ...lastNote,
      state: "restored",
      detail,
      since: Date.now(),
      by: undefined,
    });
    return { result: "restored", detail, report: null };
  } catch (error) {
    return { result: "failed", detail: reasonOf(error), report: null };
  }
}

/** Reads the version in use. The result is `refused` if it is damaged. */
export function examineDatabase({ file }: DatabaseConfig): DatabaseOutcome {
  const validity = validateVersion(file, file);
  return "error" in validity
    ? { result: "refused", detail: validity.error, report: null }
    : { result: "current", detail: "", report: null };
}

/**
 * Installs the cluster's version without a comparison, which the server that published it has
 * already made.
 */
export function installClusterVersion(
  { file }: DatabaseConfig,
  { file: fetched, stamp, keepsPrevious }: TakeOrder,
): DatabaseOutcome {
  try {
    const fd = openSync(fetched, "r");
    try {
      fchmodSync(fd, 0o644);
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }

    if (databaseStamp(file) !== stamp) return REPLACED;
    if (keepsPrevious) keepPrevious(file);
    renameSync(fetched, file);
    syncToDisk(dirname(file));
    return { result: "updated", detail: "it is the version of the cluster", report: null };
  } catch (error) {
    return { result: "failed", detail: reasonOf(error), report: null };
  }
}

/**
 * Unpacks a version, compares it with the one in use, and installs or refuses it. `version` holds
 * the HTTP validators of a download, and is null if an operator supplied the file.
 */
async function checkAndInstall(
  database: DatabaseConfig,
  offered: Uint8Array,
  version: Version | null,
  { config, force = false, dryRun = false, accepted }: UpdateOptions,
): Promise<DatabaseOutcome> {
  const { file } = database;
  const skipsNote = dryRun || version === null;
  // The stamp changes with the file, and so reveals another update during this one (G3).
  const stamp = databaseStamp(file);
  const unpacked = isFeed(file) ? offered : await extractDatabase(offered);
  // In `unpacked` and `octets`, a string is an error.
  const octets =
    database.isBuiltin && typeof unpacked !== "string" ? condenseToBuiltin(unpacked) : unpacked;
  if (typeof octets === "string") return reportFailure(database, octets, skipsNote);

  try {
    const writer = beginFile(file, 0o644, prepareCandidatePath(file));
    try {
      writer.write(octets);
      const candidate = writer.finish();

      const compared = await compareWithVersionInUse(database, config, candidate);
      const isInUse = hasOctets(file, octets);
      if (databaseStamp(file) !== stamp && !isInUse) return REPLACED;
      // `force` installs a version that could not be compared, but never an unreadable one.
      if ("error" in compared && !(force && compared.isReadable)) {
        return reportFailure(database, compared.error, skipsNote);
      }

      const { report = null, moves = "it was not compared", refusal = null } = compared;
      const isRefused = refusal !== null && !force && sha256Of(octets) !== accepted;
      const detail = isRefused ? refusal : moves;
      if (dryRun) return { result: isRefused ? "refused" : "new", detail, report };

      if (!isRefused && !isInUse) {
        keepPrevious(file);
        writer.commit();
      }

      const state = isRefused ? "refused" : "updated";
      noteOutcome(database, offered, version, { state, detail });
      return { result: state, detail, report };
    } finally {
      writer.discard();
    }
  } catch (error) {
    return reportFailure(database, reasonOf(error), skipsNote);
  }
}

/** Records what became of a version. A refused file of an operator leaves the note as it is. */
function noteOutcome(
  database: DatabaseConfig,
  offered: Uint8Array,
  version: Version | null,
  { state, detail }: Pick<DatabaseNote, "state" | "detail">,
): void {
  const now = Date.now();
  const checkResult = { lookedAt: now, error: "", failures: 0, seen: sha256Of(offered) };
  // A download (`version` is not null) counts as a check of the vendor. An operator's file leaves
  // the data of the last check as they are.
  const baseNote =
    version === null ? { ...readNote(database.file), by: undefined } : { ...checkResult, version };
  if (state !== "refused" || version !== null)
    tryWriteNote(database, { ...baseNote, state, detail, since: now });
}

function hasOctets(file: string, octets: Uint8Array): boolean {
  if (statSync(file, { throwIfNoEntry: false })?.size !== octets.length) return false;
  const content = readRegular(file);

  return typeof content !== "string" && Buffer.compare(content, octets) === 0;
}

/** Reduces a city database to the built-in form. A string is the error. */
function condenseToBuiltin(octets: Uint8Array): Uint8Array | string {
  const { value, faults } = walkMmdb(octets, "");
  if (value === null) return faults[0]!.detail;

  const hasStates = value.records.some(({ country, subdivision }) =>
    findStateCode(country, subdivision),
  );
  return hasStates ? condense(value, value) : "the database has no states or provinces";
}

function reportFailure(
  { file }: DatabaseConfig,
  error: string,
  skipsNote: boolean,
): DatabaseOutcome {
  if (!skipsNote) noteFailure(file, error);
  return { result: "failed", detail: error, report: null };
}

/** Ignores errors: a missing note only costs a needless download at the next check. */
function tryWriteNote({ file }: DatabaseConfig, newNote: DatabaseNote): void {
  try {
    writeNote(file, newNote);
  } catch {
    // The same problem also prevents writing the database, and is reported there.
  }
}
