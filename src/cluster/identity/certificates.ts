// SPDX-License-Identifier: Apache-2.0
/**
 * Creates the certificate authority of a cluster, and issues the certificates of its servers. The
 * X.509 library is large, so import this module only when it is needed.
 */
import "reflect-metadata";
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes } from "node:crypto";
import * as x509 from "@peculiar/x509";
import type { Member } from "../../state/store/member-rows.ts";

const DAY_MS = 86_400_000;
const SERVER_LIFETIME_MS = 365 * DAY_MS;
const AUTHORITY_LIFETIME_MS = 50 * 365 * DAY_MS;
/** Certificates are valid from a day earlier, because the clocks of other servers may be behind. */
const BACKDATED_MS = DAY_MS;
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/** The certificate and the private key of the authority, both as PEM. */
export interface Authority {
  readonly ca: string;
  readonly caKey: string;
}

/** Generates a private key, as PEM. */
export function makeKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: ALGORITHM.namedCurve });
  return String(privateKey.export({ type: "pkcs8", format: "pem" }));
}

/** Returns the public key of a private PEM key as `Member` has it: SPKI in base64. */
export const derivePublicKey = (key: string): string =>
  createPublicKey(key).export({ type: "spki", format: "der" }).toString("base64");

function importSigningKey(key: string) {
  const der = createPrivateKey(key).export({ type: "pkcs8", format: "der" });
  return crypto.subtle.importKey("pkcs8", der, ALGORITHM, false, ["sign"]);
}

export async function makeAuthority(): Promise<Authority> {
  const caKey = makeKey();
  const name = [{ CN: [`azimuth cluster ${randomBytes(4).toString("hex")}`] }];
  const certificate = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: name,
    notBefore: new Date(Date.now() - BACKDATED_MS),
    notAfter: new Date(Date.now() + AUTHORITY_LIFETIME_MS),
    publicKey: new x509.PublicKey(Buffer.from(derivePublicKey(caKey), "base64")),
    signingKey: await importSigningKey(caKey),
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
    ],
  });
  return { ca: `${certificate.toString("pem")}\n`, caKey };
}

/**
 * Issues a server's certificate, as PEM. The role becomes its organizational unit. `nowMs` is UNIX
 * time.
 */
export async function issueServerCertificate(
  { ca, caKey }: Authority,
  { name, role, key }: Pick<Member, "name" | "role" | "key">,
  nowMs = Date.now(),
): Promise<string> {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ OU: [role] }, { CN: [name] }],
    issuer: new x509.X509Certificate(ca).subjectName,
    notBefore: new Date(nowMs - BACKDATED_MS),
    notAfter: new Date(nowMs + SERVER_LIFETIME_MS),
    publicKey: new x509.PublicKey(Buffer.from(key, "base64")),
    signingKey: await importSigningKey(caKey),
    signingAlgorithm: ALGORITHM,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension([{ type: "dns", value: name }]),
    ],
  });
  return `${certificate.toString("pem")}\n`;
}
