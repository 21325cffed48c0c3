// SPDX-License-Identifier: Apache-2.0
/** The side of a voter: gives certificates to servers that have a join token. */
import { createPublicKey } from "node:crypto";
import { readFileSync } from "node:fs";
import type { TLSSocket } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { acceptsTcp } from "../../runtime/net/accepts-tcp.ts";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { lastAddress, listenText } from "../../state/config/listen.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import {
  decodeRow,
  findExpiry,
  INVITATIONS_SCOPE,
  type Invitation,
  type Member,
} from "../../state/store/member-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import { readIdentity } from "./files.ts";
import { putInvitation } from "./invitations.ts";
import type { EnrolQuestion, Welcome } from "./messages.ts";
import { putMember, type Voting, wasRemoved, writeRows } from "./rows.ts";
import { invitationId, isJoinSigned, proofOf, secretHash, shortInvitationId } from "./token.ts";

export interface Enrolling extends Voting {
  readonly log: Log;
  /** "" if this server does not sign. */
  readonly signingSecretFile: string;
  readonly audit: (entry: AuditDocument) => void;
  /** When a refusal was last recorded, by the id of its token. */
  readonly refusedAtMs: Map<string, number>;
}

type Join = Extract<EnrolQuestion, { readonly kind: "join" }>;

/** The longest that a caller without a certificate stays connected. Milliseconds. */
const CALL_MS = 30_000;
const CALL_BACK_MS = 3000;
/** The refusals of one token get one entry of the audit log in this time, so that they cannot fill it. Milliseconds. */
const REFUSALS_MS = 60_000;
const REMEDY = "run `azimuth invite` on a voter for a new one";
const WRONG = `the token is wrong, or was revoked: ${REMEDY}`;

/** Answers one question of a caller without a valid certificate. */
export async function receiveEnrolment(e: Enrolling, socket: TLSSocket): Promise<void> {
  const timer = setTimeout(() => socket.destroy(), CALL_MS).unref();
  socket.on("close", () => clearTimeout(timer));
  const { enrolQuestion, QUESTION_SIZE_MAX } = await import("./messages.ts");
  let isAsked = false;
  const respond = (reply: { value: unknown; error: string }): void => {
    if (!socket.writable) return;
    sendFrame(socket, reply);
    socket.end();
  };
  receiveFrames(socket, QUESTION_SIZE_MAX, (frame) => {
    const { data } = enrolQuestion.safeParse(frame);
    if (isAsked || data === undefined) socket.destroy();
    else
      answer(e, data, socket.remoteAddress ?? "").then(
        (value) => respond({ value, error: "" }),
        (error) => respond({ value: null, error: reasonOf(error) }),
      );
    isAsked = true;
  });
}

async function answer(e: Enrolling, question: EnrolQuestion, from: string): Promise<unknown> {
  if (question.kind === "authority") return readIdentity(e.stateFolder, "ca");
  if (question.kind === "proof") return prove(e, question.invitation);
  if (question.kind === "join") return welcomeAndAudit(e, question, from);
  if (!e.roster.accepts(question.name, question.key, false))
    throw new Error("this server does not belong to the cluster: run `azimuth join` again");
  return certify(e.stateFolder, e.roster.members.get(question.name)!);
}

async function prove({ name, replica, reader, roster }: Enrolling, id: string): Promise<string> {
  await replica.confirm().catch((error) => {
    throw new Error(`use another voter, because ${name} cannot answer: ${reasonOf(error)}`);
  });
  const row = reader()
    .list(INVITATIONS_SCOPE)
    .find(({ key }) => invitationId(key) === id);
  if (!row) throw new Error(WRONG);
  return proofOf(row.key, roster.members.get(name)!.key);
}

/** With the authority that this server has. */
export async function certify(stateFolder: string, member: Member): Promise<string> {
  const { issue } = await import("./certificates.ts");
  const [ca, caKey] = [readIdentity(stateFolder, "ca"), readIdentity(stateFolder, "caKey")];
  return issue({ ca, caKey }, member);
}

function readInvitation({ reader }: Enrolling, { secret }: Join): Invitation {
  const row = reader().get({ scope: INVITATIONS_SCOPE, key: secretHash(secret) })?.value;
  if (!row) throw new Error(WRONG);
  return decodeRow<Invitation>(row);
}

/** A wrong token leaves no entry, since anybody can send one. */
async function welcomeAndAudit(e: Enrolling, join: Join, from: string): Promise<Welcome> {
  await e.replica.confirm();
  const { role, author } = readInvitation(e, join);
  const id = shortInvitationId(secretHash(join.secret));
  const entry = {
    at: new Date().toISOString(),
    who: `invitation ${id}`,
    from,
    operation: "joinCluster",
    parameters: { server: join.name, role, ...(author && { invitedBy: author }) },
  };

  try {
    const welcomed = await welcome(e, join);
    e.audit({ ...entry, status: 200, detail: "" });
    return welcomed;
  } catch (error) {
    const nowMs = performance.now();
    for (const [refused, atMs] of e.refusedAtMs)
      if (nowMs - atMs > REFUSALS_MS) e.refusedAtMs.delete(refused);

    if (!e.refusedAtMs.has(id)) {
      e.refusedAtMs.set(id, nowMs);
      e.audit({ ...entry, status: 403, detail: reasonOf(error) });
    }
    throw error;
  }
}

