// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps secrets out of the texts of faults, which reach the log and every reader of the status.
 *
 * After a typing error a secret may be anywhere near its place: part of a key if a colon is missing,
 * part of another value if a comma is. So in these sections nothing long is quoted. The line and the
 * column of a fault still show what is meant.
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
/** Characters. Words of the configuration are no longer, and generated secrets are. */
const SHOWN_MAX = 16;
const NOT_SHOWN = "(not shown)";

function isSecretPlace(path: Path): boolean {
  if (path[0] === "sources") return path.length <= 2 || path[2] === "url" || path[2] === "consul";
  // People write the client's secret there, although it belongs into a file.
  if (path.at(-1) === "oidc") return true;
  return path[0] === "keys" || (path[0] === "node" && path.some((step) => SECRET_PARTS.has(step)));
}

/** A message of the YAML parser, which quotes the text at an error and does not know in which section that is. */
export function shownMessage(message: string): string {
  return message.replace(/\S+/g, (word) => {
    const isName = /^[*&!]?[a-z_.-]+:?$/i.test(word);
    return word.length > SHOWN_MAX && !isName ? NOT_SHOWN : word;
  });
}

/** The value at `path` as a fault may quote it. */
export function shownValue(path: Path, value: unknown): unknown {
  // A secret in the wrong form is one all the same.
  if (path.at(-1) === "secret" || path.at(-2) === "secrets") return NOT_SHOWN;
  const isLong = typeof value === "string" && value.length > SHOWN_MAX;
  return isLong && isSecretPlace(path) ? NOT_SHOWN : value;
}

/** A key of the mapping at `path` that is unknown or no id, as a fault may quote it. */
export function shownKey(path: Path, key: string): string {
  if (!isSecretPlace(path)) return key;
  const [word, more] = key.split(/[\s:=]/, 2) as [string, string?];
  if (word.length > SHOWN_MAX) return NOT_SHOWN;
  return more === undefined ? word : `${word} ${NOT_SHOWN}`;
}

/** A path as a fault may quote it: an id without its colon takes in what follows it. */
export function shownPath(path: Path): Path {
  return path.map((step) =>
    typeof step === "string" && /[\s:=]/.test(step) ? shownKey(path, step) : step,
  );
}
