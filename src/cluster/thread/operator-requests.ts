// SPDX-License-Identifier: Apache-2.0
/** Answers the requests of operators on the cluster socket of a member, with either backend. */

import type { AuditDocument } from "../../state/documents/documents.ts";
import type { RevisionFiles } from "../../state/revision/documents.ts";
import { isAboutInvitations } from "../identity/invitations.ts";
import { answerVault } from "../keys/vault.ts";
import type { RecoverQuestion, Recovery, RecoveryPlan } from "../raft/recover.ts";
import { answerCall } from "../store/replica.ts";
import { answerAndAudit } from "./audit.ts";
import type { Backend, ThreadContext } from "./backend.ts";
import type { ChangeService } from "./changes.ts";
import { isAboutForced } from "./forced.ts";
import type { OperatorQuestion } from "./operators.ts";
import { withDifferences } from "./status.ts";

const ETCD_RECOVERY =
  "with etcd the servers need no recovery: restore etcd or start an empty one, and they write their data back";

/** Answers and audits the requests of operators. The API audits its own, and marks them with `isAudited`. */
export function createOperatorHandler(
  backend: Backend,
  { proposals, post }: Pick<ThreadContext, "proposals" | "post">,
  recover: (recovery: Recovery) => void,
): (request: unknown) => Promise<unknown> {
  const carryOut = async (request: OperatorQuestion): Promise<unknown> => {
    const question = await addRollbackFiles(backend.changes, request);
    if (question.kind === "change") await proposals.prepare(question);
    return answerOperator(backend, question, recover);
  };
  const record = (entry: AuditDocument): void => post({ kind: "cluster-audited", entry });

  return async (request: unknown): Promise<unknown> => {
    const { isAudited, ...question } = request as OperatorQuestion & { readonly isAudited?: true };
    if (isAudited) return carryOut(question);
    return answerAndAudit(question, () => carryOut(question), record);
  };
}

/** A rollback names its files by a revision, so that the control thread need not handle their list. */
async function addRollbackFiles(
  changes: ChangeService,
  question: OperatorQuestion,
): Promise<OperatorQuestion> {
  // `filesOf` is the number of the revision to return to.
  if (question.kind !== "change" || !question.filesOf) return question;

  const revisionFiles = await changes.answer({ kind: "files", revision: question.filesOf });
  return { ...question, files: (revisionFiles as RevisionFiles).files };
}

async function answerRecover(
  backend: Backend,
  { order, revisionMin }: RecoverQuestion,
  begin: (recovery: Recovery) => void,
): Promise<RecoveryPlan> {
  if (backend.planRecovery === undefined) throw new Error(ETCD_RECOVERY);
  const plan = await backend.planRecovery(revisionMin);

  // The recovery closes the socket, so it must begin after the reply was sent.
  if (order) setImmediate(begin, { ...plan, ...order, term: backend.document().term });
  return plan;
}

async function answerOperator(
  backend: Backend,
  question: OperatorQuestion,
  recover: (recovery: Recovery) => void,
): Promise<unknown> {
  const { publishing, document, rollout, admission } = backend;

  if (question.kind === "store") return answerCall(backend.replica, question.call);
  if (question.kind === "vault") return answerVault(backend.vault, question);
  if (question.kind === "recover") return answerRecover(backend, question, recover);
  if (isAboutInvitations(question)) {
    return (
      admission?.invite(question) ??
      Promise.reject(
        new Error(
          "this cluster has no join tokens, because it does not issue its own certificates",
        ),
      )
    );
  }
  if (isAboutForced(question)) {
    const answer = await backend.forced.answer(question);
    return { ...answer, unreachable: backend.replica.serving.unreachable() };
  }

  switch (question.kind) {
    case "fleet":
      return withDifferences((await publishing?.withFollowers(document)) ?? document());
    case "rollout":
      return rollout.document(backend.trouble());
    case "move":
      return rollout.move(question);
    case "server":
      return backend.changeServer(question);
    default:
      return backend.changes.answer(question);
  }
}
