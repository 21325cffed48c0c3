// SPDX-License-Identifier: Apache-2.0
/**
 * Formats and parses the file of a DNSSEC private key: PKCS #8 as PEM, which `openssl pkey` reads
 * (RFC 7468 §10). The lines before the PEM block hold the DNSKEY record and a checksum.
 *
 * Parsing a key takes ten times as long as reading its file. So a file with the right checksum is
 * accepted as it is, and only other files are parsed and compared with the key's id.
 */
import { createPrivateKey, hash } from "node:crypto";
import { dnskeyOf, dnskeyText, FLAGS_KSK } from "../../serving/sign/key-records.ts";
import type { PublicKey } from "../../serving/sign/types.ts";
import { ALGORITHMS } from "./algorithms.ts";
import { type KeyPair, publicKeyOf } from "./key-pair.ts";

const BEGIN = "-----BEGIN PRIVATE KEY-----\n";
const END = "\n-----END PRIVATE KEY-----\n";

export function keyFileText(apex: string, { key, pkcs8 }: KeyPair): string {
  const lines = Buffer.from(pkcs8)
    .toString("base64")
    .match(/.{1,64}/g)!;
  const head = `Zone: ${apex}\nTag: ${key.tag}\nDNSKEY: ${dnskeyText(dnskeyOf(key))}\n`;
  return `${head}${checksumLine(key.id, pkcs8)}${BEGIN}${lines.join("\n")}${END}`;
}

function checksumLine(id: string, pkcs8: Uint8Array): string {
  return `Checksum: ${hash("sha256", Buffer.concat([Buffer.from(id), pkcs8])).slice(0, 16)}\n`;
}

/** Returns the private key with this id, or an error message. A message never quotes the text. */
export function parsePrivateKeyFile(text: string, id: string): Uint8Array | string {
  const body = text.slice(text.indexOf(BEGIN) + BEGIN.length, text.indexOf(END));
  const pkcs8 = new Uint8Array(Buffer.from(body, "base64"));
  if (text.includes(checksumLine(id, pkcs8))) return pkcs8;

  const pair = parseKeyPairFile(text, id);
  return typeof pair === "string" ? pair : pair.pkcs8;
}

/**
 * Like `parsePrivateKeyFile`, and also derives the public key. Without a `DNSKEY` line it gets the flags
 * of a KSK.
 */
export function parseKeyPairFile(text: string, id: string): KeyPair | string {
  let pkcs8: Uint8Array;
  try {
    pkcs8 = new Uint8Array(createPrivateKey(text).export({ type: "pkcs8", format: "der" }));
  } catch {
    return "it has no private key in PEM form, or one with a password";
  }

  const flags = Number(/^DNSKEY: (\d{1,3}) /m.exec(text)?.[1] ?? FLAGS_KSK);
  const key = findPublicKeyWithId(pkcs8, id, flags);
  return key === null ? "the key in it does not match the file name" : { key, pkcs8 };
}

/** An RSA key fits several algorithms; the id decides. */
function findPublicKeyWithId(pkcs8: Uint8Array, id: string, flags: number): PublicKey | null {
  for (const algorithm of ALGORITHMS.keys()) {
    try {
      const key = publicKeyOf(pkcs8, algorithm, flags);
      if (key.id === id) return key;
    } catch {
      // The key does not fit this algorithm.
    }
  }
  return null;
}
