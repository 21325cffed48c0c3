// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which version of a geographic database a server in a cluster uses. A row in the
 * replicated store names the cluster's version. Commands can change the local file without the
 * server, so each server also keeps the row that it last agreed with. Comparing file, row and
 * agreed row shows which side has changed.
 *
 * Invariants
 *   same-entry  Servers share a database only if they give it the same name, URL and file name.
 *   own-file-stays  Without a URL nothing shows that two files are versions of one database. So a server keeps a
 *       file that the cluster has never had, and does not pass it on.
 *   newcomer-adopts  A server that joins adopts the cluster's version. Publishing its own could undo a rollback.
 *   unattended-row-ends  A row is overruled if no voter polls for new versions any more, and this server has polled.
 */
import { hash } from "node:crypto";
import { basename } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import { DATABASE_SCOPE } from "../../state/documents/databases.ts";
import type { Key } from "../../state/store/transaction.ts";
import { type DatabaseNote, parseDatabaseNote } from "./files.ts";

export interface SharedVersion {
  /** SHA-256 of the file, in hexadecimal. */
  readonly digest: string;
  readonly size: number;
  /** Whether the file ends with a line break. It serves to detect a truncated geofeed. */
  readonly hasLineEnd?: true;
  /** Digests of the versions before, the latest first. */
  readonly past: readonly string[];
  /**
   * The result of the last update check. It keeps a server from downloading a version that another
   * one has refused or rolled back.
   */
  readonly note: DatabaseNote;
}

/** The version on this server. */
export interface OwnVersion {
  /** Null without a file. */
  readonly digest: string | null;
  readonly note: DatabaseNote;
  /** The row that this server last published or adopted; null if there was none. */
  readonly agreed: SharedVersion | null;
}

type Entry = Pick<DatabaseConfig, "url" | "everyMs">;

const PAST_MAX = 16;
/** After so many poll intervals without a poll by a voter, a row counts as unattended. */
const UNATTENDED_POLLS = 3;

/**
 * The key of a database's row in the store (same-entry). It leaves out the folder, which may
 * differ, and hashes the URL, which may contain a secret.
 */
export function buildDatabaseRowKey({
  id,
  url,
  file,
}: Pick<DatabaseConfig, "id" | "url" | "file">): Key {
  const entry = hash("sha256", JSON.stringify([url, basename(file)])).slice(0, 16);
  return { scope: DATABASE_SCOPE, key: `${id} ${entry}` };
}

/**
 * Chooses between `publish`, which writes the local version to the row, `take`, which adopts the
 * row's version and note, and `keep`, which does nothing. In a note, `lookedAt` is the time of the
 * last poll, and `since` that of the last update, refusal or rollback.
 */
export function chooseSharingStep(
  entry: Entry,
  row: SharedVersion | null,
  { digest, note, agreed }: OwnVersion,
): "publish" | "take" | "keep" {
  if (row === null) return digest === null ? "keep" : "publish";
  if (digest === null) return "take";

  const hasPolledLater = note.error === "" && note.lookedAt > row.note.lookedAt;
  // The files are equal, so only the notes can differ. A changed row is adopted first. After that,
  // a newer local note is published.
  if (digest === row.digest) {
    if (!sameValue(agreed, row)) return "take";
    return hasPolledLater || note.since > row.note.since ? "publish" : "keep";
  }

  // The files differ. No voter polls any more, but this server does (unattended-row-ends).
  if (hasPolledLater && isUnattended(entry, row, note.lookedAt)) return "publish";
  // This server has just joined, and adopts the row (newcomer-adopts). The exception is a file
  // without a URL that the cluster has never had (own-file-stays).
  if (agreed === null) return entry.url !== "" || row.past.includes(digest) ? "take" : "keep";
  // The row still names the agreed version, so it is the local file that has changed.
  if (agreed.digest === row.digest) return "publish";

  // Timestamps decide only if both the file and the row have changed.
  const hasChanged = note.state !== "refused" && note.since !== agreed.note.since;
  return hasChanged && note.since > row.note.since ? "publish" : "take";
}

/** Whether no voter has polled for UNATTENDED_POLLS intervals. Never true without a URL. */
export function isUnattended({ url, everyMs }: Entry, row: SharedVersion, nowMs: number): boolean {
  return url !== "" && nowMs > row.note.lookedAt + UNATTENDED_POLLS * everyMs;
}

/** Builds the row that replaces `row`, and continues its list of past digests. */
export function buildNextSharedVersion(
  row: SharedVersion | null,
  version: Omit<SharedVersion, "past">,
): SharedVersion {
  const past = row === null ? [] : [row.digest, ...row.past];
  return {
    ...version,
    past: past.filter((digest) => digest !== version.digest).slice(0, PAST_MAX),
  };
}

export const encodeVersion = (version: SharedVersion): Uint8Array =>
  new TextEncoder().encode(JSON.stringify(version));

/** Returns null if the octets are not a valid row. */
export function decodeVersion(octets: Uint8Array): SharedVersion | null {
  try {
    const {
      digest,
      size,
      hasLineEnd,
      past,
      note: rawNote,
    } = JSON.parse(new TextDecoder().decode(octets));

    const note = parseDatabaseNote(rawNote);
    const isValid = typeof digest === "string" && Number.isSafeInteger(size) && Array.isArray(past);
    if (!isValid || note === null) return null;
    return { digest, size, ...(hasLineEnd === true && { hasLineEnd }), past, note };
  } catch {
    return null;
  }
}
