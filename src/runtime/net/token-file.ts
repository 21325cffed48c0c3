// SPDX-License-Identifier: Apache-2.0
/**
 * Reads bearer tokens (RFC 6750 §2.1) and the values of other secret headers from files. A file is read
 * again when it has changed. No error contains any part of it.
 */

import type { SecretHeader } from "../../base/common/probe.ts";
import { isTransient } from "../../base/common/reason.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { readTextFile } from "../../base/system/text-file.ts";

const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;
const FILE_SIZE_MAX = 4096;
/** Common web servers accept no header longer than this. */
const SECRET_SIZE_MAX = 8192;

/**
 * Returns a caching reader of token files. While the new content of a file is not a token, the last
 * good one stays in use.
 */
export function createTokenCache(readFile = readToken): (file: string) => string | Error {
  const cache = new Map<string, { readonly stamp: string; readonly token: string | Error }>();
  return (file) => {
    const stamp = readFileStamp(file);
    const cached = cache.get(file);
    if (cached?.stamp === stamp) return cached.token;

    const fresh = readFile(file);
    const token =
      typeof cached?.token === "string" && typeof fresh !== "string" ? cached.token : fresh;
    if (!isTransientFailure(fresh)) cache.set(file, { stamp, token });
    return token;
  };
}

/**
 * Returns a caching reader of the secret headers of probes. An old value outlasts only a transient
 * failure, because endpoints that refuse it would all be taken out of service.
 */
export function createSecretHeaderCache(): (secret: SecretHeader) => string | Error {
  const cache = new Map<string, { readonly stamp: string; readonly value: string }>();
  return (secret) => {
    const key = `${secret.isToken} ${secret.file}`;
    const stamp = readFileStamp(secret.file);
    const cached = cache.get(key);
    if (cached?.stamp === stamp) return cached.value;

    const value = readSecret(secret);
    if (typeof value === "string") cache.set(key, { stamp, value });
    return isTransientFailure(value) ? (cached?.value ?? value) : value;
  };
}

const isTransientFailure = (read: string | Error): boolean =>
  read instanceof Error && isTransient(read.message);

export function readSecret({ header, file, isToken }: SecretHeader): string | Error {
  const failure = (why: string) => new Error(`no value for the header ${header}: ${why}`);
  const written = readTextFile(file, SECRET_SIZE_MAX);
  if (typeof written !== "string") return failure(`${file} cannot be read: ${written.reason}`);

  const text = written.trim();
  if (isToken) return TOKEN.test(text) ? `Bearer ${text}` : failure(`${file} has no bearer token`);
  return /^[\t -~]+$/.test(text) ? text : failure(`${file} must have one line of ASCII text`);
}

export function readToken(file: string): string | Error {
  const text = readTextFile(file, FILE_SIZE_MAX);
  if (typeof text !== "string") return new Error(`the token cannot be read: ${text.reason}`);
  const token = text.trim();
  return TOKEN.test(token) ? token : new Error("the file does not contain a token");
}

/**
 * Reads the secret of an OpenID Connect client, which may have any printable ASCII character
 * (RFC 6749 §A.2).
 */
export function readClientSecret(file: string): string | Error {
  const text = readTextFile(file, FILE_SIZE_MAX);
  if (typeof text !== "string") return new Error(`the secret cannot be read: ${text.reason}`);
  const secret = text.trim();
  return /^[ -~]+$/.test(secret) ? secret : new Error("the file must have one line of ASCII text");
}
