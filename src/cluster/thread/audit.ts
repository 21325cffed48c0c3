// SPDX-License-Identifier: Apache-2.0
/**
 * Writes entries of the audit log for commands that use the socket of the cluster thread, and so
 * bypass the API. Operations and parameters are named after the equivalent routes of the API.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { createLocalEntry } from "../../runtime/telemetry/audit-entry.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import type { ChangeResult } from "../../state/revision/documents.ts";
import type { Invited } from "../identity/invitations.ts";
import type { OperatorQuestion } from "./operators.ts";

type Order = Pick<AuditDocument, "who" | "operation" | "parameters">;
type Result = Partial<Pick<AuditDocument, "parameters" | "status" | "detail">>;

/** Calls `answer`, and passes an entry to `record` if the request is for a change. */
export async function answerAndAudit(
  question: OperatorQuestion,
  answer: () => Promise<unknown>,
  record: (entry: AuditDocument) => void,
): Promise<unknown> {
  const order = describeOrder(question);
  if (order === null) return answer();

  const entry = createLocalEntry(order.who, order.operation, order.parameters);
  try {
    const value = await answer();
    const result = describeResult(question, value);
    record({ ...entry, ...result, parameters: { ...entry.parameters, ...result.parameters } });
    return value;
  } catch (error) {
    record({ ...entry, status: 422, detail: reasonOf(error) });
    throw error;
  }
}

/** Null for a question that only reads. */
function describeOrder(question: OperatorQuestion): Order | null {
  const who = ("author" in question && question.author) || "";

  switch (question.kind) {
    case "change": {
      const { reason, force, staged } = question;
      const flags = { ...(force && { force: "true" }), ...(staged && { staged: "true" }) };
      return {
        who,
        operation: "createRevision",
        parameters: { ...(reason && { reason }), ...flags },
      };
    }
    case "move": {
      const { percent, reason, force } = question;
      const parameters = {
        ...(percent ? { percent: String(percent) } : {}),
        ...(reason && { reason }),
        ...(force && { force: "true" }),
      };
      return { who, operation: percent === 0 ? "abortRollout" : "promoteRollout", parameters };
    }
    case "server": {
      const { name: server, address, removed } = question;
      const operation = removed ? "removeServer" : "addServer";
      return { who, operation, parameters: { server, ...(address && { address }) } };
    }
    case "recover":
      if (question.order === undefined) return null;
      return { who: question.order.author, operation: "recoverCluster", parameters: {} };
    case "invite": {
      const parameters = { role: question.role, ...(question.isSingleUse && { once: "true" }) };
      return { who, operation: "createInvitation", parameters };
    }
    case "revoke-invitation":
      return {
        who,
        operation: "revokeInvitation",
        parameters: { invitation: question.invitation },
      };
    case "revoke-invitations":
      return { who, operation: "revokeInvitations", parameters: {} };
    default:
      return null;
  }
}

function describeResult({ kind }: OperatorQuestion, value: unknown): Result {
  if (kind === "invite") {
    const { id, expiresMs } = value as Invited;
    return { parameters: { invitation: id, expires: new Date(expiresMs).toISOString() } };
  }
  if (kind !== "change") return {};

  const result = value as ChangeResult;
  if (result.kind === "conflict")
    return { status: 412, detail: `revision ${result.current} was made meanwhile` };
  if (result.kind === "busy")
    return { status: 409, detail: `revision ${result.revision} is being rolled out` };
  return { parameters: { revision: String(result.revision.number) } };
}
