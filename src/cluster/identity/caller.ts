// SPDX-License-Identifier: Apache-2.0
/**
 * The client side of enrolment: sends one request (messages.ts) to a voter of the cluster, over TLS
 * without a client certificate. A server uses it to join a cluster or to get a new certificate.
 */
import { X509Certificate } from "node:crypto";
import { connect, type PeerCertificate } from "node:tls";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import type { EnrolAnswers, EnrolQuestion } from "./messages.ts";
import { readCertificateKey } from "./roster.ts";

/** Timeout of the reply. It is long because the voter may have to wait for a leader. */
const WAIT_MS = 30_000;
const CONNECT_MS = 5000;
const ANSWER_SIZE_MAX = 1024 * 1024;

export interface Voter {
  readonly host: string;
  readonly port: number;
  /**
   * The certificate of the cluster's authority, as PEM. Without it the peer is not verified, so the
   * request must contain no secret.
   */
  readonly ca?: string;
  /**
   * The expected public key of the voter. Without it a removed voter may answer, since it still has
   * the key of the authority.
   */
  readonly key?: string;
}

/** The voter has refused the request, or the peer is not a voter. */
export class Refused extends Error {}

export const NO_VOTER = "that server is not a voter of the cluster";

export interface Answered<Value> {
  readonly value: Value;
  /** The address of this end. */
  readonly ownHost: string;
  /** The public key of the other end. */
  readonly key: string;
}

/** Rejects with `Refused`, or with an error of the connection. */
export function askVoter<Kind extends EnrolQuestion["kind"]>(
  { host, port, ca, key }: Voter,
  question: EnrolQuestion & { readonly kind: Kind },
): Promise<Answered<EnrolAnswers[Kind]>> {
  let peerKey = "";
  // A follower has a certificate of the same authority, and must not collect tokens.
  const checkServerIdentity = (_: string, { subject, raw }: PeerCertificate) => {
    peerKey = readCertificateKey(new X509Certificate(raw));
    return subject.OU === "voter" && peerKey === (key ?? peerKey)
      ? undefined
      : new Refused(NO_VOTER);
  };
  const trust = ca ? { ca, checkServerIdentity } : { rejectUnauthorized: false };

  return new Promise((resolve, reject) => {
    // The listener gives no certificate to a client that names no server.
    const socket = connect({ host, port, servername: "voter", minVersion: "TLSv1.3", ...trust });
    socket.setTimeout(CONNECT_MS, () => socket.destroy(new Error("it does not answer")));
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("it has closed the connection")));
    socket.on("secureConnect", () => {
      socket.setTimeout(WAIT_MS);
      sendFrame(socket, question);
    });

    receiveFrames(socket, ANSWER_SIZE_MAX, (reply) => {
      const { value, error } = (reply ?? {}) as { value: EnrolAnswers[Kind]; error?: string };
      if (error === "") resolve({ value, ownHost: socket.localAddress ?? "", key: peerKey });
      else reject(new Refused(String(error)));
      socket.destroy();
    });
  });
}
