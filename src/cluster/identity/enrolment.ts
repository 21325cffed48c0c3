// SPDX-License-Identifier: Apache-2.0
/**
 * The voter's side of enrolment. It answers servers that have no valid certificate: it checks a
 * join token, adds the new server to the roster (the list of servers and their keys) and issues its
 * certificate. It also renews the certificates of listed servers. caller.ts is the client.
 */
import { createPublicKey } from "node:crypto";
import { readFileSync } from "node:fs";
import type { TLSSocket } from "node:tls";
import { reasonOf } from "../../base/common/reason.ts";
import { acceptsTcp } from "../../runtime/net/accepts-tcp.ts";
import { receiveFrames, sendFrame } from "../../runtime/net/frames.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { listenText, parseSingleAddress } from "../../state/config/listen.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import {
  decodeRow,
  INVITATIONS_SCOPE,
  type Invitation,
  type Member,
} from "../../state/store/member-rows.ts";
import type { Write } from "../../state/store/transaction.ts";
import { PROTOCOL } from "../protocol.ts";
import { readIdentity } from "./files.ts";
import { putInvitation } from "./invitations.ts";
import type { EnrolAnswers, EnrolQuestion, Welcome } from "./messages.ts";
import { putMember, type VoterContext, wasRemoved, writeRows } from "./rows.ts";
import {
  computeVoterProof,
  invitationId,
  isJoinSigned,
  secretHash,
  shortInvitationId,
} from "./token.ts";

export interface EnrolmentContext extends VoterContext {
  readonly log: Log;
  /** "" if this server does not sign. */
  readonly signingSecretFile: string;
  readonly audit: (entry: AuditDocument) => void;
  /** When a refusal was last recorded, by the id of its token, on the monotonic clock. */
  readonly refusedAtMs: Map<string, number>;
}

type Join = Extract<EnrolQuestion, { readonly kind: "join" }>;

/** How long a caller without a certificate may stay connected. */
const CALL_MS = 30_000;
/** Timeout of the test connection to a joining voter. */
const CALL_BACK_MS = 3000;
/**
 * Each token gets at most one refusal in the audit log in this time, so that refusals cannot fill
 * the log.
 */
const REFUSALS_MS = 60_000;
const REMEDY = "run `azimuth invite` on a voter for a new one";
const WRONG_TOKEN = `the token is wrong, or was revoked: ${REMEDY}`;

export async function receiveEnrolment(
  context: EnrolmentContext,
  socket: TLSSocket,
): Promise<void> {
  const timer = setTimeout(() => socket.destroy(), CALL_MS).unref();
  socket.on("close", () => clearTimeout(timer));

  const { enrolQuestion, QUESTION_SIZE_MAX } = await import("./messages.ts");
  let hasQuestion = false;
  const respond = (reply: { value: unknown; error: string }): void => {
    if (!socket.writable) return;
    sendFrame(socket, reply);
    socket.end();
  };

  receiveFrames(socket, QUESTION_SIZE_MAX, (frame) => {
    const { data } = enrolQuestion.safeParse(frame);
    if (hasQuestion || data === undefined) socket.destroy();
    else
      answerEnrolment(context, data, socket.remoteAddress ?? "").then(
        (value) => respond({ value, error: "" }),
        (error) => respond({ value: null, error: reasonOf(error) }),
      );
    hasQuestion = true;
  });
}

/**
 * A new server asks for the certificate of the authority, then for the proof that this voter knows
 * its token, and then to join. `from` is its address.
 */
async function answerEnrolment(
  context: EnrolmentContext,
  question: EnrolQuestion,
  from: string,
): Promise<unknown> {
  if (question.kind === "authority") return readIdentity(context.stateFolder, "ca");
  if (question.kind === "proof") return proveInvitation(context, question);
  if (question.kind === "join") return welcomeAndAudit(context, question, from);

  // The remaining kind is a renewal. `false` accepts followers as well as voters.
  if (!context.roster.accepts(question.name, question.key, false))
    throw new Error("this server does not belong to the cluster: run `azimuth join` again");
  return certifyMember(context.stateFolder, context.roster.members.get(question.name)!);
}

