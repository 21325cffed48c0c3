// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the roster and the servers of Raft in step. A voter with a listed key is added when it first calls, so a
 * join that is interrupted changes no majority. One that Raft has let go is struck off.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { listenText } from "../../state/config/listen.ts";
import { membersOf } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { ServerOptions } from "../../state/revision/documents.ts";
import { decodeRow, MEMBERS_SCOPE, type Member } from "../../state/store/member-rows.ts";
import type { Peers } from "../raft/peers.ts";
import type { Enrolling } from "./enrolment.ts";
import { answerInvite, type InviteQuestion } from "./invitations.ts";
import { putMember, wasRemoved, writeRows } from "./rows.ts";

export const MEMBERS_QUESTION = { kind: "members" } as const;

export interface Admission {
  invite(question: InviteQuestion): Promise<unknown>;
  /** `fleet add` and `fleet remove`. */
  changeServer(options: ServerOptions): Promise<unknown>;
  /** A voter of the roster has called, which Raft does not know. */
  called(name: string): void;
  poll(peers: Pick<Peers, "ask">): void;
}

export function createAdmission(
  e: Enrolling,
  change: (options: ServerOptions) => Promise<unknown>,
): Admission {
  const { roster, view, log } = e;
  const isServer = (name: string): boolean => view().servers.some((one) => one.name === name);
  let isBusy = false;
  /** Whatever fails is tried again, at the next call or poll. */
  const alone = (work: () => Promise<unknown>): void => {
    if (isBusy) return;
    isBusy = true;
    work()
      .catch((error) => log.debug({ reason: reasonOf(error) }, "the members were not changed"))
      .finally(() => void (isBusy = false));
  };
  let checked = "";
  return {
    invite: (question) => answerInvite(e, question),
    async changeServer(options) {
      const { name, removed } = options;
      roster.read(e.reader());
      const member = roster.members.get(name);
      if (isServer(name) || (removed && (!member || member.isRemoved))) return change(options);
      if (!removed)
        throw new Error(`run \`azimuth invite\` here, and then \`azimuth join\` on ${name}`);
      await writeRows(e, () => [putMember(struckOff(roster.members.get(name)!))]);
      return { kind: "done" };
    },
    called: (name) =>
      alone(async () => {
        await e.replica.confirm();
        roster.read(e.reader());
        const member = roster.members.get(name)!;
        if (member.isRemoved || isServer(name) || wasRemoved(e, member)) return;
        await change({ name, address: member.address, removed: false, author: "azimuth join" });
      }),
    poll(peers) {
      roster.read(e.reader());
      const { raft, statuses, state } = view();
      // The leader may have joined while this server was away.
      for (const name of raft.leader === "" ? statuses.keys() : [])
        peers
          .ask(name, MEMBERS_QUESTION)
          .then((all) => roster.merge(all as Member[]))
          .catch(() => {});
      const now = `${raft.term} ${raft.commit} ${state.index} ${roster.members.size}`;
      if (raft.role !== "leader" || now === checked) return;
      if (outdated(e).length === 0) checked = now;
      else alone(() => writeRows(e, () => outdated(e).map(putMember)));
    },
  };
}

const struckOff = (member: Member): Member => {
  return { ...member, generation: member.generation + 1, isRemoved: true };
};

/** The rows that the store should have, and has not. */
function outdated(e: Enrolling): Member[] {
  const { servers, raft } = e.view();
  const { voters, learners } = membersOf(raft.log);
  const inRaft = new Set([...voters, ...learners].map(serverOf));
  const rows = e
    .reader()
    .list(MEMBERS_SCOPE)
    .map(({ value }) => decodeRow<Member>(value));
  const stored = new Map(rows.map(({ name, generation }) => [name, generation]));
  return [...e.roster.members.values()].flatMap((member) => {
    const { name, role, isRemoved, generation } = member;
    const { isPending, ...admitted } = member;
    const server = servers.find((one) => one.name === name);
    // Until Raft has let it go, its vote may be needed.
    if (role === "voter" && !isRemoved && !inRaft.has(name) && wasRemoved(e, member))
      return struckOff(member);
    if (server && listenText(server.address) !== member.address) {
      // By the clock: after a restore, followers may have a later generation than the backup.
      const next = Math.max(generation + 1, Math.floor(Date.now() / 1000));
      return { ...admitted, address: listenText(server.address), generation: next };
    }
    if (server && isPending) return { ...admitted, generation: generation + 1 };
    return (stored.get(name) ?? 0) < generation ? member : [];
  });
}
