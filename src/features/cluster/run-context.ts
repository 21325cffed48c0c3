// SPDX-License-Identifier: Apache-2.0
/** The context of the commands for clusters, and how they send a question to the cluster. */

import { lazy } from "../../runtime/terminal/command.ts";
import type { ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type {
  ClusterAnswers,
  ClusterQuestion,
  ClusterReply,
} from "../../state/revision/documents.ts";
import type { DiffLine } from "./line-diff.ts";
import { askClusterRemote } from "./remote.ts";

export const ownActions = {
  check: lazy(async () => (await import("../../reconciler/offline/check-config.ts")).checkConfig),
  sharedFiles: lazy(async () => (await import("../../cluster/client.ts")).collectSharedFiles),
  askCluster: lazy(async () => (await import("../../cluster/client.ts")).askCluster),
  readOwnFiles: lazy(async () => (await import("./own-files.ts")).readOwnFiles),
};

export type ClusterActions = typeof ownActions;

export interface ClusterContext extends ServerContext<ClusterActions> {
  /** If set, it receives the diff of each file, which is then not printed. */
  readonly onDiff?: (path: string, lines: readonly DiffLine[]) => void;
}

/** Ends the command with an exit code. The reason has already been printed. */
class CommandEnded extends Error {
  readonly code: number;
  constructor(code: number) {
    super();
    this.code = code;
  }
}

/**
 * Asks the cluster. If there is no answer, prints the reason and ends the command (see `catchCommandEnd`).
 */
export async function askClusterOrExit<K extends ClusterQuestion["kind"]>(
  context: ClusterContext,
  question: Extract<ClusterQuestion, { readonly kind: K }>,
): Promise<ClusterAnswers[K]> {
  const reply = await tryAskCluster(context, question);
  if (reply.kind === "answer") return reply.value as ClusterAnswers[K];
  context.terminal.err(`azimuth: ${printable(reply.detail)}\n`);
  throw new CommandEnded(reply.kind === "refused" ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE);
}

export async function tryAskCluster(
  { actions, socketPath, remote = null }: ClusterContext,
  question: ClusterQuestion,
): Promise<ClusterReply> {
  return remote === null
    ? actions.askCluster(socketPath, question)
    : askClusterRemote(remote, question);
}

export async function catchCommandEnd(run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    if (error instanceof CommandEnded) return error.code;
    throw error;
  }
}
