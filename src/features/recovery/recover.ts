// SPDX-License-Identifier: Apache-2.0
/**
 * The command line's part of `azimuth fleet recover`, which makes a surviving server a new cluster
 * after the majority is lost. It gets a plan from the running server, plans the serials, asks for
 * confirmation, and waits for the result. The server does the work (src/cluster/raft/recover.ts).
 */

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { askCluster } from "../../cluster/client.ts";
import { isMoving } from "../../cluster/raft/moves.ts";
import type { RecoveryPlan } from "../../cluster/raft/recover.ts";
import { readLastRevisionNumber } from "../../cluster/saved-revisions.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { jsonText, refuse, type VerbContext } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isConfirmed } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { assessRevisionProgress } from "../../state/revision/progress.ts";
import { skipRevisionNumbers } from "../../state/revision/recovery.ts";
import { readValidTokens } from "./access.ts";
import { planSerials, type SerialOptions } from "./serials.ts";
import { listReplacedFolders } from "./state-files.ts";
import { formatRecoveryPlan, formatRecoveryResult, printWarnings } from "./text.ts";

export interface RecoverOptions extends SerialOptions {
  readonly config: string;
  /** The lowest number for the new revision. */
  readonly revision: number;
  readonly isConfirmed: boolean;
  readonly isDryRun: boolean;
}

/**
 * How long to wait for the new cluster. A server with many zones compiles them all again.
 * Milliseconds.
 */
const SERVED_MS = 120_000;
const POLL_MS = 100;

export async function runRecover(context: VerbContext, options: RecoverOptions): Promise<number> {
  const { terminal, json } = context;
  const loading = { defaultCountryFile: defaultCountryFile(), served: true };
  const { value: loaded, faults } = loadConfig(options.config, loading);
  if (loaded === null) return refuse(context, { error: `${options.config} has errors`, faults });
  const { cluster, stateFolder } = loaded.node;
  if (!cluster) return refuse(context, { error: "this server has no node.cluster" });

  const socket = join(stateFolder, CONTROL_SOCKET_NAME);
  // Followers may have a revision of a state that a restore has replaced, so the new number must be
  // above those too.
  const aboveEarlierStates = listReplacedFolders(stateFolder).map((folder) =>
    skipRevisionNumbers(readLastRevisionNumber(folder)),
  );
  const question = {
    kind: "recover",
    revisionMin: Math.max(options.revision, ...aboveEarlierStates),
  } as const;
  // Without an `order`, the server only returns its plan. A number is the exit code of a failure.
  const plan = unwrapPlan(context, await askCluster(socket, question));
  if (typeof plan === "number") return plan;

  const { raises, warnings } = await planSerials(loaded, options);
  printWarnings(context, warnings);
  if (!json) terminal.out(formatRecoveryPlan(plan, raises.length));
  const document = { ...plan, raised: raises.length, warnings };

  if (!options.isDryRun) {
    const mayProceed =
      options.isConfirmed ||
      (await isConfirmed(context.terminal, "Are the other servers lost for good?"));
    if (!mayProceed) return exitCodes.NEGATIVE;

    const order = { author: terminal.user(), raises };
    const { term } = (await fetchFleet(socket)) ?? { term: 0 };
    const executed = unwrapPlan(context, await askCluster(socket, { ...question, order }));
    if (typeof executed === "number") return executed;

    const error = await waitUntilServed(stateFolder, executed, term);
    if (error !== "") return refuse(context, { error });
    if (!json) terminal.out(formatRecoveryResult(executed, readValidTokens(stateFolder)));
  }

  if (json) terminal.out(jsonText({ ...document, ...readValidTokens(stateFolder) }));
  return exitCodes.GOOD;
}

function unwrapPlan(
  { terminal }: VerbContext,
  reply: Awaited<ReturnType<typeof askCluster>>,
): RecoveryPlan | number {
  if (reply.kind === "answer") return reply.value as RecoveryPlan;

  const isRefused = reply.kind === "refused";
  const advice = isRefused ? "" : ". The server has to run for this command";
  terminal.err(`azimuth: ${printable(reply.detail)}${advice}\n`);
  return isRefused ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE;
}

async function fetchFleet(socket: string): Promise<ClusterDocument | null> {
  const reply = await askCluster(socket, { kind: "fleet" });
  return reply.kind === "answer" ? (reply.value as ClusterDocument) : null;
}

/**
 * Waits until the new cluster serves its revision, and returns "". Otherwise returns the reason.
 * `oldTerm` is the Raft term of the old cluster.
 */
async function waitUntilServed(
  stateFolder: string,
  plan: RecoveryPlan,
  oldTerm: number,
): Promise<string> {
  const { name, revision } = plan;
  let reason = "it does not answer";
  for (const end = Date.now() + SERVED_MS; Date.now() < end; await pause(POLL_MS)) {
    const cluster = await fetchFleet(join(stateFolder, CONTROL_SOCKET_NAME));
    const self = cluster?.members.find((member) => member.name === name);
    if (!cluster || !self) continue;

    reason = cluster.trouble || `it does not serve revision ${revision} yet`;
    if (cluster.trouble !== "" || cluster.term <= oldTerm || isMoving(stateFolder, name)) continue;

    // A cluster without revisions (0) has nothing to wait for.
    const progress = revision === 0 ? "serves" : assessRevisionProgress(self, revision);
    if (progress === "serves") return "";
    if (progress === "refuses") {
      return `the cluster is recovered, but ${name} refuses revision ${revision}: ${self.reasons.join("; ")}`;
    }
  }
  return `the recovery of ${name} is not complete: ${reason}. The log of the server has more`;
}
