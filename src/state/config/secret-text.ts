// SPDX-License-Identifier: Apache-2.0
/**
 * Reads secrets from the files that various tools write: `tsig-keygen` and `ddns-confgen`, `keymgr
 * -t`, sections of nsd.conf and knot.conf, editors that add a byte-order mark, shells that write
 * UTF-16.
 *
 * Invariant
 *   T1  A message about a text never contains a part of it, because that could be the secret.
 */
import { isBase64 } from "../../base/common/text.ts";
import { COOKIE_SECRET_SIZE } from "../../base/layout/limits.ts";

/** Two hexadecimal digits for each octet. */
export const SECRET_PATTERN = new RegExp(`^[0-9A-Fa-f]{${2 * COOKIE_SECRET_SIZE}}$`);

/** Why a text contains no usable secret. Line 0 means the file as a whole. */
export interface SecretError {
  readonly line: number;
  readonly error: string;
}

/**
 * Replaces comments by spaces, and keeps the line numbers. `//` starts a comment only before white
 * space, because a Base64 secret may begin with it.
 */
function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\/|#.*|\/\/(?=\s).*|^\s*;.*/gm, (comment) =>
    comment.replace(/[^\n]+/g, " "),
  );
}

/** Matches Base64, even if it is truncated. */
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
/** A text that fails `BASE64`. */
const NOT_BASE64 = "?";

/**
 * Matches `secret "…";` and `secret: …`. After a Base64 character, the word `secret` is part of a
 * secret instead.
 */
const SECRET_STATEMENT =
  /(?<![A-Za-z0-9+/=])secret["']?(?:\s*[:=]\s*|\s+|(?="))(?:"([^"]*)"|'([^']*)'|([^\s"';},=][^\s"';},]*))/gi;
