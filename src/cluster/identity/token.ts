// SPDX-License-Identifier: Apache-2.0
/**
 * The format and the cryptography of join tokens. A token reads `ROLE.CLUSTER.SECRET`. The new
 * server checks CLUSTER, a hash of the cluster's CA certificate, and the cluster checks SECRET. The
 * store keeps only the hash of the secret, as the key of the token's row (`rowKey`).
 */
import { createHmac, hash, randomBytes, sign, verify, X509Certificate } from "node:crypto";
import type { Role } from "../../state/store/member-rows.ts";

export interface JoinToken {
  /** Only a hint: the cluster has its own record of it. */
  readonly role: Role;
  readonly cluster: string;
  readonly secret: string;
}

/**
 * The name of a server must be valid as a host name in a certificate, and as an id in the
 * configuration.
 */
export const SERVER_NAME = /^[a-z\d][a-z\d_.-]{0,62}$/i;

const TOKEN = /^(voter|follower)\.([\da-f]{32})\.([\da-f]{32})$/;

/** Derives the id of a cluster from its CA certificate (PEM). Throws if that is malformed. */
export const deriveClusterId = (ca: string): string =>
  hash("sha256", new X509Certificate(ca).raw).slice(0, 32);

export const makeToken = (role: Role, ca: string): JoinToken => {
  return { role, cluster: deriveClusterId(ca), secret: randomBytes(16).toString("hex") };
};

export const tokenText = ({ role, cluster, secret }: JoinToken): string =>
  `${role}.${cluster}.${secret}`;

export function parseToken(text: string): JoinToken | null {
  const [, role, cluster, secret] = TOKEN.exec(text.replace(/\s/g, "").toLowerCase()) ?? [];
  return cluster && secret ? { role: role as Role, cluster, secret } : null;
}

export const secretHash = (secret: string): string => hash("sha256", secret);

/**
 * Identifies an invitation to a voter that is not trusted yet, without revealing the key of its
 * row.
 */
export const invitationId = (rowKey: string): string => hash("sha256", `id ${rowKey}`);

/** Identifies a token in lists and in the audit log. */
export const shortInvitationId = (rowKey: string): string => invitationId(rowKey).slice(0, 8);

/**
 * Proves that the voter with this public key has the token's row. A removed voter can still issue
 * certificates, but receives no rows. It cannot reuse the proof of a real voter either, because
 * that is bound to another key.
 */
export const computeVoterProof = (rowKey: string, voterKey: string): string =>
  createHmac("sha256", rowKey).update(voterKey).digest("hex");

const encodeJoin = (secret: string): Buffer => Buffer.from(`azimuth join ${secret}`);

/**
 * Proves that a server has its private key. The public key alone proves nothing, because it is in
 * the certificate.
 */
export const signJoin = (secret: string, privateKey: string): string =>
  sign("sha256", encodeJoin(secret), privateKey).toString("base64");

/** `publicKey` is SPKI in base64, as in a `Member`. */
export function isJoinSigned(secret: string, publicKey: string, signature: string): boolean {
  const key = { key: Buffer.from(publicKey, "base64"), type: "spki", format: "der" } as const;
  return verify("sha256", encodeJoin(secret), key, Buffer.from(signature, "base64"));
}
