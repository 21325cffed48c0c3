// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the roster (the list of servers with their public keys, in the store) in step with the
 * members of Raft. A listed voter is added to Raft only when it first connects, so an interrupted
 * join does not change the quorum. A voter that Raft has removed is marked as removed in the
 * roster.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { listenText } from "../../state/config/listen.ts";
import { currentMembersOf } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { ServerOptions } from "../../state/revision/documents.ts";
import { decodeRow, MEMBERS_SCOPE, type Member } from "../../state/store/member-rows.ts";
import type { Peers } from "../raft/peers.ts";
import type { EnrolmentContext } from "./enrolment.ts";
import { answerInvite, type InviteQuestion } from "./invitations.ts";
import { putMember, wasRemoved, writeRows } from "./rows.ts";

export const MEMBERS_QUESTION = { kind: "members" } as const;

export interface Admission {
  invite(question: InviteQuestion): Promise<unknown>;
  /** `fleet add` and `fleet remove`. */
  changeServer(options: ServerOptions): Promise<unknown>;
  /** Called when a voter connects that the roster lists but Raft does not know. */
  called(name: string): void;
  poll(peers: Pick<Peers, "ask">): void;
}

export function createAdmission(
  context: EnrolmentContext,
  change: (options: ServerOptions) => Promise<unknown>,
): Admission {
  const { roster, view, log } = context;
  const isServer = (name: string): boolean => view().servers.some((server) => server.name === name);
  let isBusy = false;

  /**
   * Runs `work` unless other work is running. A failure is retried at the next connection or poll.
   */
  const runIfIdle = (work: () => Promise<unknown>): void => {
    if (isBusy) return;
    isBusy = true;
    work()
      .catch((error) => log.debug({ reason: reasonOf(error) }, "the members were not changed"))
      .finally(() => void (isBusy = false));
  };

  let checkedState = "";
  return {
    invite: (question) => answerInvite(context, question),
    async changeServer(options) {
      const { name, removed } = options;
      roster.read(context.reader());
      const member = roster.members.get(name);
      if (isServer(name) || (removed && (!member || member.isRemoved))) return change(options);
      if (!removed)
        throw new Error(`run \`azimuth invite\` here, and then \`azimuth join\` on ${name}`);

      await writeRows(context, () => [putMember(markRemoved(roster.members.get(name)!))]);
      return { kind: "done" };
    },
    called: (name) =>
      runIfIdle(async () => {
        await context.replica.confirm();
        roster.read(context.reader());
        const member = roster.members.get(name)!;
        if (member.isRemoved || isServer(name) || wasRemoved(context, member)) return;

        await change({ name, address: member.address, removed: false, author: "azimuth join" });
      }),
    poll(peers) {
      roster.read(context.reader());
      const { raft, statuses, state } = view();

      // Without a leader, ask the others for their rosters: the leader may have joined while this
      // server was away.
      for (const name of raft.leader === "" ? statuses.keys() : [])
        peers
          .ask(name, MEMBERS_QUESTION)
          .then((members) => roster.merge(members as Member[]))
          .catch(() => {});

      // The leader corrects the rows. It checks them again only when one of these numbers has
      // changed.
      const currentState = `${raft.term} ${raft.commit} ${state.index} ${roster.members.size}`;
      if (raft.role !== "leader" || currentState === checkedState) return;
      if (listRowsToWrite(context).length === 0) checkedState = currentState;
      else runIfIdle(() => writeRows(context, () => listRowsToWrite(context).map(putMember)));
    },
  };
}

const markRemoved = (member: Member): Member => {
  return { ...member, generation: member.generation + 1, isRemoved: true };
};

function listRowsToWrite(context: EnrolmentContext): Member[] {
  const { servers, raft } = context.view();
  const { voters, learners } = currentMembersOf(raft.log);
  const inRaft = new Set([...voters, ...learners].map(serverOf));

  const rows = context
    .reader()
    .list(MEMBERS_SCOPE)
    .map(({ value }) => decodeRow<Member>(value));
  const storedGenerations = new Map(rows.map(({ name, generation }) => [name, generation]));

  return [...context.roster.members.values()].flatMap((member) => {
    const { name, role, isRemoved, generation } = member;
    const { isPending, ...admitted } = member;
    const server = servers.find((candidate) => candidate.name === name);

    // A voter stays listed until Raft has removed it, because its vote may be needed for that.
    if (role === "voter" && !isRemoved && !inRaft.has(name) && wasRemoved(context, member))
      return markRemoved(member);

    if (server && listenText(server.address) !== member.address) {
      // The generation is taken from the clock, because after a restore, followers may have a later
      // one than the backup.
      const next = Math.max(generation + 1, Math.floor(Date.now() / 1000));
      return { ...admitted, address: listenText(server.address), generation: next };
    }

    if (server && isPending) return { ...admitted, generation: generation + 1 };
    return (storedGenerations.get(name) ?? 0) < generation ? member : [];
  });
}
