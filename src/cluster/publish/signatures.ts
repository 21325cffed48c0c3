// SPDX-License-Identifier: Apache-2.0
/**
 * Signs what a cluster publishes, with the certificate that a server of it has anyway, and checks it.
 *
 * A follower may get everything from a relay, which can delay a message, but must not be able to
 * write one. So the connection is not enough: each message is signed by a server of the cluster.
 *
 * Invariants
 *   Y1  Only the servers in `node.cluster.follow` can sign, each with a certificate for its name.
 *   Y2  A certificate with host names stands for these alone, even if it may sign others: openssl
 *       makes such certificates by default, and those of relays are in the same file `ca`.
 */
import { createPrivateKey, type KeyObject, sign, verify, X509Certificate } from "node:crypto";
import { encode } from "@msgpack/msgpack";
import { readRegular } from "../../base/system/file.ts";
import { isCertificateFor, isValidNow, PEM_SIZE_MAX } from "../../runtime/net/tls-files.ts";
import type { PlacedPage, Published, Signed } from "../follow/frames.ts";
import { keyIn, NOT_LISTED, type Roster } from "../identity/roster.ts";
import type { OfferPage } from "../signed/messages.ts";

/**
 * Nothing else that is signed with this key begins like this. Pages and offers have their own, so that a relay
 * cannot pass one off as a message, which earlier versions would take for a revision.
 */
const CONTEXTS = {
  message: "azimuth publishes\0",
  page: "azimuth shares rows\0",
  offer: "azimuth offers zones\0",
  copy: "azimuth copies a zone\0",
} as const;
type Purpose = keyof typeof CONTEXTS;
/** Certificates between that of a server and a trusted one. */
const CHAIN_MAX = 4;
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Signs as `name`. A certificate that was renewed counts from the next message on. */
export function createSigner(
  name: string,
  files: { readonly certificate: string; readonly key: string },
  purpose: Purpose = "message",
): (published: Published | PlacedPage | OfferPage | Uint8Array) => Signed {
  const identity = createReader([files.certificate, files.key], ([certificate = "", key = ""]) => ({
    certificates: certificatesIn(certificate).map(({ raw }) => Uint8Array.from(raw)),
    key: createPrivateKey(key),
  }));
  return (published) => {
    const { certificates, key } = identity();
    const payload = encode(published);
    const signature = Uint8Array.from(sign(digestFor(key), signedOctets(purpose, payload), key));
    return { kind: "signed", author: name, certificates, signature, payload };
  };
}

export interface VerifierOptions {
  /** Y1. */
  readonly authors: readonly string[];
  readonly ca: string;
  /** Its voters replace `authors`. */
  readonly roster?: Roster | undefined;
}

/** Gives why a message does not count; "" if it does. */
export function createVerifier(
  { authors, ca, roster }: VerifierOptions,
  purpose: Purpose = "message",
): (signed: Signed) => string {
  const trusted = createReader([ca], ([text = ""]) => certificatesIn(text));
  return ({ author, certificates, signature, payload }) => {
    if (!roster && !authors.includes(author)) return `${author} is not in node.cluster.follow`;
    try {
      const chain = certificates.slice(0, CHAIN_MAX).map((one) => new X509Certificate(one));
      const [own] = chain;
      if (own === undefined || !isCertificateFor(own, author)) {
        return `its certificate is not for ${author}`;
      }
      if (roster?.accepts(author, keyIn(own), true) === false) return `${author}: ${NOT_LISTED}`;
      if (!isValidNow(own)) return `the certificate of ${author} is not valid at this time`;
      if (!isTrusted(chain, trusted())) {
        return `the file ca does not accept the certificate of ${author}`;
      }
      const { publicKey } = own;
      const octets = signedOctets(purpose, payload);
      const isSigned = verify(digestFor(publicKey), octets, publicKey, signature);
      return isSigned ? "" : `the signature of ${author} is wrong`;
    } catch (error) {
      return `a message of ${author} is damaged: ${(error as Error).message}`;
    }
  };
}

/** The problem with the certificate by which this server calls others; "" for nothing. */
export function identityTrouble(
  name: string,
  { certificate, ca }: { readonly certificate: string; readonly ca: string },
): string {
  try {
    const [chain, trusted] = [certificate, ca].map((file) => {
      const read = readRegular(file, PEM_SIZE_MAX);
      return certificatesIn(typeof read === "string" ? "" : new TextDecoder().decode(read));
    }) as [readonly X509Certificate[], readonly X509Certificate[]];
    const [own] = chain;
    if (own === undefined) return "";
    if (!isValidNow(own)) return `${certificate} is valid from ${own.validFrom} to ${own.validTo}`;
    if (!isCertificateFor(own, name)) return `${certificate} is not for ${name}`;
    return isTrusted(chain, trusted) ? "" : `${ca} does not accept ${certificate}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Whether the first one is trusted, or issued by one that is, by way of the others. */
function isTrusted(
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): boolean {
  const fingerprints = new Set(trusted.map((one) => one.fingerprint256));
  for (const [i, current] of chain.entries()) {
    if (fingerprints.has(current.fingerprint256)) return true;
    if (trusted.some((one) => isIssuedBy(current, one))) return true;
    const next = chain[i + 1];
    if (next === undefined || !isIssuedBy(current, next)) return false;
  }
  return false;
}

/** Y2. */
function isIssuedBy(one: X509Certificate, by: X509Certificate): boolean {
  const mayIssue = by.ca && by.subjectAltName === undefined && isValidNow(by);
  return mayIssue && one.checkIssued(by) && one.verify(by.publicKey);
}

function digestFor({ asymmetricKeyType: type }: KeyObject): string | null {
  return type === "ed25519" || type === "ed448" ? null : "sha256";
}

function signedOctets(purpose: Purpose, payload: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(CONTEXTS[purpose]), payload]);
}

function certificatesIn(text: string): readonly X509Certificate[] {
  return (text.match(PEM) ?? []).map((pem) => new X509Certificate(pem));
}

/** The result of `make` for the content of the files; the last good result while they cannot be read. */
function createReader<T>(files: readonly string[], make: (texts: string[]) => T): () => T {
  let last: { readonly texts: readonly string[]; readonly value: T } | null = null;
  return () => {
    const read = files.map((file) => readRegular(file, PEM_SIZE_MAX));
    const texts = read.map((one) => (typeof one === "string" ? "" : new TextDecoder().decode(one)));
    if (last !== null && texts.every((text, i) => text === last!.texts[i])) return last.value;
    try {
      last = { texts, value: make(texts) };
    } catch (error) {
      if (last === null) throw error;
    }
    return last.value;
  };
}
