// SPDX-License-Identifier: Apache-2.0
/**
 * Creates, lists and revokes join tokens, on a voter. The store keeps an "invitation" for each
 * token, under the hash of its secret.
 */
import { listenText } from "../../state/config/listen.ts";
import {
  decodeRow,
  encodeRow,
  INVITATIONS_SCOPE,
  type Invitation,
  isUsable,
  type Role,
} from "../../state/store/member-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import { readIdentity } from "./files.ts";
import { type VoterContext, writeRows } from "./rows.ts";
import { makeToken, secretHash, shortInvitationId, tokenText } from "./token.ts";

interface NewInvitation {
  readonly kind: "invite";
  readonly role: Role;
  readonly lifetimeMs: number;
  readonly isSingleUse: boolean;
}

/** A request on the socket of the cluster thread. */
export type InviteQuestion = InviteRequest & { readonly author: string };

export type InviteRequest =
  | NewInvitation
  | { readonly kind: "invitations" }
  | { readonly kind: "revoke-invitation"; readonly invitation: string }
  | { readonly kind: "revoke-invitations" };

export interface Invited {
  /** The short id by which the token is listed and revoked. */
  readonly id: string;
  readonly token: string;
  /** The address of this voter, at which the new server joins. */
  readonly address: string;
  readonly expiresMs: number;
  readonly isSingleUse: boolean;
}

export interface ListedInvitation {
  readonly id: string;
  readonly role: Role;
  readonly expiresMs: number;
  readonly isSingleUse: boolean;
  /** "" if it is not known. */
  readonly author: string;
  /** The servers that used this token for their latest join. */
  readonly usedBy: readonly string[];
}

/** How long an expired token is kept, so that it is reported as expired instead of wrong. */
const KEPT_MS = 7 * 86_400_000;

export const isAboutInvitations = (question: {
  readonly kind: string;
}): question is InviteQuestion =>
  ["invite", "invitations", "revoke-invitation", "revoke-invitations"].includes(question.kind);

/** For a revocation, the result is the number of revoked tokens that were still valid. */
export function answerInvite(
  voter: VoterContext,
  question: InviteQuestion,
): Promise<Invited | readonly ListedInvitation[] | number> {
  switch (question.kind) {
    case "invite":
      return createInvitation(voter, question, question.author);
    case "invitations":
      return listInvitations(voter);
    case "revoke-invitation":
      return revokeInvitation(voter, question.invitation);
    case "revoke-invitations":
      return revokeAllInvitations(voter);
  }
}

export function putInvitation(key: string, invitation: Invitation | null): Write {
  return { kind: "put", scope: INVITATIONS_SCOPE, key, value: invitation && encodeRow(invitation) };
}

function readInvitations({ reader }: VoterContext): { key: string; invitation: Invitation }[] {
  return reader()
    .list(INVITATIONS_SCOPE)
    .map(({ key, value }) => ({ key, invitation: decodeRow<Invitation>(value) }));
}

async function createInvitation(
  voter: VoterContext,
  { role, lifetimeMs, isSingleUse }: NewInvitation,
  author: string,
): Promise<Invited> {
  // Why this voter's cluster port is not open, in which case no server could join.
  const { portTrouble } = voter.view();
  if (portTrouble) throw new Error(portTrouble);

  const token = makeToken(role, readIdentity(voter.stateFolder, "ca"));
  const key = secretHash(token.secret);
  const nowMs = Date.now();
  const expiresMs = nowMs + lifetimeMs;

  await writeRows(voter, () => [
    ...readInvitations(voter)
      .filter(({ invitation }) => invitation.expiresMs + KEPT_MS < nowMs)
      .map((old) => putInvitation(old.key, null)),
    putInvitation(key, { role, author, expiresMs, ...(isSingleUse && { singleUse: {} }) }),
  ]);

  const { address } = voter.view().servers.find(({ name }) => name === voter.name)!;
  const id = shortInvitationId(key);
  return { id, token: tokenText(token), address: listenText(address), expiresMs, isSingleUse };
}

async function listInvitations(voter: VoterContext): Promise<ListedInvitation[]> {
  await voter.replica.confirm();
  voter.roster.read(voter.reader());
  const members = Map.groupBy(voter.roster.members.values(), ({ invitation }) => invitation);

  return readInvitations(voter)
    .filter(({ invitation }) => isUsable(invitation, Date.now()))
    .map(({ key, invitation }) => ({
      id: shortInvitationId(key),
      role: invitation.role,
      expiresMs: invitation.expiresMs,
      isSingleUse: invitation.singleUse !== undefined,
      author: invitation.author ?? "",
      usedBy: (members.get(key) ?? []).map(({ name }) => name).sort(),
    }))
    .sort((a, b) => a.expiresMs - b.expiresMs);
}

async function revokeInvitation(voter: VoterContext, id: string): Promise<number> {
  let count = 0;
  await writeRows(voter, () => {
    const matches = readInvitations(voter).filter(({ key }) => shortInvitationId(key) === id);
    if (matches.length === 0)
      throw new Error(`there is no join token ${id}: see \`azimuth invite --list\``);

    count = matches.filter(({ invitation }) => isUsable(invitation, Date.now())).length;
    return matches.map(({ key }) => putInvitation(key, null));
  });
  return count;
}

async function revokeAllInvitations(voter: VoterContext): Promise<number> {
  let count = 0;
  await writeRows(voter, () => {
    const invitations = readInvitations(voter);
    count = invitations.filter(({ invitation }) => isUsable(invitation, Date.now())).length;
    return [{ kind: "clear", scope: INVITATIONS_SCOPE }];
  });
  return count;
}
