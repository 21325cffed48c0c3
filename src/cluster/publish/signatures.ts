// SPDX-License-Identifier: Apache-2.0
/**
 * Signs and verifies the messages that a cluster publishes to its followers. A server signs with
 * the key of its TLS certificate.
 *
 * A follower may get everything from a relay, which can delay a message but must not be able to
 * forge one. So an authenticated connection is not enough, and a server of the cluster signs each
 * message.
 *
 * Invariants
 *   Y1  Only the servers in `node.cluster.follow` can sign, each with a certificate for its name.
 *   Y2  A certificate with host names is valid only for those names and never as an issuer, even if
 *       it has the CA flag. openssl sets that flag by default, and the certificates of relays are
 *       in the same file `ca`.
 */
import { createPrivateKey, type KeyObject, sign, verify, X509Certificate } from "node:crypto";
import { encode } from "@msgpack/msgpack";
import { readRegular } from "../../base/system/file.ts";
import { parseCertificates } from "../../base/system/tls-peer.ts";
import { isCertificateFor, isValidNow, PEM_SIZE_MAX } from "../../runtime/net/tls-files.ts";
import type { PlacedPage, Published, Signed } from "../follow/frames.ts";
import { NOT_LISTED, type Roster, readCertificateKey } from "../identity/roster.ts";
import type { OfferPage } from "../signed/messages.ts";

/**
 * The prefix of the signed octets, by purpose. Nothing else that this key signs begins like this.
 * Separate prefixes stop a relay from passing off a page or an offer as a revision.
 */
const CONTEXTS = {
  message: "azimuth publishes\0",
  page: "azimuth shares rows\0",
  offer: "azimuth offers zones\0",
  copy: "azimuth copies a zone\0",
} as const;
type Purpose = keyof typeof CONTEXTS;
/** The most certificates of a message that are examined. */
const CHAIN_MAX = 4;

/**
 * Returns a function that signs as `name`. A renewed certificate is used from the next message on.
 */
export function createSigner(
  name: string,
  files: { readonly certificate: string; readonly key: string },
  purpose: Purpose = "message",
): (published: Published | PlacedPage | OfferPage | Uint8Array) => Signed {
  const identity = createCachedParser(
    [files.certificate, files.key],
    ([certificate = "", key = ""]) => ({
      certificates: parseCertificates(certificate).map(({ raw }) => Uint8Array.from(raw)),
      key: createPrivateKey(key),
    }),
  );

  return (published) => {
    const { certificates, key } = identity();
    const payload = encode(published);
    const signature = Uint8Array.from(
      sign(chooseHashAlgorithm(key), prefixPayload(purpose, payload), key),
    );
    return { kind: "signed", author: name, certificates, signature, payload };
  };
}

export interface VerifierOptions {
  /** The servers that may sign (Y1). */
  readonly authors: readonly string[];
  /** The file with the trusted certificates. */
  readonly ca: string;
  /**
   * The servers of a cluster that issues its own certificates. If it is given, its voters may sign
   * instead of `authors`.
   */
  readonly roster?: Roster | undefined;
}

/**
 * Returns a function that checks a signed message, and returns why it is invalid; "" if it is
 * valid.
 */
export function createVerifier(
  { authors, ca, roster }: VerifierOptions,
  purpose: Purpose = "message",
): (signed: Signed) => string {
  const trusted = createCachedParser([ca], ([text = ""]) => parseCertificates(text));
  return ({ author, certificates, signature, payload }) => {
    if (!roster && !authors.includes(author)) return `${author} is not in node.cluster.follow`;

    try {
      const chain = certificates.slice(0, CHAIN_MAX).map((der) => new X509Certificate(der));
      const [leaf] = chain;
      if (leaf === undefined || !isCertificateFor(leaf, author)) {
        return `its certificate is not for ${author}`;
      }
      // `true` requires a voter. Without a roster the result is undefined, and the check is
      // skipped.
      if (roster?.accepts(author, readCertificateKey(leaf), true) === false)
        return `${author}: ${NOT_LISTED}`;
      if (!isValidNow(leaf)) return `the certificate of ${author} is not valid at this time`;
      if (!isTrusted(chain, trusted())) {
        return `the file ca does not accept the certificate of ${author}`;
      }

      const { publicKey } = leaf;
      const octets = prefixPayload(purpose, payload);
      const isSigned = verify(chooseHashAlgorithm(publicKey), octets, publicKey, signature);
      return isSigned ? "" : `the signature of ${author} is wrong`;
    } catch (error) {
      return `a message of ${author} is damaged: ${(error as Error).message}`;
    }
  };
}

/** Returns what is wrong with the certificate that this server connects with; "" if nothing is. */
export function diagnoseOwnCertificate(
  name: string,
  { certificate, ca }: { readonly certificate: string; readonly ca: string },
): string {
  try {
    const [chain, trusted] = [certificate, ca].map((file) => {
      const content = readRegular(file, PEM_SIZE_MAX);
      return typeof content === "string" ? [] : parseCertificates(content);
    }) as [readonly X509Certificate[], readonly X509Certificate[]];

    const [leaf] = chain;
    if (leaf === undefined) return "";
    if (!isValidNow(leaf))
      return `${certificate} is valid from ${leaf.validFrom} to ${leaf.validTo}`;
    if (!isCertificateFor(leaf, name)) return `${certificate} is not for ${name}`;
    return isTrusted(chain, trusted) ? "" : `${ca} does not accept ${certificate}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/**
 * Whether the first certificate of the chain is trusted, or leads through the others to a trusted
 * one.
 */
function isTrusted(
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): boolean {
  const fingerprints = new Set(trusted.map((certificate) => certificate.fingerprint256));
  for (const [i, current] of chain.entries()) {
    if (fingerprints.has(current.fingerprint256)) return true;
    if (trusted.some((issuer) => isIssuedBy(current, issuer))) return true;
    const next = chain[i + 1];
    if (next === undefined || !isIssuedBy(current, next)) return false;
  }
  return false;
}

/** A certificate with host names never counts as an issuer (Y2). */
function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  const mayIssue = issuer.ca && issuer.subjectAltName === undefined && isValidNow(issuer);
  return mayIssue && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** EdDSA keys take no separate hash algorithm. */
function chooseHashAlgorithm({ asymmetricKeyType: type }: KeyObject): string | null {
  return type === "ed25519" || type === "ed448" ? null : "sha256";
}

function prefixPayload(purpose: Purpose, payload: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(CONTEXTS[purpose]), payload]);
}

/**
 * Returns a function that reads the files and parses them with `make`, again only when they have
 * changed. If that fails, it returns the last good result.
 */
function createCachedParser<T>(files: readonly string[], make: (texts: string[]) => T): () => T {
  let last: { readonly texts: readonly string[]; readonly value: T } | null = null;
  return () => {
    const contents = files.map((file) => readRegular(file, PEM_SIZE_MAX));
    // A string is the reason why a file cannot be read. That file counts as empty.
    const texts = contents.map((content) =>
      typeof content === "string" ? "" : new TextDecoder().decode(content),
    );
    if (last !== null && texts.every((text, i) => text === last!.texts[i])) return last.value;

    try {
      last = { texts, value: make(texts) };
    } catch (error) {
      if (last === null) throw error;
    }
    return last.value;
  };
}
