// SPDX-License-Identifier: Apache-2.0
/**
 * Which version of a database a server of a cluster uses. A row of the store names the version of the cluster.
 * Commands change the file without a server, so each server keeps the row that it last agreed with, and
 * compares the three.
 *
 * Invariants
 *   same-entry  Servers share a database only if they give it the same name, URL and file name.
 *   own-file-stays  Without a URL nothing shows that two files are versions of one database. So a server keeps a
 *       file that the cluster has never had, and does not pass it on.
 *   newcomer-adopts  A server that joins changes nothing for the others. It would undo their rollback.
 *   unattended-row-ends  A row counts for nothing once no voter looks for new versions any more, and this
 *       server has done so.
 */
import { hash } from "node:crypto";
import { basename } from "node:path";
import { sameValue } from "../../base/common/same-value.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import { DATABASE_SCOPE } from "../../state/documents/databases.ts";
import type { Key } from "../../state/store/transaction.ts";
import { type DatabaseNote, noteIn } from "./files.ts";

export interface SharedVersion {
  /** SHA-256 of the file, in hexadecimal. */
  readonly digest: string;
  readonly size: number;
  /** Its last octet ends a line. */
  readonly hasLineEnd?: true;
  /** Digests of the versions before, the latest first. */
  readonly past: readonly string[];
  /** With it a server does not download again what another one has refused or rolled back. */
  readonly note: DatabaseNote;
}

/** What a server has. */
export interface OwnVersion {
  /** Null without a file. */
  readonly digest: string | null;
  readonly note: DatabaseNote;
  readonly agreed: SharedVersion | null;
}

type Entry = Pick<DatabaseConfig, "url" | "everyMs">;

const PAST_MAX = 16;
/** Intervals without a poll by a voter. */
const UNATTENDED_POLLS = 3;

/** same-entry. The folder may differ, and a URL may contain a secret. */
export function rowKey({ id, url, file }: Pick<DatabaseConfig, "id" | "url" | "file">): Key {
  const entry = hash("sha256", JSON.stringify([url, basename(file)])).slice(0, 16);
  return { scope: DATABASE_SCOPE, key: `${id} ${entry}` };
}

/** `publish`: the row is to name the own version. `take`: this server is to use that of the row, with its note. */
export function nextStep(
  entry: Entry,
  row: SharedVersion | null,
  { digest, note, agreed }: OwnVersion,
): "publish" | "take" | "keep" {
  if (row === null) return digest === null ? "keep" : "publish";
  if (digest === null) return "take";
  const hasLooked = note.error === "" && note.lookedAt > row.note.lookedAt;
  if (digest === row.digest) {
    if (!sameValue(agreed, row)) return "take";
    return hasLooked || note.since > row.note.since ? "publish" : "keep";
  }
  if (hasLooked && isUnattended(entry, row, note.lookedAt)) return "publish";
  if (agreed === null) return entry.url !== "" || row.past.includes(digest) ? "take" : "keep";
  if (agreed.digest === row.digest) return "publish";
  // The clocks decide only if both have changed.
  const hasChanged = note.state !== "refused" && note.since !== agreed.note.since;
  return hasChanged && note.since > row.note.since ? "publish" : "take";
}

export function isUnattended({ url, everyMs }: Entry, row: SharedVersion, nowMs: number): boolean {
  return url !== "" && nowMs > row.note.lookedAt + UNATTENDED_POLLS * everyMs;
}

export function successorOf(
  row: SharedVersion | null,
  own: Omit<SharedVersion, "past">,
): SharedVersion {
  const past = row === null ? [] : [row.digest, ...row.past];
  return { ...own, past: past.filter((one) => one !== own.digest).slice(0, PAST_MAX) };
}

export const encodeVersion = (version: SharedVersion): Uint8Array =>
  new TextEncoder().encode(JSON.stringify(version));

/** Null for anything else. */
export function decodeVersion(octets: Uint8Array): SharedVersion | null {
  try {
    const {
      digest,
      size,
      hasLineEnd,
      past,
      note: sent,
    } = JSON.parse(new TextDecoder().decode(octets));
    const note = noteIn(sent);
    const isSound = typeof digest === "string" && Number.isSafeInteger(size) && Array.isArray(past);
    if (!isSound || note === null) return null;
    return { digest, size, ...(hasLineEnd === true && { hasLineEnd }), past, note };
  } catch {
    return null;
  }
}
