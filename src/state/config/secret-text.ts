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

/** Why a text gives no secret; line 0 is the file as a whole. */
export interface SecretError {
  readonly line: number;
  readonly error: string;
}

/**
 * Comments become spaces of as many lines. `//` is one only before a space: a secret may begin with it.
 */
function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\/|#.*|\/\/(?=\s).*|^\s*;.*/gm, (comment) =>
    comment.replace(/[^\n]+/g, " "),
  );
}

/** Whole or cut off. */
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
const NOT_BASE64 = "?";

/** `secret "…";`, `secret: …`. Between signs of Base64 the word is a part of a secret. */
const NAMED =
  /(?<![A-Za-z0-9+/=])secret["']?(?:\s*[:=]\s*|\s+|(?="))(?:"([^"]*)"|'([^']*)'|([^\s"';},=][^\s"';},]*))/gi;
/** A key whose name is the word itself. */
const NAME = /\b(?:key|name|id)["']?(?:\s*[:=]\s*|\s+)(["']?)secret\1(?=[\s;,{])/gi;
/** A private key of dnssec-keygen, as older releases wrote them for HMACs. */
const PRIVATE = /^Key:[ \t]*(\S+)[ \t]*$/m;
const ALGORITHM = /\balgorithm["']?\s*[:=]?\s*["']?(?:hmac-)?((?:sha|md)\d+)\b/i;
/** What `nsupdate -y` takes. */
const TRIPLE = /^(?:(?:hmac-)?((?:sha|md)\d+):)?([^\s:"']+):([A-Za-z0-9+/=]+)$/i;
/** The record that older releases of dnssec-keygen wrote beside a private key (RFC 2535 §3). */
const RECORD = /^(\S+)\s+(?:\d+\s+)?(?:IN\s+)?KEY\s+\d+\s+3\s+(\d+)\s+([A-Za-z0-9+/=\s]+)$/i;
/** Numbers of algorithms in such a record. */
const NUMBERED: Readonly<Record<string, string>> = {
  157: "md5",
  161: "sha1",
  163: "sha256",
  164: "sha384",
  165: "sha512",
};
/** `key "edge" {` of BIND, `id: edge` of Knot, `name: "edge"` of NSD. */
const NAMED_KEY =
  /(?:^|\s)(?:key\s+["']?([^\s"'{;]+)["']?\s*\{|(?:id|name)\s*:\s*["']?([^\s"';]+))/i;

/** The secret of a TSIG key in base64, from a file that has one. */
export function tsigSecretOf(text: string, algorithm: string): string | SecretError {
  const plain = withoutComments(text).replace(NAME, (name) => name.replace(/secret/i, "name"));
  const named = [...plain.matchAll(NAMED)];
  if (named.length > 1) {
    return {
      line: lineAt(plain, named[1]!.index),
      error: "the file has a second secret, but may have only one key",
    };
  }
  const [found] = named;
  const triple = TRIPLE.exec(plain.trim());
  const record = RECORD.exec(plain.trim());
  const bare = PRIVATE.exec(plain)?.[1] ?? record?.[3] ?? triple?.[3] ?? unquoted(plain);
  const wrapped = found === undefined ? bare : (found[1] ?? found[2] ?? found[3] ?? "");
  const secret = wrapped.replace(/\s+/g, "");
  const line = lineAt(plain, found?.index ?? plain.search(/\S/));
  if (secret === "")
    return { line: found === undefined ? 0 : line, error: "the file has no secret" };
  if (!BASE64.test(secret)) return { line, error: "the secret is not valid base64" };
  if (!isBase64(secret))
    return { line, error: "the secret is incomplete: base64 has groups of 4 characters" };
  const given = record === null ? triple?.[1] : NUMBERED[record[2]!];
  const hash = (given ?? ALGORITHM.exec(plain)?.[1])?.toLowerCase();
  if (hash === undefined || `hmac-${hash}` === algorithm) return secret;
  return { line, error: `the key is for hmac-${hash}, but the configuration has ${algorithm}` };
}

/** A text that has only characters of base64, complete or not: release 0.1.0 accepted it. */
export function bareSecretOf(text: string): string | null {
  const secret = text.trim();
  // One character has less than an octet.
  return BASE64.test(secret) && secret.replaceAll("=", "").length > 1 ? secret : null;
}

/** The name that such a file gives its key, lower case and absolute; null if it gives none. */
export function tsigNameOf(text: string): string | null {
  const plain = withoutComments(text).trim();
  const named = NAMED_KEY.exec(plain);
  const found = named?.[1] ?? named?.[2] ?? RECORD.exec(plain)?.[1] ?? TRIPLE.exec(plain)?.[2];
  return found === undefined ? null : `${found.toLowerCase().replace(/\.$/, "")}.`;
}

/**
 * A text that is nothing but a secret, wrapped or not. Lines are one secret only if all but the last have
 * one width, and words of a line never are: the name of a key consists of signs of Base64 too.
 */
function unquoted(text: string): string {
  const bare = text.trim().replace(/^(["'])([\s\S]*)\1;?$/, "$2");
  const lines = bare.split("\n").map((line) => line.trim());
  const full = lines.filter((line) => line !== "");
  const width = full[0]?.length ?? 0;
  const isWrapped = full.every(
    (line, i) => line.length === width || (i === full.length - 1 && line.length < width),
  );
  return isWrapped && !full.some((line) => /\s/.test(line)) ? full.join("") : NOT_BASE64;
}

function lineAt(text: string, index: number): number {
  return text.slice(0, Math.max(0, index)).split("\n").length;
}

/** Octets. */
const WEBHOOK_SECRET_SIZE_MIN = 16;

/** What signs requests to a webhook: base64, mostly behind `whsec_`. */
export function webhookSecretOf(text: string): Uint8Array | SecretError {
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

/** Cookie secrets, one a line: hexadecimal digits. */
export function cookieSecretsOf(text: string): readonly string[] | SecretError {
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
