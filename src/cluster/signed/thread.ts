// SPDX-License-Identifier: Apache-2.0
/**
 * The part of the cluster thread that passes signed zones on. It carries questions and answers, and signs or
 * verifies the offers; their digests vouch for the pieces. All else is done in the control thread.
 */

import { decode } from "@msgpack/msgpack";
import type { RaftData } from "../../runtime/threads/messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import { isUnknownQuestion } from "../fixed-texts.ts";
import type { Signed } from "../follow/frames.ts";
import type { FollowLink } from "../follow/link.ts";
import type { WithRoster } from "../identity/roster.ts";
import { createSigner, createVerifier } from "../publish/signatures.ts";
import type { BulkQuestion } from "../thread/bulk.ts";
import type { ServerStatus } from "../thread/status.ts";
import { openLine } from "./line.ts";
import type { AskZones, OfferPage, OwnQuestion, ZonesQuestion } from "./messages.ts";
import { shareAnswers } from "./shared-answers.ts";

export interface ZonesPost {
  /** For followers, and for servers of the cluster without keys. */
  readonly answer: AskZones;
  close(): void;
}

/** The way to the other servers of the cluster. */
export interface Signers {
  /** Of those that can be reached. */
  statuses(): ReadonlyMap<string, Pick<ServerStatus, "report" | "subscribers">>;
  ask(server: string, question: BulkQuestion): Promise<unknown>;
}

const NO_SIGNER = "no server with node.signing.secretFile can be reached";

/** A server of the cluster offers what its table has. If it has no keys, it asks one signer at a time. */
export function openMemberPost(
  { name, stateFolder, cluster }: Pick<RaftData, "name" | "stateFolder" | "cluster">,
  others: Signers,
): ZonesPost {
  // Without a certificate nobody can ask it.
  const files = "etcd" in cluster ? cluster.publish?.files : cluster.files;
  let current = "";
  const signers = (): string[] =>
    [...others.statuses()].flatMap(([id, { report }]) => (report?.signing === "signer" ? id : []));
  const turn = (): void => {
    const all = signers().sort();
    current = all.find((one) => one > current) ?? all[0] ?? "";
  };
  const line = openLine<ZonesQuestion, OwnQuestion>(stateFolder, async (question) => {
    if (question.kind === "turn") return turn();
    if (!signers().includes(current)) turn();
    if (current === "") throw new Error(NO_SIGNER);
    const answer = await others.ask(current, question);
    return question.kind === "zone-offers" ? decode((answer as Signed).payload) : answer;
  });
  const sign = files && createSigner(name, files, "offer");
  const answer = shareAnswers(async (question: ZonesQuestion) => {
    const value = await line.ask(question);
    return question.kind === "zone-offers" ? sign!(value as OfferPage) : value;
  });
  return { answer, close: line.close };
}

/** A relay cannot sign offers. It fetches them for its followers, which verify them. */
export function openFollowerPost(
  {
    stateFolder,
    cluster,
  }: { readonly stateFolder: string; readonly cluster: WithRoster<FollowCluster> },
  link: () => Pick<FollowLink, "server" | "ask" | "close"> | null,
): ZonesPost {
  const authors = cluster.follow.map((one) => one.name);
  const verify = createVerifier({ authors, ca: cluster.files.ca, roster: cluster.roster }, "offer");
  const answer = shareAnswers(async (question: ZonesQuestion) => {
    const server = link();
    if (server === null) throw new Error("the cluster cannot be reached");
    return server.ask(question).catch((error: Error) => {
      const isEarlier = isUnknownQuestion(error);
      throw isEarlier ? new Error(`${server.server} runs a version without signed zones`) : error;
    });
  });
  const line = openLine<never, OwnQuestion>(stateFolder, async (question) => {
    if (question.kind === "turn") return link()?.close();
    if (question.kind !== "zone-offers") return answer(question);
    const signed = { ...((await answer(question)) as Signed) };
    const wrong = verify(signed);
    if (wrong !== "") throw new Error(wrong);
    return decode(signed.payload);
  });
  return { answer, close: line.close };
}
