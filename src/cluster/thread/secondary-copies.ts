// SPDX-License-Identifier: Apache-2.0
/**
 * Carries copies of secondary zones from a voter to a server that cannot reach their primaries. The
 * transfer threads of both read and write the pieces (src/features/transfers/cluster-copies.ts).
 *
 * Invariants
 *   voters-only  Only voters give copies. A relay passes questions up and answers down.
 *   signed  A follower takes a piece only with the signature of a voter, so a relay cannot forge a zone.
 */
import { decode } from "@msgpack/msgpack";
import { COPY_LINE, type CopyQuestion } from "../../runtime/dataplane/transfer-link.ts";
import type { RaftData } from "../../runtime/threads/messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import { isUnknownQuestion } from "../fixed-texts.ts";
import type { Signed } from "../follow/frames.ts";
import type { WithRoster } from "../identity/roster.ts";
import { createSigner, createVerifier } from "../publish/signatures.ts";
import { openLine } from "../signed/line.ts";

type AskCopy = (question: CopyQuestion) => Promise<unknown>;

interface CopyPost {
  /** For followers and other servers. */
  readonly answer: AskCopy;
  close(): void;
}

export function openMemberCopies(
  { name, stateFolder, cluster }: Pick<RaftData, "name" | "stateFolder" | "cluster">,
  askOthers: AskCopy,
  isCutOff: () => boolean,
): CopyPost {
  // Without a certificate nobody can ask it.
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
      const own = await line.ask(question);
      if (question.isLast) return own;

      const piece = own ?? (await askOthers(question));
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
    const signed = (await askUpward(question).catch((error: Error) => {
      if (isUnknownQuestion(error)) return null;
      throw error;
    })) as Signed | null;
    if (signed === null) return null;

    const wrong = verify(signed);
    if (wrong !== "") throw new Error(wrong);
    return decode(signed.payload);
  };

  const line = openLine<never, CopyQuestion>(stateFolder, fetchPiece, COPY_LINE);
  return { answer: askUpward, close: line.close };
}
