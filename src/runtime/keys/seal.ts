// SPDX-License-Identifier: Apache-2.0
/**
 * Encrypts (seals) private keys for transport between the servers of a cluster, with the secret in
 * `node.signing.secretFile`.
 *
 * A sealed key consists of the nonce, ciphertext and tag of AES-256-GCM. Zone and key id are the
 * associated data, so it cannot be passed off as another key.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { readTextFile } from "../../base/system/text-file.ts";

export interface Secret {
  readonly key: Uint8Array;
  /** 16 hexadecimal digits by which servers compare their secrets. It is public. */
  readonly fingerprint: string;
  /** The fingerprint of the secret that this one is to replace; "" for none. */
  readonly replaces: string;
}

const CIPHER = "aes-256-gcm";
const NONCE_SIZE = 12;
const TAG_SIZE = 16;
/** Characters. The fingerprint is public, so a short secret could be guessed. */
const SECRET_LENGTH_MIN = 32;
const FILE_SIZE_MAX = 4096;
const REPLACES = /^replaces\s+([0-9a-f]{16})$/;

/** Returns the secret, or an error message. A message never quotes the file. */
export function readSecret(file: string): Secret | string {
  const text = readTextFile(file, FILE_SIZE_MAX);
  return typeof text === "string" ? parseSigningSecret(text) : text.reason;
}

export function parseSigningSecret(text: string): Secret | string {
  const lines = text.split("\n").map((line) => line.trim());
  const [secret = "", ...otherLines] = lines.filter((line) => line !== "" && !line.startsWith("#"));
  if (secret.length < SECRET_LENGTH_MIN || REPLACES.test(secret)) {
    return `its first line must be a secret of at least ${SECRET_LENGTH_MIN} characters, as from \`openssl rand -base64 32\``;
  }

  const replaces = otherLines.length === 0 ? "" : REPLACES.exec(otherLines.join("\n"))?.[1];
  if (replaces === undefined) return "only the line `replaces <fingerprint>` may follow the secret";

  const derive = (purpose: string, size: number): Buffer =>
    Buffer.from(hkdfSync("sha256", secret, "", `azimuth dnssec ${purpose}`, size));
  return {
    key: derive("key", 32),
    fingerprint: derive("fingerprint", 8).toString("hex"),
    replaces,
  };
}

export function seal({ key }: Secret, apex: string, id: string, pkcs8: Uint8Array): Uint8Array {
  const nonce = randomBytes(NONCE_SIZE);
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(`${id} ${apex}`));
  return Buffer.concat([nonce, cipher.update(pkcs8), cipher.final(), cipher.getAuthTag()]);
}

/** Null if it is damaged, or was sealed with another secret or as another key. */
export function unseal(
  { key }: Secret,
  apex: string,
  id: string,
  sealed: Uint8Array,
): Uint8Array | null {
  try {
    const nonce = sealed.subarray(0, NONCE_SIZE);
    const cipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_SIZE });
    cipher.setAAD(Buffer.from(`${id} ${apex}`)).setAuthTag(sealed.subarray(-TAG_SIZE));
    const pkcs8 = cipher.update(sealed.subarray(NONCE_SIZE, -TAG_SIZE));
    cipher.final();
    return new Uint8Array(pkcs8);
  } catch {
    return null;
  }
}
