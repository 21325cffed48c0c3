// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread's part in passing signed zones between servers. It relays requests and replies
 * between the network and the control thread, and signs or verifies the offers, whose digests vouch
 * for the pieces. The control thread does everything else.
 */

import { decode } from "@msgpack/msgpack";
import type { RaftData } from "../../runtime/threads/cluster-messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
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
  /** Answers followers, and servers of the cluster that have no private keys. */
  readonly answer: AskZones;
  close(): void;
}

export interface Signers {
  /** The status of each reachable server, by name. */
  statuses(): ReadonlyMap<string, Pick<ServerStatus, "report" | "subscribers">>;
  ask(server: string, question: BulkQuestion): Promise<unknown>;
}

const NO_SIGNER = "no server with node.signing.secretFile can be reached";

/**
 * For a server of the cluster: it offers the zones in its table. If it has no private keys, it
 * fetches them from one signer at a time.
 */
export function openMemberPost(
  { name, stateFolder, cluster }: Pick<RaftData, "name" | "stateFolder" | "cluster">,
  others: Signers,
): ZonesPost {
  // Without a certificate, no other server can connect to this one.
  const files = "etcd" in cluster ? cluster.publish?.files : cluster.files;

  let currentSigner = "";
  const listSigners = (): string[] =>
    [...others.statuses()].flatMap(([id, { report }]) => (report?.signing === "signer" ? id : []));
  const switchSigner = (): void => {
    const names = listSigners().sort();
    currentSigner = names.find((signer) => signer > currentSigner) ?? names[0] ?? "";
  };

  const line = openLine<ZonesQuestion, OwnQuestion>(stateFolder, async (question) => {
    if (question.kind === "turn") return switchSigner();
    if (!listSigners().includes(currentSigner)) switchSigner();
    if (currentSigner === "") throw new Error(NO_SIGNER);

    const answer = await others.ask(currentSigner, question);
    return question.kind === "zone-offers" ? decode((answer as Signed).payload) : answer;
  });

  const sign = files && createSigner(name, files, "offer");
  const answer = shareAnswers(async (question: ZonesQuestion) => {
    const value = await line.ask(question);
    return question.kind === "zone-offers" ? sign!(value as OfferPage) : value;
  });
  return { answer, close: line.close };
}

/**
 * For a follower: it fetches offers from the server that it follows, and verifies them. A relay
 * cannot sign offers, so it forwards the signed ones to its followers.
 */
export function openFollowerPost(
  {
    stateFolder,
    cluster,
  }: { readonly stateFolder: string; readonly cluster: WithRoster<FollowCluster> },
  link: () => Pick<FollowLink, "server" | "ask" | "close"> | null,
): ZonesPost {
  const authors = cluster.follow.map((server) => server.name);
  const verify = createVerifier({ authors, ca: cluster.files.ca, roster: cluster.roster }, "offer");

  // Forwards a request upstream, for this server and for its followers. Offers stay signed.
  const answer = shareAnswers(async (question: ZonesQuestion) => {
    const server = link();
    if (server === null) throw new Error("the cluster cannot be reached");
    return server.ask(question);
  });

  // Requests of the own control thread. On "turn" the connection is closed, so that the follower
  // moves to another server.
  const line = openLine<never, OwnQuestion>(stateFolder, async (question) => {
    if (question.kind === "turn") return link()?.close();
    if (question.kind !== "zone-offers") return answer(question);

    const signed = { ...((await answer(question)) as Signed) };
    const signatureFault = verify(signed);
    if (signatureFault !== "") throw new Error(signatureFault);
    return decode(signed.payload);
  });
  return { answer, close: line.close };
}
