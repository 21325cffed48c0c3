// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps secrets out of the texts of faults, which reach the log and every reader of the status.
 *
 * After a typing error a secret may be anywhere near its proper place: in a key if a colon is
 * missing, in another value if a comma is. So no long text from the sections with secrets is
 * quoted. The line and the column of a fault still show what is meant.
 */
import type { Path } from "./place.ts";

/** Parts of `node` with secrets, tokens, or URLs that contain one. */
const SECRET_PARTS: ReadonlySet<unknown> = new Set([
  "cookies",
  "tokens",
  "webhooks",
  "otlp",
  "databases",
  "etcd",
  "signing",
]);
/**
 * The longest text that is quoted. Keywords of the configuration are no longer than this, and
 * generated secrets are.
 */
const SHOWN_MAX = 16;
const NOT_SHOWN = "(not shown)";

function isSecretPlace(path: Path): boolean {
  if (path[0] === "sources") return path.length <= 2 || path[2] === "url" || path[2] === "consul";
  // Operators may write the client secret there, although it belongs in a file.
  if (path.at(-1) === "oidc") return true;
  return path[0] === "keys" || (path[0] === "node" && path.some((step) => SECRET_PARTS.has(step)));
}

/**
 * Removes possible secrets from a message of the YAML parser, which quotes the text at an error in
 * any section.
 */
export function redactParserMessage(message: string): string {
  return message.replace(/\S+/g, (word) => {
    const isName = /^[*&!]?[a-z_.-]+:?$/i.test(word);
    return word.length > SHOWN_MAX && !isName ? NOT_SHOWN : word;
  });
}

/** Returns the value at `path`, or a placeholder if it may be a secret. */
export function redactValue(path: Path, value: unknown): unknown {
  // A secret of the wrong type is still a secret.
  if (path.at(-1) === "secret" || path.at(-2) === "secrets") return NOT_SHOWN;
  const isLong = typeof value === "string" && value.length > SHOWN_MAX;
  return isLong && isSecretPlace(path) ? NOT_SHOWN : value;
}

/** Returns the quotable part of an unknown or invalid key of the mapping at `path`. */
export function redactKey(path: Path, key: string): string {
  if (!isSecretPlace(path)) return key;
  const [word, rest] = key.split(/[\s:=]/, 2) as [string, string?];
  if (word.length > SHOWN_MAX) return NOT_SHOWN;
  return rest === undefined ? word : `${word} ${NOT_SHOWN}`;
}

/**
 * Returns a path that may be quoted. If the colon after an id is missing, the id includes the text
 * that follows.
 */
export function redactPath(path: Path): Path {
  return path.map((step) =>
    typeof step === "string" && /[\s:=]/.test(step) ? redactKey(path, step) : step,
  );
}