/** Proves to a new server that this voter knows its token, before that server sends the secret. */
async function proveInvitation(
  { name, replica, reader, roster }: EnrolmentContext,
  { invitation: id, protocol }: Extract<EnrolQuestion, { readonly kind: "proof" }>,
): Promise<EnrolAnswers["proof"]> {
  if (protocol !== PROTOCOL)
    throw new Error(`${name} runs another version of Azimuth: install the same one on both`);

  // Wait until this voter has all committed changes, so that it knows a new token.
  await replica.confirm().catch((error) => {
    throw new Error(`use another voter, because ${name} cannot answer: ${reasonOf(error)}`);
  });

  const row = reader()
    .list(INVITATIONS_SCOPE)
    .find(({ key }) => invitationId(key) === id);
  if (!row) throw new Error(WRONG_TOKEN);
  return { proof: computeVoterProof(row.key, roster.members.get(name)!.key), protocol };
}

export async function certifyMember(stateFolder: string, member: Member): Promise<string> {
  const { issueServerCertificate } = await import("./certificates.ts");
  const [ca, caKey] = [readIdentity(stateFolder, "ca"), readIdentity(stateFolder, "caKey")];
  return issueServerCertificate({ ca, caKey }, member);
}

function readInvitation({ reader }: EnrolmentContext, { secret }: Join): Invitation {
  const row = reader().get({ scope: INVITATIONS_SCOPE, key: secretHash(secret) })?.value;
  if (!row) throw new Error(WRONG_TOKEN);
  return decodeRow<Invitation>(row);
}

/**
 * Admits a server and records the result in the audit log. A wrong token leaves no entry, since
 * anybody can send one.
 */
async function welcomeAndAudit(
  context: EnrolmentContext,
  join: Join,
  from: string,
): Promise<Welcome> {
  await context.replica.confirm();
  const { role, author } = readInvitation(context, join);
  const id = shortInvitationId(secretHash(join.secret));
  const entry = {
    at: new Date().toISOString(),
    who: `invitation ${id}`,
    from,
    operation: "joinCluster",
    parameters: { server: join.name, role, ...(author && { invitedBy: author }) },
  };

  try {
    const welcomed = await admitServer(context, join);
    context.audit({ ...entry, status: 200, detail: "" });
    return welcomed;
  } catch (error) {
    const nowMs = performance.now();
    for (const [refused, atMs] of context.refusedAtMs)
      if (nowMs - atMs > REFUSALS_MS) context.refusedAtMs.delete(refused);

    if (!context.refusedAtMs.has(id)) {
      context.refusedAtMs.set(id, nowMs);
      context.audit({ ...entry, status: 403, detail: reasonOf(error) });
    }
    throw error;
  }
}

/** The write that uses up a token for one server. It conflicts with that of a simultaneous join. */
function markUsed(context: EnrolmentContext, join: Join): Write[] {
  const invitation = readInvitation(context, join);
  if (invitation.singleUse === undefined) return [];

  const singleUse = { ...invitation.singleUse, usedBy: { name: join.name, key: join.key } };
  return [putInvitation(secretHash(join.secret), { ...invitation, singleUse })];
}

/** Admits a server. Every step that can fail comes before its row is written. */
async function admitServer(context: EnrolmentContext, join: Join): Promise<Welcome> {
  context.roster.read(context.reader());
  // This first result serves the checks and the certificate. It is built again for the write, since
  // the rows may change meanwhile.
  let member = buildMember(context, join);
  // Throws if the key is malformed.
  createPublicKey({ key: Buffer.from(join.key, "base64"), type: "spki", format: "der" });
  if (member.role === "voter") await checkReachable(context, member);

  const secrets = member.role === "voter" ? readVoterSecrets(context) : {};
  const certificate = await certifyMember(context.stateFolder, member);

  await writeRows(context, () => {
    member = buildMember(context, join);
    return [putMember(member), ...markUsed(context, join)];
  });
  context.log.info({ server: member.name, role: member.role }, "a server has used a join token");

  const isNeeded = ({ name, role }: Member): boolean => role === "voter" || name === member.name;
  const members = [...context.roster.members.values()].filter(isNeeded);
  return { certificate, members, storeVersion: context.reader().head().version, ...secrets };
}

