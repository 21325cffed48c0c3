// SPDX-License-Identifier: Apache-2.0
/** Asks a voter a question of messages.ts. */
import { connect, type PeerCertificate } from "node:tls";
import { receiveFrames, sendFrame } from "../../../net/frames.ts";
import type { EnrolAnswers, EnrolQuestion } from "./messages.ts";

/** The voter may have to wait for a leader. Milliseconds. */
const WAIT_MS = 30_000;
const CONNECT_MS = 5000;
const ANSWER_SIZE_MAX = 1024 * 1024;

export interface Voter {
  readonly host: string;
  readonly port: number;
  /** PEM. Not given: anybody may answer, so nothing secret must be sent. */
  readonly ca?: string;
}

/** The voter has answered, with this reason. */
export class Refused extends Error {}

/** A follower has a certificate of the same authority, and must not collect tokens. */
const requireVoter = (_: string, { subject }: PeerCertificate): Error | undefined =>
  subject.OU === "voter" ? undefined : new Refused("that server is not a voter");

/** `ownHost`: the address of this end. Rejects with `Refused`, or with an error of the connection. */
export function askVoter<Kind extends EnrolQuestion["kind"]>(
  { host, port, ca }: Voter,
  question: EnrolQuestion & { readonly kind: Kind },
): Promise<{ readonly value: EnrolAnswers[Kind]; readonly ownHost: string }> {
  const trust = ca ? { ca, checkServerIdentity: requireVoter } : { rejectUnauthorized: false };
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
      if (error === "") resolve({ value, ownHost: socket.localAddress ?? "" });
      else reject(new Refused(String(error)));
      socket.destroy();
    });
  });
}
