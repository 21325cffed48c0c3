// SPDX-License-Identifier: Apache-2.0
/**
 * Carries copies of secondary zones from a voter to a server that cannot reach their primaries.
 * This file only routes, signs and verifies the pieces; the transfer threads at both ends read and
 * write them (src/features/transfers/cluster-copies.ts).
 *
 * Invariants
 *   voters-only  Only voters provide copies. A relay forwards requests and replies.
 *   signed  A follower accepts a piece only with the signature of a voter, so a relay cannot forge a zone.
 */
import { decode } from "@msgpack/msgpack";
import { COPY_LINE, type CopyQuestion } from "../../runtime/dataplane/transfer-link.ts";
import type { RaftData } from "../../runtime/threads/cluster-messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import type { Signed } from "../follow/frames.ts";
import type { WithRoster } from "../identity/roster.ts";
import { createSigner, createVerifier } from "../publish/signatures.ts";
import { openLine } from "../signed/line.ts";

type AskCopy = (question: CopyQuestion) => Promise<unknown>;

interface CopyPost {
  /** Answers followers and other servers. */
  readonly answer: AskCopy;
  close(): void;
}

export function openMemberCopies(
  { name, stateFolder, cluster }: Pick<RaftData, "name" | "stateFolder" | "cluster">,
  askOthers: AskCopy,
  isCutOff: () => boolean,
): CopyPost {
  // Without a certificate, no other server can connect to this one.
  const files = "etcd" in cluster ? cluster.publish?.files : cluster.files;
  const sign = files && createSigner(name, files, "copy");

  const fetchPiece: AskCopy = async (question) => {
    // An empty answer would mean that no voter has the zone, and the asker would give up.
    if (isCutOff()) throw new Error("no other voter can be reached");
    return askOthers(question);
  };
  const line = openLine<CopyQuestion, CopyQuestion>(stateFolder, fetchPiece, COPY_LINE);

  return {
    async answer(question) {
      const localPiece = await line.ask(question);
      // `isLast` marks the request of another voter, which is neither forwarded nor signed.
      if (question.isLast) return localPiece;

      const piece = localPiece ?? (await askOthers(question));
      return piece instanceof Uint8Array ? sign!(piece) : null;
    },
    close: line.close,
  };
}

export function openFollowerCopies(
  stateFolder: string,
  { follow, files, roster }: WithRoster<FollowCluster>,
  askUpward: AskCopy,
): CopyPost {
  const authors = follow.map((server) => server.name);
  const verify = createVerifier({ authors, ca: files.ca, roster }, "copy");

  const fetchPiece: AskCopy = async (question) => {
    const signed = (await askUpward(question)) as Signed | null;
    if (signed === null) return null;

    const signatureFault = verify(signed);
    if (signatureFault !== "") throw new Error(signatureFault);
    return decode(signed.payload);
  };

  const line = openLine<never, CopyQuestion>(stateFolder, fetchPiece, COPY_LINE);
  return { answer: askUpward, close: line.close };
}