function readVoterSecrets({ name, stateFolder, signingSecretFile }: EnrolmentContext) {
  try {
    const caKey = readIdentity(stateFolder, "caKey");
    return { caKey, signingSecret: readFileSync(signingSecretFile, "utf8") };
  } catch (error) {
    const reason = signingSecretFile === "" ? "it has no node.signing.secretFile" : reasonOf(error);
    throw new Error(
      `${name} cannot read its secrets (${reason}): repair that, or use another voter`,
    );
  }
}

/**
 * Builds the roster entry of a joining server. Throws the reason if it may not join. `known` is the
 * roster's entry of that name, and `voter` Raft's server of that name; either may be missing. An
 * entry is "pending" while its voter has a certificate but has not connected yet.
 */
function buildMember(context: EnrolmentContext, join: Join): Member {
  const { roster, view } = context;
  const { name, key, secret } = join;
  const invitation = secretHash(secret);
  const row = readInvitation(context, join);
  const { role } = row;
  checkToken(row, join);

  const { servers, state } = view();
  const known = roster.members.get(name);
  const isOtherServer = known !== undefined && (known.key !== key || known.role !== role);
  const voter = servers.find((server) => server.name === name);
  // The entry of a removed server, or the pending entry of another server, may be replaced, unless
  // Raft has a server of that name. Any other entry keeps its name for the same key and role.
  const isReplaceable = known?.isRemoved || (known?.isPending && isOtherServer);
  const isNameTaken = isReplaceable ? voter !== undefined : isOtherServer;
  if (isNameTaken)
    throw new Error(
      `the cluster already has a server named ${name}: use --name, or \`azimuth fleet remove ${name}\``,
    );

  const rival = servers.find(
    (server) => server !== voter && listenText(server.address) === join.address,
  );
  if (rival)
    throw new Error(
      `${rival.name} has the address ${join.address} already: give another one with --address`,
    );

  // A removal of this name that an operator ordered earlier. The entry records its time in
  // `afterMs`, so that it does not apply to this join.
  const removal = state.servers.find((server) => server.name === name && server.removed);
  const isRejoining = known && !voter && (known.isRemoved || wasRemoved(context, known));
  if (isRejoining) {
    if (known.key === key && known.invitation === invitation)
      throw new Error(`${name} was removed after it had used this token: ${REMEDY}`);
    // `hasLog`: its state folder has belonged to a voter. `recoveredTerm` is set if the cluster was
    // recovered after the loss of its majority.
    if (join.hasLog && state.recoveredTerm)
      throw new Error(
        `the cluster was recovered without ${name}: stop it, move the folder \`cluster\` out of its state folder, and repeat this command`,
      );
  }

  // Each new entry of a name has a higher generation, and so replaces the older one on all servers.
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

function checkToken(invitation: Invitation, join: Join): void {
  const { name, key, secret } = join;
  const { role, singleUse } = invitation;
  if (invitation.expiresMs <= Date.now()) throw new Error(`the token has expired: ${REMEDY}`);

  // The server that has used a single-use token may repeat its join, if it proves that it has the key.
  const usedBy = singleUse?.usedBy;
  const isRepeated = usedBy?.name === name && usedBy.key === key;
  if (usedBy && !(isRepeated && isJoinSigned(secret, key, join.signature ?? "")))
    throw new Error(`the token is for one server, and ${usedBy.name} has used it: ${REMEDY}`);

  // Only a joining voter sends an address.
  if ((role === "voter") !== (join.address !== ""))
    throw new Error(`the token is for a ${role}, and was altered: ${REMEDY}`);
}

/**
 * Checks that a joining voter can be reached at its address, where it listens during the join.
 * Otherwise it could never take part in Raft.
 */
async function checkReachable(
  { name }: EnrolmentContext,
  { address: text, isPending }: Member,
): Promise<void> {
  // `every` is true for a wildcard address, and here also for a text that cannot be parsed.
  const { address: host = "", port = 0, every = true } = parseSingleAddress(text) ?? {};
  if (every || port === 0) throw new Error(`${text} is not an address that others can reach`);

  if (!(await acceptsTcp(host, port, CALL_BACK_MS))) {
    throw new Error(
      `${name} cannot reach this server at ${text}: open that TCP port, or give another address with ${isPending ? "--address" : "`azimuth move`"}`,
    );
  }
}
