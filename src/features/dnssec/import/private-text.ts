// SPDX-License-Identifier: Apache-2.0
/**
 * Parses private keys as other signers write them: the `Private-key-format` of BIND and PowerDNS,
 * also inside a database dump, and PEM. Error messages never quote the text, because it is secret.
 */
import { createECDH, createPrivateKey, type KeyObject } from "node:crypto";
import { ALGORITHMS, type Algorithm } from "../../../runtime/keys/algorithms.ts";

export interface PrivateKey {
  /** DER. */
  readonly pkcs8: Uint8Array;
  /** The timing fields of a BIND key file, by name. Seconds of UNIX time. */
  readonly times: ReadonlyMap<string, number>;
}

/** The fields of the file, by their names in a JSON Web Key (RFC 7518 §6). */
export const RSA_FIELDS = {
  n: "Modulus",
  e: "PublicExponent",
  d: "PrivateExponent",
  p: "Prime1",
  q: "Prime2",
  dp: "Exponent1",
  dq: "Exponent2",
  qi: "Coefficient",
};

const TIME_FIELDS = ["Publish", "Activate", "Revoke", "Inactive", "Delete"];
/** Matches the empty place before each key, so that a split keeps the first line. */
const BEGINNING = /(?=Private-key-format:|-----BEGIN [A-Z ]*PRIVATE KEY-----)/i;
/** The names of curves in OpenSSL, by their names in a JSON Web Key. */
const CURVES: Readonly<Record<string, string>> = { "P-256": "prime256v1", "P-384": "secp384r1" };
/**
 * `head`: the PKCS #8 bytes in front of the raw key (RFC 8410 §7). `size`: the length of the raw
 * key.
 */
const EDDSA = {
  ed25519: { head: "302e020100300506032b657004220420", size: 32 },
  ed448: { head: "3047020100300506032b6571043b0439", size: 57 },
};

/**
 * Returns one entry for each key in the text. A string entry is the reason why a key cannot be
 * used.
 */
export function parsePrivateKeys(text: string): (PrivateKey | string)[] {
  // Dumps of databases escape the line ends, as a backslash with `n` or `r`.
  const parts = text.replaceAll(/\\[nr]|\r/g, "\n").split(BEGINNING);
  return parts.flatMap((part) => {
    if (/^Private-key-format:/i.test(part)) return [parseBindKey(part)];
    return part.search(BEGINNING) === 0 ? [parsePemKey(part)] : [];
  });
}

export function privateKeyToPem({ pkcs8 }: Pick<PrivateKey, "pkcs8">): string {
  const lines = Buffer.from(pkcs8)
    .toString("base64")
    .replaceAll(/.{1,64}/g, "$&\n");
  return `-----BEGIN PRIVATE KEY-----\n${lines}-----END PRIVATE KEY-----\n`;
}

const keyToDer = (key: KeyObject): Uint8Array =>
  new Uint8Array(key.export({ type: "pkcs8", format: "der" }));

function parsePemKey(text: string): PrivateKey | string {
  if (/^-----BEGIN ENCRYPTED|^Proc-Type:.*ENCRYPTED/m.test(text)) {
    return "the key is encrypted: remove its password with `openssl pkey`";
  }
  try {
    const lines = text.split("\n").map((line) => line.trim());
    return {
      pkcs8: keyToDer(createPrivateKey(lines.filter(Boolean).join("\n"))),
      times: new Map(),
    };
  } catch {
    return "the key is damaged or truncated";
  }
}

function parseBindKey(text: string): PrivateKey | string {
  const fields = new Map<string, string>();
  // Each line is `Name: value`. The first of a name wins, and only the first word of its value is
  // taken.
  for (const [, name, value] of text.matchAll(/^[ \t]*(\w+):[ \t]*([\w+/=]*)/gm)) {
    if (!fields.has(name!.toLowerCase())) fields.set(name!.toLowerCase(), value!);
  }

  const number = Number.parseInt(fields.get("algorithm") ?? "", 10);
  if (Number.isNaN(number)) return "the key is damaged: it has no line Algorithm";
  const algorithm = ALGORITHMS.get(number);
  if (algorithm === undefined) return `the key has algorithm ${number}, which is not supported`;

  const needed = algorithm.kind === "rsa" ? Object.values(RSA_FIELDS) : ["PrivateKey"];
  const missing = needed.find((name) => !fields.get(name.toLowerCase()));
  if (missing !== undefined) {
    return fields.has("label") || fields.has("engine")
      ? "the key is in a hardware module, which is not supported"
      : `the key is damaged or truncated: it has no line ${missing}`;
  }

  try {
    const decodeField = (name: string) => Buffer.from(fields.get(name.toLowerCase())!, "base64");
    return {
      pkcs8: keyToDer(buildKeyObject(algorithm, decodeField)),
      times: parseTimeFields(fields),
    };
  } catch {
    return `the key is damaged or truncated: it is not a key for ${algorithm.name}`;
  }
}

/**
 * RSA and ECDSA keys are built as a JSON Web Key, and EdDSA keys as PKCS #8. Throws if the fields
 * do not make a key.
 */
function buildKeyObject(algorithm: Algorithm, decodeField: (field: string) => Buffer): KeyObject {
  const fromJwk = (fields: object, numbers: readonly (readonly [string, Buffer])[]): KeyObject => {
    const texts = numbers.map(([name, octets]) => [name, octets.toString("base64url")]);
    return createPrivateKey({ key: { ...fields, ...Object.fromEntries(texts) }, format: "jwk" });
  };

  if (algorithm.kind === "rsa") {
    const numbers = Object.entries(RSA_FIELDS).map(
      ([id, name]) => [id, decodeField(name)] as const,
    );
    return fromJwk({ kty: "RSA" }, numbers);
  }

  const secret = decodeField("PrivateKey");
  if (algorithm.kind !== "ec") {
    const { head, size } = EDDSA[algorithm.kind];
    if (secret.length !== size) throw new RangeError();
    const key = Buffer.concat([Buffer.from(head, "hex"), secret]);
    return createPrivateKey({ key, type: "pkcs8", format: "der" });
  }

  const { curve, size } = algorithm;
  // Leading zeros are left out by some signers.
  const d = Buffer.concat([Buffer.alloc(size - secret.length), secret]);
  // A JSON Web Key needs the public point too, which the file does not have.
  const pair = createECDH(CURVES[curve]!);
  pair.setPrivateKey(d);
  const point = pair.getPublicKey();
  // The point is one byte for its format, followed by x and y.
  const [x, y] = [point.subarray(1, 1 + size), point.subarray(1 + size)];
  return fromJwk({ kty: "EC", crv: curve }, Object.entries({ d, x, y }));
}

function parseTimeFields(fields: ReadonlyMap<string, string>): Map<string, number> {
  const times = TIME_FIELDS.map((name): [string, number] => {
    const text = fields.get(name.toLowerCase()) ?? "";
    // BIND writes times as YYYYMMDDHHMMSS in UTC. A field that is missing, or has another form, is
    // dropped.
    const iso = text.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)$/, "$1-$2-$3T$4:$5:$6Z");
    return [name, iso === text ? Number.NaN : Date.parse(iso) / 1000];
  });
  return new Map(times.filter(([, secs]) => Number.isFinite(secs)));
}
