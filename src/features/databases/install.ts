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
 *   same-again  A version that is in use already does not become the previous one. A job may send it to each
 *       server of a cluster, which may have it from another one by then.
 *   G4  No message contains a part of a URL or of a secret.
 */
import { createHash } from "node:crypto";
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
import { hasError, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { FILE_SIZE_MAX, readRegular } from "../../base/system/file.ts";
import { builtinFile, packagedFile } from "../../reconciler/compile/builtin-map.ts";
import { problemIn } from "../../reconciler/compile/lists.ts";
import { GEOFEED } from "../../reconciler/compile/map.ts";
import { whatIf } from "../../reconciler/what-if/what-if.ts";
import { createAuthorities } from "../../runtime/net/authorities.ts";
import {
  type Downloaded,
  type DownloadRequest,
  download,
  type Version,
} from "../../runtime/net/download.ts";
import { readToken } from "../../runtime/net/token-file.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import type { DatabaseOutcome, WhatIfReport } from "../../state/documents/databases.ts";
import { beginFile, syncFolder } from "../../state/files/write-file.ts";
import { stateCode } from "../../steering/geo/states.ts";
import { buildTime } from "../../steering/mmdb/build-time.ts";
import { readMmdb, walkMmdb } from "../../steering/mmdb/mmdb.ts";
import { databaseIn } from "./archive.ts";
import { condense } from "./condense.ts";
import {
  candidateOf,
  type DatabaseNote,
  databaseStamp,
  isFeed,
  keepPrevious,
  NOTHING_NOTED,
  noteFailure,
  readNote,
  restorePrevious,
  writeNote,
} from "./files.ts";
import type { TakeOrder } from "./thread.ts";

export interface DatabaseRequest {
  readonly action: "update" | "put" | "rollback";
  readonly id: string;
  /** For `put`: a file, or null for standard input. */
  readonly file?: string | null;
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** The largest databases have a gigabyte or two: minutes on a slow line. */
const DOWNLOAD_MS = 1_800_000;
/** The file of a month appears in its first days. */
const PUBLISHED_MS = 5 * 86_400_000;
const CHECKSUM_MS = 30_000;
const CHECKSUM_SIZE_MAX = 64 * 1024;
/** The loss of a POP with fewer clients than this is ignored. */
const POP_PART_MIN = 0.001;

const REPLACED: DatabaseOutcome = {
  result: "failed",
  detail: "another update replaced the database meanwhile: try again",
  report: null,
};

export interface UpdateOptions {
  /** The configuration whose clients are compared. */
  readonly config: string;
  /** Whatever it moves, and also if it was refused before. */
  readonly force?: boolean;
  /** Only shows what would happen. */
  readonly dryRun?: boolean;
  /** Digest of the version of the cluster. Another server has accepted it, whatever it moves. */
  readonly accepted?: string | undefined;
}

/** Looks for a new version, and puts it in use if it is sound and moves few clients. Never rejects. */
export async function updateDatabase(
  database: DatabaseConfig,
  options: UpdateOptions,
): Promise<DatabaseOutcome> {
  const { force = false, dryRun = false } = options;
  // Nothing to note: the server itself never polls for one.
  if (database.url === "")
    return {
      result: "failed",
      detail:
        "it has no url in node.databases: set one, or load a file with `azimuth database put`",
      report: null,
    };
  // The version of a cluster may arrive during the download.
  const last = (): DatabaseNote =>
    force || dryRun || !existsSync(database.file) ? NOTHING_NOTED : readNote(database.file);
  const found = await fetchNew(database, last);
  const before = readNote(database.file);
  if (found.kind === "failed") return fail(database, found.reason, dryRun);
  if (found.kind === "unchanged") {
    if (!dryRun) note(database, { ...before, lookedAt: Date.now(), error: "", failures: 0 });
    const detail = before.state === "refused" ? before.detail : "there is no new version";
    return { result: before.state === "refused" ? "refused" : "current", detail, report: null };
  }
  return consider(database, found.octets, found.version, options);
}

/**
 * Puts a version in use that somebody has brought. Never rejects. It stays until the vendor has another one
 * than at the last check, and only its sender is notified of a refusal.
 */
export function putDatabase(
  database: DatabaseConfig,
  octets: Uint8Array,
  options: UpdateOptions,
): Promise<DatabaseOutcome> {
  return consider(database, octets, null, options);
}

/** Puts the version before in use; once more brings back the one that was in use. */
export function rollbackDatabase(database: DatabaseConfig): DatabaseOutcome {
  const last = readNote(database.file);
  // A job that rolls back on each server of a cluster must not undo its own work.
  if (last.state === "restored" && last.by !== undefined) {
    const detail = `${last.by} has already rolled it back on all servers; to undo that, roll back again on that server`;
    return { result: "restored", detail, report: null };
  }
  try {
    if (!restorePrevious(database.file)) {
      return { result: "failed", detail: "there is no previous version", report: null };
    }
    const detail = "the previous version is used";
    note(database, { ...last, state: "restored", detail, since: Date.now(), by: undefined });
    return { result: "restored", detail, report: null };
  } catch (error) {
    return { result: "failed", detail: reasonOf(error), report: null };
  }
}

/** `refused` if the version in use is damaged. */
export function examineDatabase({ file }: DatabaseConfig): DatabaseOutcome {
  const found = examine(file, file);
  return "error" in found
    ? { result: "refused", detail: found.error, report: null }
    : { result: "current", detail: "", report: null };
}

/** Puts the version of the cluster in use. The server that brought it has compared it. */
export function takeDatabase(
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
    syncFolder(dirname(file));
    return { result: "updated", detail: "it is the version of the cluster", report: null };
  } catch (error) {
    return { result: "failed", detail: reasonOf(error), report: null };
  }
}

async function fetchNew(database: DatabaseConfig, last: () => DatabaseNote): Promise<Downloaded> {
  const { checksumUrl, secretFile, user, ca } = database;
  const secret = secretFile === "" ? "" : readToken(secretFile);
  if (secret instanceof Error) return { kind: "failed", reason: `secretFile: ${secret.message}` };
  const month = new Date(Date.now() - PUBLISHED_MS).toISOString().slice(0, 7);
  const trusted = createAuthorities();
  const requestOf = (url: string, sizeMax: number, timeoutMs: number): DownloadRequest => ({
    url: url.replaceAll("{secret}", encodeURIComponent(secret)).replaceAll("{month}", month),
    credentials: user === "" ? "" : `${user}:${secret}`,
    secureContext: () => trusted(ca),
    sizeMax,
    timeoutMs,
  });
  let wanted = "";
  if (checksumUrl !== "") {
    const found = await download(requestOf(checksumUrl, CHECKSUM_SIZE_MAX, CHECKSUM_MS));
    const text = found.kind === "document" ? Buffer.from(found.octets).toString("latin1") : "";
    if (found.kind === "failed") return { ...found, reason: `checksum: ${found.reason}` };
    wanted = /(?<![\da-f])[\da-f]{64}(?![\da-f])/i.exec(text)?.[0].toLowerCase() ?? "";
    if (wanted === "") return { kind: "failed", reason: "checksum: the document has no SHA-256" };
    if (wanted === last().seen) return { kind: "unchanged" };
  }
  const known = wanted === "" ? last().version : undefined;
  const found = await download({ ...requestOf(database.url, FILE_SIZE_MAX, DOWNLOAD_MS), known });
  if (found.kind !== "document") return found;
  const sum = sha256Of(found.octets);
  if (wanted !== "" && sum !== wanted) {
    return { kind: "failed", reason: "the download does not have the checksum of its vendor" };
  }
  return sum === last().seen ? { kind: "unchanged" } : found;
}

/** `version`: of a download; null for what somebody has brought. */
async function consider(
  database: DatabaseConfig,
  offered: Uint8Array,
  version: Version | null,
  { config, force = false, dryRun = false, accepted }: UpdateOptions,
): Promise<DatabaseOutcome> {
  const { file } = database;
  const isSilent = dryRun || version === null;
  const stamp = databaseStamp(file);
  const whole = isFeed(file) ? offered : await databaseIn(offered);
  const octets = database.isBuiltin && typeof whole !== "string" ? condensed(whole) : whole;
  if (typeof octets === "string") return fail(database, octets, isSilent);
  try {
    const writer = beginFile(file, 0o644, candidateOf(file));
    try {
      writer.write(octets);
      const candidate = writer.finish();
      const compared = await compare(database, config, candidate);
      const isInUse = hasOctets(file, octets);
      if (databaseStamp(file) !== stamp && !isInUse) return REPLACED;
      if ("error" in compared && !(force && compared.isReadable)) {
        return fail(database, compared.error, isSilent);
      }
      const { report = null, moves = "it was not compared", refusal = null } = compared;
      const isRefused = refusal !== null && !force && sha256Of(octets) !== accepted;
      const detail = isRefused ? refusal : moves;
      if (dryRun) return { result: isRefused ? "refused" : "new", detail, report };
      if (!isRefused && !isInUse) {
        keepPrevious(file);
        writer.commit();
      }
      const now = Date.now();
      const state = isRefused ? "refused" : "updated";
      const looked = { lookedAt: now, error: "", failures: 0, seen: sha256Of(offered) };
      const last = version === null ? { ...readNote(file), by: undefined } : { ...looked, version };
      if (!isRefused || version !== null) note(database, { ...last, state, detail, since: now });
      return { result: state, detail, report };
    } finally {
      writer.discard();
    }
  } catch (error) {
    return fail(database, reasonOf(error), isSilent);
  }
}

function hasOctets(file: string, octets: Uint8Array): boolean {
  if (statSync(file, { throwIfNoEntry: false })?.size !== octets.length) return false;
  const found = readRegular(file);
  return typeof found !== "string" && Buffer.compare(found, octets) === 0;
}

/** The error, if the file cannot be used. */
function examine(
  file: string,
  candidate: string,
): { readonly error: string } | { readonly hasV6: boolean } {
  if (isFeed(file)) {
    const octets = readRegular(candidate, GEOFEED.sizeMax);
    const text = typeof octets === "string" ? "" : textOf(octets);
    const error =
      typeof octets === "string" ? octets : problemIn(text, GEOFEED.read(text), GEOFEED, file);
    return error === null ? { hasV6: true } : { error: `it is not a usable geofeed: ${error}` };
  }
  const { value, faults } = readMmdb(candidate);
  return value === null || hasError(faults)
    ? { error: faults[0]!.detail }
    : { hasV6: value.v6High.length > 0 };
}

/** A string is the error. */
function condensed(octets: Uint8Array): Uint8Array | string {
  const { value, faults } = walkMmdb(octets, "");
  if (value === null) return faults[0]!.detail;
  const hasStates = value.records.some(({ country, subdivision }) =>
    stateCode(country, subdivision),
  );
  return hasStates ? condense(value, value) : "the database has no states or provinces";
}

interface Comparison {
  /** Null for the first version. */
  readonly report?: WhatIfReport | null;
  readonly moves?: string;
  /** Why it moves too much; null if it does not. */
  readonly refusal?: string | null;
}

type Incomparable = Comparison & { readonly error: string; readonly isReadable: boolean };

/** What a new version would change for clients. */
async function compare(
  { file, movedMax, isBuiltin }: DatabaseConfig,
  config: string,
  candidate: string,
): Promise<Comparison | Incomparable> {
  const found = examine(file, candidate);
  if ("error" in found) return { ...found, isReadable: false };
  const inUse = isBuiltin ? builtinFile({ listFolder: dirname(file) }) : file;
  if (isBuiltin && buildTime(candidate)! <= buildTime(packagedFile())!)
    return { report: null, moves: "the built-in database is at least as recent, and stays in use" };
  if (!existsSync(inUse)) return { report: null, moves: "it is the first version" };
  const same = { before: config, after: config, queries: null, load: null, down: [], atMs: null };
  const report = await whatIf({ ...same, databases: new Map([[file, candidate]]) });
  if ("error" in report) {
    const first = report.faults?.find((one) => severityOf(one) === "error")?.detail;
    const reason = first === undefined ? report.error : `${report.error}: ${first}`;
    return { error: `it cannot be compared: ${reason}`, isReadable: true };
  }
  const [most] = report.cases.toSorted((a, b) => b.moved - a.moved);
  // A sum of parts may be a little more than all of them.
  const part = Math.min(1, most?.moved ?? 0);
  const clients = `${(100 * part).toFixed(1)} % of the clients of ${most?.names[0]}`;
  const lost = report.cases.flatMap(({ names, pops }) =>
    pops
      .filter(({ before, after }) => before >= POP_PART_MIN && after === 0)
      .map(({ pop }) => `POP ${pop} would lose all clients of ${names[0]}`),
  );
  // Clients are compared by IPv4 addresses.
  if (!found.hasV6 && (readMmdb(inUse).value?.v6High.length ?? 0) > 0) {
    lost.push("it has no IPv6 networks, but the version in use has some");
  }
  const reasons = part > movedMax ? [`${clients} would move`, ...lost] : lost;
  const moves = part === 0 ? "no client moves" : `${clients} move`;
  return { report, moves, refusal: reasons.length === 0 ? null : reasons.join("; ") };
}

function fail({ file }: DatabaseConfig, error: string, isSilent: boolean): DatabaseOutcome {
  if (!isSilent) noteFailure(file, error);
  return { result: "failed", detail: error, report: null };
}

/** Without a note the next check begins from nothing, which costs a download. */
function note({ file }: DatabaseConfig, what: DatabaseNote): void {
  try {
    writeNote(file, what);
  } catch {
    // What keeps the note from being written keeps the database from it, too, and is reported there.
  }
}

function sha256Of(octets: Uint8Array): string {
  return createHash("sha256").update(octets).digest("hex");
}
