// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the parts of the Raft backend to its callers: the other servers, followers, and servers
 * that join.
 */

import type { TLSSocket } from "node:tls";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftData } from "../../runtime/threads/cluster-messages.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";
import type { Message } from "../../state/raft/types.ts";
import { type Admission, createAdmission, MEMBERS_QUESTION } from "../identity/admission.ts";
import { type EnrolmentContext, receiveEnrolment } from "../identity/enrolment.ts";
import type { WithRoster } from "../identity/roster.ts";
import type { Publishing } from "../publish/publishing.ts";
import type { RaftReplica } from "../store/raft-replica.ts";
import type { ThreadContext } from "../thread/backend.ts";
import { type CatchUp, isBehind } from "../thread/catch-up.ts";
import type { ChangeService } from "../thread/changes.ts";
import type { Disk } from "../thread/disk.ts";
import { createKnowledge } from "../thread/knowledge.ts";
import type { Notifier } from "../thread/notifier.ts";
import type { ClusterView } from "../thread/status.ts";
import { changeServer } from "./membership.ts";
import { type Answering, answerPeer, type PeerQuestion } from "./peer-questions.ts";
import { openPeers, type Peers } from "./peers.ts";

export type RaftThreadData = RaftData & { readonly cluster: WithRoster<RaftCluster> };

/** Admits servers that join with a token. Empty if the operator provides the certificates. */
export function openJoins(
  { name, stateFolder, signingSecretFile = "", cluster: { roster } }: RaftThreadData,
  { storeFile, log, post }: ThreadContext,
  parts: { readonly replica: RaftReplica; readonly view: () => ClusterView },
  changes: ChangeService,
): Joins {
  if (roster === undefined) return {};

  const reader = () => storeFile.reader;
  const enrolling: EnrolmentContext = {
    ...parts,
    name,
    stateFolder,
    signingSecretFile,
    roster,
    reader,
    log,
    audit: (entry) => post({ kind: "cluster-audited", entry }),
    refusedAtMs: new Map(),
  };
  roster.read(reader());
  return {
    admission: createAdmission(enrolling, (change) => changeServer(change, changes, parts.view())),
    onEnrol: (socket) => void receiveEnrolment(enrolling, socket),
  };
}

interface Joins {
  readonly admission?: Admission;
  readonly onEnrol?: (socket: TLSSocket) => void;
}

interface Connecting extends Joins {
  readonly knowledge: ReturnType<typeof createKnowledge>;
  readonly publishing: Publishing;
  /** Fetches and installs the state of the server that has sent this snapshot. */
  readonly install: (message: Message) => Promise<void>;
  readonly log: Log;
  readonly catchUp: CatchUp;
  readonly disk: Disk;
  readonly notifier: Notifier;
}

export async function connect(
  { name, cluster }: RaftThreadData,
  answering: Answering,
  { knowledge, publishing, install, log, catchUp, disk, notifier, admission, onEnrol }: Connecting,
): Promise<Peers> {
  const { driver } = answering;
  const peers: Peers = await openPeers({
    name,
    cluster,
    onEnrol,
    otherVersions: knowledge.otherVersions,
    onNewVoter: (voter) => admission?.called(voter),
    onRefusedCaller(caller) {
      // Each such caller is reported once.
      if (!knowledge.shutOut.add(caller)) return;
      log.warn(
        { server: caller.name },
        "a server that the recovery left out was refused; it has to join again",
      );
      if (!caller.isVoter) publishing.miss(caller.name);
    },
    movedTo: () => knowledge.moves.ownAddress(),
    onMoved(voter, address) {
      knowledge.moves.add(voter, address);
      // Switch at once. Over the old connection, the cluster could agree on a new address that no
      // server can reach.
      peers.follow(knowledge.connected());
    },
    onPortTrouble: (text) =>
      text === "" ? log.info("the port of the cluster is open") : log.error(text),
    onCall: driver.called,
    onLeft: driver.left,
    recoveredTerm: () => answering.store.state.recoveredTerm ?? 0,
    onRecovered: knowledge.succession.take,
    statusQuestion: { kind: "status" } satisfies PeerQuestion,
    onMessage: (message) => {
      // A message for another id was meant for this server when it had an earlier log.
      if (message.to !== driver.raft.id || !knowledge.passes(message)) return;

      catchUp.observe(message);
      if (message.kind !== "snapshot") driver.step(message);
      else if (disk.trouble() === "")
        install(message).catch((error) =>
          log.warn(`the snapshot from ${message.from} could not be installed: ${error}`),
        );
    },
    onQuestion: async (from, question) =>
      (question as typeof MEMBERS_QUESTION).kind === MEMBERS_QUESTION.kind
        ? [...(cluster.roster?.members.values() ?? [])]
        : answerPeer(from, question as PeerQuestion, answering),
    onFollower: (socket, hello) => {
      // A follower is refused while this server is not in the cluster, has not announced its state,
      // or is behind. It then tries another.
      const isCurrent = knowledge.belongs() && !notifier.isHeld() && !isBehind(knowledge.view());
      return isCurrent ? publishing.add(socket, hello) : null;
    },
    onTrouble: (to, text) => log.error(`no connection to ${to}: ${text}`),
  });
  return peers;
}
