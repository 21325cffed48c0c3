// SPDX-License-Identifier: Apache-2.0
/** `azimuth fleet recover`: the side of the command. The server does the work (../../cluster/raft/recover.ts). */

import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { askCluster } from "../../cluster/client.ts";
import { isMoving } from "../../cluster/raft/moves.ts";
import type { RecoveryPlan } from "../../cluster/raft/recover.ts";
import { lastRevisionIn } from "../../cluster/saved-revisions.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import { jsonText, refuse, type VerbContext } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isConfirmed } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { progressOf } from "../../state/revision/progress.ts";
import { numberAbove } from "../../state/revision/recovery.ts";
import { readAccess } from "./access.ts";
import { planSerials, type SerialOptions } from "./serials.ts";
import { replacedFolders } from "./state-files.ts";
import { planText, printWarnings, recoveredText } from "./text.ts";

export interface RecoverOptions extends SerialOptions {
  readonly config: string;
  /** The new revision gets this number at least. */
  readonly revision: number;
  readonly isConfirmed: boolean;
  readonly isDryRun: boolean;
}

/** A server with many zones compiles them again. Milliseconds. */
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
  const earlier = replacedFolders(stateFolder).map((one) => numberAbove(lastRevisionIn(one)));
  const question = {
    kind: "recover",
    revisionMin: Math.max(options.revision, ...earlier),
  } as const;
  const plan = planOf(context, await askCluster(socket, question));
  if (typeof plan === "number") return plan;
  const { raises, warnings } = await planSerials(loaded, options);
  printWarnings(context, warnings);
  if (!json) terminal.out(planText(plan, raises.length));
  const document = { ...plan, raised: raises.length, warnings };
  if (!options.isDryRun) {
    if (
      !options.isConfirmed &&
      !(await isConfirmed(context.terminal, "Are the other servers lost for good?"))
    )
      return exitCodes.NEGATIVE;
    const order = { author: terminal.user(), raises };
    const { term } = (await clusterAt(socket)) ?? { term: 0 };
    const made = planOf(context, await askCluster(socket, { ...question, order }));
    if (typeof made === "number") return made;
    const error = await untilServed(stateFolder, made, term);
    if (error !== "") return refuse(context, { error });
    if (!json) terminal.out(recoveredText(made, readAccess(stateFolder)));
  }
  if (json) terminal.out(jsonText({ ...document, ...readAccess(stateFolder) }));
  return exitCodes.GOOD;
}

/** The plan; or the exit code, after the reason has been printed. */
function planOf(
  { terminal }: VerbContext,
  reply: Awaited<ReturnType<typeof askCluster>>,
): RecoveryPlan | number {
  if (reply.kind === "answer" && reply.value) return reply.value as RecoveryPlan;
  if (reply.kind === "answer") {
    terminal.err("azimuth: the running server has an older version: upgrade it first\n");
    return exitCodes.UNABLE;
  }
  const isRefused = reply.kind === "refused";
  const advice = isRefused ? "" : ". The server has to run for this command";
  terminal.err(`azimuth: ${printable(reply.detail)}${advice}\n`);
  return isRefused ? exitCodes.NEGATIVE : exitCodes.UNREACHABLE;
}

async function clusterAt(socket: string): Promise<ClusterDocument | null> {
  const reply = await askCluster(socket, { kind: "fleet" });
  return reply.kind === "answer" ? (reply.value as ClusterDocument) : null;
}

/** Why the new cluster does not work; "" as soon as it does. `before`: the term of the old one. */
async function untilServed(
  stateFolder: string,
  plan: RecoveryPlan,
  before: number,
): Promise<string> {
  const { name, revision } = plan;
  let reason = "it does not answer";
  for (const end = Date.now() + SERVED_MS; Date.now() < end; await pause(POLL_MS)) {
    const cluster = await clusterAt(join(stateFolder, CONTROL_SOCKET_NAME));
    const own = cluster?.members.find((one) => one.name === name);
    if (!cluster || !own) continue;
    reason = cluster.trouble || `it does not serve revision ${revision} yet`;
    if (cluster.trouble !== "" || cluster.term <= before || isMoving(stateFolder, name)) continue;
    const progress = revision === 0 ? "serves" : progressOf(own, revision);
    if (progress === "serves") return "";
    if (progress === "refuses") {
      return `the cluster is recovered, but ${name} refuses revision ${revision}: ${own.reasons.join("; ")}`;
    }
  }
  return `the recovery of ${name} is not complete: ${reason}. The log of the server has more`;
}
