// SPDX-License-Identifier: Apache-2.0
/**
 * Reads bearer tokens from files (RFC 6750 §2.1). A file is read again when it has changed. While
 * its new content is not a token, the last good one stays in use.
 */
import { statSync } from "node:fs";
import { readRegular } from "../system/file.ts";

const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;
/** Octets. */
const FILE_SIZE_MAX = 4096;

/** Gives the token of a file, or an error without any part of it. */
export function createTokens(): (file: string) => string | Error {
  const known = new Map<string, { readonly stamp: string; readonly token: string | Error }>();
  return (file) => {
    const stamp = stampOf(file);
    const before = known.get(file);
    if (before?.stamp === stamp) return before.token;
    const read = readToken(file);
    const token =
      typeof before?.token === "string" && typeof read !== "string" ? before.token : read;
    known.set(file, { stamp, token });
    return token;
  };
}

export function readToken(file: string): string | Error {
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string") return new Error(`the token cannot be read: ${octets}`);
  const token = Buffer.from(octets).toString("utf8").trim();
  return TOKEN.test(token) ? token : new Error("the file does not contain a token");
}

function stampOf(file: string): string {
  const found = statSync(file, { throwIfNoEntry: false });
  return found === undefined ? "none" : `${found.ino} ${found.size} ${found.mtimeMs}`;
}