/** The write that uses up a token for one server. It conflicts with that of a simultaneous join. */
function markUsed(e: Enrolling, join: Join): Write[] {
  const invitation = readInvitation(e, join);
  if (invitation.singleUse === undefined) return [];

  const singleUse = { ...invitation.singleUse, usedBy: { name: join.name, key: join.key } };
  return [putInvitation(secretHash(join.secret), { ...invitation, singleUse })];
}

/** All that can fail comes before the row is written. */
async function welcome(e: Enrolling, join: Join): Promise<Welcome> {
  e.roster.read(e.reader());
  let member = memberFor(e, join);
  createPublicKey({ key: Buffer.from(join.key, "base64"), type: "spki", format: "der" });
  if (member.role === "voter") await callBack(e, member);
  const secrets = member.role === "voter" ? secretsOf(e) : {};
  const certificate = await certify(e.stateFolder, member);
  await writeRows(e, () => {
    member = memberFor(e, join);
    return [putMember(member), ...markUsed(e, join)];
  });
  e.log.info({ server: member.name, role: member.role }, "a server has used a join token");
  const isNeeded = ({ name, role }: Member): boolean => role === "voter" || name === member.name;
  const members = [...e.roster.members.values()].filter(isNeeded);
  return { certificate, members, storeVersion: e.reader().head().version, ...secrets };
}

function secretsOf({ name, stateFolder, signingSecretFile }: Enrolling) {
  try {
    const caKey = readIdentity(stateFolder, "caKey");
    return { caKey, signingSecret: readFileSync(signingSecretFile, "utf8") };
  } catch (error) {
    const why = signingSecretFile === "" ? "it has no node.signing.secretFile" : reasonOf(error);
    throw new Error(`${name} cannot read its secrets (${why}): repair that, or use another voter`);
  }
}

/** Throws why that server may not join. */
function memberFor(e: Enrolling, join: Join): Member {
  const { roster, view } = e;
  const { name, key, secret } = join;
  const invitation = secretHash(secret);
  const row = readInvitation(e, join);
  const { role, singleUse } = row;
  if (findExpiry(row) <= Date.now()) throw new Error(`the token has expired: ${REMEDY}`);
  const usedBy = singleUse?.usedBy;
  const isRepeated = usedBy?.name === name && usedBy.key === key;
  if (usedBy && !(isRepeated && isJoinSigned(secret, key, join.signature ?? "")))
    throw new Error(`the token is for one server, and ${usedBy.name} has used it: ${REMEDY}`);
  if ((role === "voter") !== (join.address !== ""))
    throw new Error(`the token is for a ${role}, and was altered: ${REMEDY}`);
  const { servers, state } = view();
  const known = roster.members.get(name);
  const isOther = known !== undefined && (known.key !== key || known.role !== role);
  const voter = servers.find((one) => one.name === name);
  if (known?.isRemoved || (known?.isPending && isOther) ? voter !== undefined : isOther)
    throw new Error(
      `the cluster already has a server named ${name}: use --name, or \`azimuth fleet remove ${name}\``,
    );
  const rival = servers.find((one) => one !== voter && listenText(one.address) === join.address);
  if (rival)
    throw new Error(
      `${rival.name} has the address ${join.address} already: give another one with --address`,
    );
  const removal = state.servers.find((one) => one.name === name && one.removed);
  if (known && !voter && (known.isRemoved || wasRemoved(e, known))) {
    if (known.key === key && known.invitation === invitation)
      throw new Error(`${name} was removed after it had used this token: ${REMEDY}`);
    if (join.hasLog && state.recoveredTerm)
      throw new Error(
        `the cluster was recovered without ${name}: stop it, move the folder \`cluster\` out of its state folder, and repeat this command`,
      );
  }
  const generation = (known?.generation ?? 0) + 1;
  const address = voter ? listenText(voter.address) : join.address;
  const pending = role === "voter" && !voter ? ({ isPending: true } as const) : {};
  return {
    name,
    role,
    key,
    address,
    generation,
    invitation,
    ...pending,
    ...(removal && { afterMs: removal.atMs }),
  };
}

/** A voter that the others cannot reach would never get a vote. It listens there while it asks. */
async function callBack({ name }: Enrolling, { address: text, isPending }: Member): Promise<void> {
  const { address: host = "", port = 0, every = true } = lastAddress(text) ?? {};
  if (every || port === 0) throw new Error(`${text} is not an address that others can reach`);
  if (!(await acceptsTcp(host, port, CALL_BACK_MS))) {
    throw new Error(
      `${name} cannot reach this server at ${text}: open that TCP port, or give another address with ${isPending ? "--address" : "`azimuth move`"}`,
    );
  }
}
