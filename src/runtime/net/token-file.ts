// SPDX-License-Identifier: Apache-2.0
/**
 * Reads bearer tokens (RFC 6750 §2.1) and the values of other secret headers from files. A file is read
 * again when it has changed. No error contains any part of it.
 */

import { statSync } from "node:fs";
import type { SecretHeader } from "../../base/common/probe.ts";
import { readRegular } from "../../base/system/file.ts";

const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;
/** Octets. */
const FILE_SIZE_MAX = 4096;
/** Octets. Common web servers accept no longer header. */
const SECRET_SIZE_MAX = 8192;

/** While the new content of a file is not a token, the last good one stays in use. */
export function createTokens(readFile = readToken): (file: string) => string | Error {
  const known = new Map<string, { readonly stamp: string; readonly token: string | Error }>();
  return (file) => {
    const stamp = stampOf(file);
    const before = known.get(file);
    if (before?.stamp === stamp) return before.token;
    const read = readFile(file);
    const token =
      typeof before?.token === "string" && typeof read !== "string" ? before.token : read;
    known.set(file, { stamp, token });
    return token;
  };
}

/** For probes. No old value stays in use: endpoints that refuse it would all be taken out of service. */
export function createSecrets(): (secret: SecretHeader) => string | Error {
  const known = new Map<string, { readonly stamp: string; readonly value: string }>();
  return (secret) => {
    const key = `${secret.isToken} ${secret.file}`;
    const stamp = stampOf(secret.file);
    const before = known.get(key);
    if (before?.stamp === stamp) return before.value;
    const value = readSecret(secret);
    if (typeof value === "string") known.set(key, { stamp, value });
    return value;
  };
}

/** The value of the header. */
export function readSecret({ header, file, isToken }: SecretHeader): string | Error {
  const failure = (why: string) => new Error(`no value for the header ${header}: ${why}`);
  const octets = readRegular(file, SECRET_SIZE_MAX);
  if (typeof octets === "string") return failure(`${file} cannot be read: ${octets}`);
  const text = Buffer.from(octets).toString("utf8").trim();
  if (isToken) return TOKEN.test(text) ? `Bearer ${text}` : failure(`${file} has no bearer token`);
  return /^[\t -~]+$/.test(text) ? text : failure(`${file} must have one line of ASCII text`);
}

export function readToken(file: string): string | Error {
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string") return new Error(`the token cannot be read: ${octets}`);
  const token = Buffer.from(octets).toString("utf8").trim();
  return TOKEN.test(token) ? token : new Error("the file does not contain a token");
}

/** Of a client of OpenID Connect. It may have any printable ASCII character (RFC 6749 §A.2). */
export function readClientSecret(file: string): string | Error {
  const octets = readRegular(file, FILE_SIZE_MAX);
  if (typeof octets === "string") return new Error(`the secret cannot be read: ${octets}`);
  const secret = Buffer.from(octets).toString("utf8").trim();
  return /^[ -~]+$/.test(secret) ? secret : new Error("the file must have one line of ASCII text");
}

function stampOf(file: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(file);
    return `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
  } catch {
    // Reading it gives the reason.
    return "none";
  }
}