/** Matches a key that is itself named `secret`. */
const KEY_NAMED_SECRET = /\b(?:key|name|id)["']?(?:\s*[:=]\s*|\s+)(["']?)secret\1(?=[\s;,{])/gi;
/** A private key of dnssec-keygen, as older releases wrote them for HMACs. */
const PRIVATE_KEY_LINE = /^Key:[ \t]*(\S+)[ \t]*$/m;
const ALGORITHM = /\balgorithm["']?\s*[:=]?\s*["']?(?:hmac-)?((?:sha|md)\d+)\b/i;
/** The argument of `nsupdate -y`: `[algorithm:]name:secret`. */
const NSUPDATE_KEY = /^(?:(?:hmac-)?((?:sha|md)\d+):)?([^\s:"']+):([A-Za-z0-9+/=]+)$/i;
/** The record that older releases of dnssec-keygen wrote beside a private key (RFC 2535 §3). */
const KEY_RECORD = /^(\S+)\s+(?:\d+\s+)?(?:IN\s+)?KEY\s+\d+\s+3\s+(\d+)\s+([A-Za-z0-9+/=\s]+)$/i;
/** Numbers of algorithms in such a record. */
const HASH_BY_NUMBER: Readonly<Record<string, string>> = {
  157: "md5",
  161: "sha1",
  163: "sha256",
  164: "sha384",
  165: "sha512",
};
/** `key "edge" {` of BIND, `id: edge` of Knot, `name: "edge"` of NSD. */
const KEY_NAME =
  /(?:^|\s)(?:key\s+["']?([^\s"'{;]+)["']?\s*\{|(?:id|name)\s*:\s*["']?([^\s"';]+))/i;

/**
 * Extracts the Base64 secret of a TSIG key from the text of a key file. If the file names an
 * algorithm, it must equal `algorithm`.
 */
export function parseTsigSecret(text: string, algorithm: string): string | SecretError {
  // Rename a key that is called `secret`, so that its name is not taken for a statement.
  const plain = withoutComments(text).replace(KEY_NAMED_SECRET, (name) =>
    name.replace(/secret/i, "name"),
  );
  const statements = [...plain.matchAll(SECRET_STATEMENT)];
  if (statements.length > 1) {
    return {
      line: lineAt(plain, statements[1]!.index),
      error: "the file has a second secret, but may have only one key",
    };
  }

  // The secret is the value of the statement: in double quotes, in single quotes or bare. Without a
  // statement, try the other formats in turn, and last a file that is only the secret.
  const [statement] = statements;
  const nsupdateKey = NSUPDATE_KEY.exec(plain.trim());
  const record = KEY_RECORD.exec(plain.trim());
  const otherSecret =
    PRIVATE_KEY_LINE.exec(plain)?.[1] ?? record?.[3] ?? nsupdateKey?.[3] ?? unwrapSecret(plain);
  const secretWithSpaces =
    statement === undefined ? otherSecret : (statement[1] ?? statement[2] ?? statement[3] ?? "");
  const secret = secretWithSpaces.replace(/\s+/g, "");

  const line = lineAt(plain, statement?.index ?? plain.search(/\S/));
  if (secret === "")
    return { line: statement === undefined ? 0 : line, error: "the file has no secret" };
  if (!BASE64.test(secret)) return { line, error: "the secret is not valid base64" };
  if (!isBase64(secret))
    return { line, error: "the secret is incomplete: base64 has groups of 4 characters" };

  // The algorithm is in the KEY record, in the argument of nsupdate, or in a statement of its own.
  const statedHash = record === null ? nsupdateKey?.[1] : HASH_BY_NUMBER[record[2]!];
  const hash = (statedHash ?? ALGORITHM.exec(plain)?.[1])?.toLowerCase();
  if (hash === undefined || `hmac-${hash}` === algorithm) return secret;
  return { line, error: `the key is for hmac-${hash}, but the configuration has ${algorithm}` };
}

/** Accepts any text of Base64 characters. A secret that has lost its final `=` is the same secret. */
export function parseBareSecret(text: string): string | null {
  const secret = text.trim();
  // A single character encodes less than one byte.
  return BASE64.test(secret) && secret.replaceAll("=", "").length > 1 ? secret : null;
}

/**
 * Returns the name that a key file gives its key, in lower case and with a final dot, or null if it
 * has none.
 */
export function parseTsigKeyName(text: string): string | null {
  const plain = withoutComments(text).trim();
  const match = KEY_NAME.exec(plain);
  const name =
    match?.[1] ?? match?.[2] ?? KEY_RECORD.exec(plain)?.[1] ?? NSUPDATE_KEY.exec(plain)?.[2];
  return name === undefined ? null : `${name.toLowerCase().replace(/\.$/, "")}.`;
}

/**
 * Reads a text that is only a secret, which may be quoted or wrapped. Lines are joined only if all
 * but the last have the same width. Words on one line are never joined, because the name of a key
 * consists of Base64 characters too.
 */
function unwrapSecret(text: string): string {
  const bare = text.trim().replace(/^(["'])([\s\S]*)\1;?$/, "$2");
  const lines = bare.split("\n").map((line) => line.trim());
  const filledLines = lines.filter((line) => line !== "");

  const width = filledLines[0]?.length ?? 0;
  const isWrapped = filledLines.every(
    (line, i) => line.length === width || (i === filledLines.length - 1 && line.length < width),
  );
  return isWrapped && !filledLines.some((line) => /\s/.test(line))
    ? filledLines.join("")
    : NOT_BASE64;
}

function lineAt(text: string, index: number): number {
  return text.slice(0, Math.max(0, index)).split("\n").length;
}

const WEBHOOK_SECRET_SIZE_MIN = 16;

/**
 * Decodes the secret that signs requests to a webhook: Base64, usually with the prefix `whsec_`.
 */
export function parseWebhookSecret(text: string): Uint8Array | SecretError {
  const base64 = text.trim().replace(/^whsec_/, "");
  if (!BASE64.test(base64) || !isBase64(base64)) {
    return { line: 1, error: "the secret is not valid base64" };
  }

  const octets = new Uint8Array(Buffer.from(base64, "base64"));
  if (octets.length >= WEBHOOK_SECRET_SIZE_MIN) return octets;
  return { line: 1, error: `the secret has less than ${WEBHOOK_SECRET_SIZE_MIN} bytes` };
}

/** `cookie-secret "…";` of BIND and NSD, `secret: 0x…` of Knot, `active: …` as nsd-control prints it. */
const COOKIE_LINE =
  /^(?:(?:-\s+)?[a-z][\w-]*(?:\s*[:=]\s*|\s+|(?=")))?(["']?)(?:0x)?([0-9a-f]{32})\1[;,]?$/i;

/** Extracts DNS cookie secrets, one on each line, as hexadecimal digits. */
export function parseCookieSecrets(text: string): readonly string[] | SecretError {
  const secrets: string[] = [];
  for (const [i, line] of withoutComments(text).split(/\r?\n/).entries()) {
    const trimmed = line.trim();
    if (trimmed === "") continue;

    const secret = COOKIE_LINE.exec(trimmed)?.[2] ?? "";
    if (!SECRET_PATTERN.test(secret))
      return { line: i + 1, error: "this line is not a cookie secret of 32 hexadecimal digits" };
    secrets.push(secret);
  }
  return secrets.length === 0 ? { line: 0, error: "the file has no secret" } : secrets;
}
