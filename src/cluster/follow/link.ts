// SPDX-License-Identifier: Apache-2.0
/**
 * One TLS connection from a follower to a server or relay that it follows. It passes received
 * frames to a callback, and matches replies to requests. It never reconnects: sources.ts opens a
 * new link.
 */
import { connect, type SecureContext } from "node:tls";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import { createPending } from "../../runtime/net/pending.ts";
import { expectMember } from "../../runtime/net/tls-files.ts";
import type { NamedAddress } from "../../state/config/listen.ts";
import type { FollowerStatus } from "../../state/revision/followers.ts";
import { NOT_LISTED, type Roster, readCertificateKey } from "../identity/roster.ts";
import type { LoadNote } from "../load/notes.ts";
import { PROTOCOL } from "../protocol.ts";
import { describeCertificateError, FRAME_MAX, GREETING_ID, SILENCE_MS } from "../raft/link.ts";
import type { FollowerFrame, FollowerQuestion, ProgressReport, PublisherFrame } from "./frames.ts";

export interface FollowLink {
  readonly server: string;
  isOpen(): boolean;
  ask(question: FollowerQuestion): Promise<unknown>;
  report(statuses: readonly FollowerStatus[]): void;
  progress(report: ProgressReport): void;
  load(note: LoadNote): void;
  close(): void;
}

export interface FollowLinkOptions {
  /** The name of this server. */
  readonly name: string;
  /** The index of the cluster state that this server has. */
  readonly index: number;
  readonly context: SecureContext;
  readonly roster?: Roster | undefined;
  readonly onFrame: (frame: Exclude<PublisherFrame, { kind: "answer" }>) => void;
  /** Returns what is wrong with the certificate of this server; "" if nothing is. */
  readonly ownTrouble: () => string;
  /** Called when the connection has ended, with the reason or "". */
  readonly onEnd: (reason: string) => void;
}

const UNANSWERED =
  "it has ended the connection without an answer: it may run an older version, its file `ca` may lack the authority of this server, or it has not yet reached its cluster";

const NOT_ACCEPTED =
  "it has ended the connection without an answer: it may run an older version, or has not yet reached its cluster, or this server was removed, and needs `azimuth join` again";

export function openFollowLink(
  { name: server, address }: NamedAddress,
  { name, index, context, onFrame, ownTrouble, onEnd, roster }: FollowLinkOptions,
): FollowLink {
  const pending = createPending();
  const unreachable = `${server} cannot be reached`;
  let isOpen = false;
  let reason = "";
  let hasAnswered = false;

  const socket = connect({
    host: address.address,
    port: address.port,
    ...expectMember(server),
    secureContext: context,
    minVersion: "TLSv1.3",
  });

  const send = (frame: FollowerFrame): void => {
    // A frame written before the handshake ends would arrive ahead of the `follow` frame.
    if (isOpen && socket.writable) sendFrame(socket, frame);
  };

  socket.setNoDelay(true);
  socket.setTimeout(SILENCE_MS, () => socket.destroy());
  socket.on("secureConnect", () => {
    // Only listed servers are checked, because a new follower knows only the voters. An unchecked
    // relay cannot forge signed messages.
    const key = readCertificateKey(socket.getPeerX509Certificate());
    if (roster?.members.has(server) && !roster.accepts(server, key, false))
      return void socket.destroy(new Error(NOT_LISTED));

    // From here on, sources.ts detects a dead server by the absence of health tables.
    socket.setTimeout(0);
    isOpen = true;
    send({ kind: "follow", protocol: PROTOCOL, name, index });
  });
  socket.on("error", (error) => {
    reason = describeCertificateError(error) || error.message;
  });

  socket.on("close", () => {
    // With TLS 1.3 a server refuses a certificate after the handshake, and gives no reason.
    if (isOpen && !hasAnswered) reason = ownTrouble() || (roster ? NOT_ACCEPTED : UNANSWERED);
    isOpen = false;
    pending.settleAll({ value: null, error: unreachable });
    onEnd(reason);
  });

  receiveFrames(socket, FRAME_MAX, (value) => {
    hasAnswered = true;
    if (typeof value !== "object" || value === null) {
      socket.destroy(new Error("it sent a malformed message"));
      return;
    }

    const frame = value as PublisherFrame;
    if (frame.kind !== "answer") onFrame(frame);
    else if (frame.id === GREETING_ID) reason = frame.error;
    else pending.settle(frame);
  });

  return {
    server,
    isOpen: () => isOpen,
    ask: (question) =>
      isOpen
        ? pending.request((id) => send({ kind: "ask", id, question }))
        : Promise.reject(new Error(unreachable)),
    report: (statuses) => send({ kind: "report", statuses }),
    progress: (report) => send({ kind: "progress", ...report }),
    load(note) {
      if (!socket.writableNeedDrain) send({ kind: "load", note });
    },
    close: () => void socket.destroy(),
  };
}
