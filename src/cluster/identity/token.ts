// SPDX-License-Identifier: Apache-2.0
/** A join token: `voter.CLUSTER.SECRET`. The new server checks the second part, and the cluster the third. */
import { createHmac, hash, randomBytes, sign, verify, X509Certificate } from "node:crypto";
import type { Role } from "../../state/store/member-rows.ts";

export interface JoinToken {
  /** Only a hint: the cluster has its own record of it. */
  readonly role: Role;
  readonly cluster: string;
  readonly secret: string;
}

/** It has to be a host name in a certificate, and an id in the configuration. */
export const SERVER_NAME = /^[a-z\d][a-z\d_.-]{0,62}$/i;

const TOKEN = /^(voter|follower)\.([\da-f]{32})\.([\da-f]{32})$/;

/** `ca`: PEM. Throws if it is no certificate. */
export const clusterIdOf = (ca: string): string =>
  hash("sha256", new X509Certificate(ca).raw).slice(0, 32);

export const makeToken = (role: Role, ca: string): JoinToken => {
  return { role, cluster: clusterIdOf(ca), secret: randomBytes(16).toString("hex") };
};

export const tokenText = ({ role, cluster, secret }: JoinToken): string =>
  `${role}.${cluster}.${secret}`;

export function parseToken(text: string): JoinToken | null {
  const [, role, cluster, secret] = TOKEN.exec(text.replace(/\s/g, "").toLowerCase()) ?? [];
  return cluster && secret ? { role: role as Role, cluster, secret } : null;
}

export const secretHash = (secret: string): string => hash("sha256", secret);

/** Names a row of invitations to a server that may not have it, and does not give its key away. */
export const invitationId = (rowKey: string): string => hash("sha256", `id ${rowKey}`);

/** Names a token to people, in lists and in the audit log. */
export const shortInvitationId = (rowKey: string): string => invitationId(rowKey).slice(0, 8);

/**
 * Shows that the voter with this public key has the row. A removed voter can still issue certificates, but gets no
 * rows, and the proof that it could fetch from a real voter is for another key.
 */
export const proofOf = (rowKey: string, voterKey: string): string =>
  createHmac("sha256", rowKey).update(voterKey).digest("hex");

const encodeJoin = (secret: string): Buffer => Buffer.from(`azimuth join ${secret}`);

/** Shows that a server has the private key. Its public key alone shows nothing: that is in its certificate. */
export const signJoin = (secret: string, privateKey: string): string =>
  sign("sha256", encodeJoin(secret), privateKey).toString("base64");

/** `publicKey`: as in a `Member`. */
export function isJoinSigned(secret: string, publicKey: string, signature: string): boolean {
  const key = { key: Buffer.from(publicKey, "base64"), type: "spki", format: "der" } as const;
  return verify("sha256", encodeJoin(secret), key, Buffer.from(signature, "base64"));
}
