// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a person at a terminal confirm a harmful change, instead of repeating the command with
 * `--force`. A change that needs no force asks nothing, because a script started from a terminal
 * looks like a person.
 */
import { type ApiCall, apiCall } from "../../base/common/api.ts";
import {
  ask,
  type Output,
  printOutput,
  printRefusal,
  request,
  type ServerContext,
} from "./request.ts";
import { printable } from "./table.ts";
import { isConfirmed } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

export interface ChangeFlags {
  readonly dryRun?: true | undefined;
  readonly force?: true | undefined;
}

/** Sends a change and prints the reply. If the person accepts its harms, it is repeated with `force`. */
export async function askForChange<T>(
  server: ServerContext,
  flags: ChangeFlags,
  buildCall: (flags: ChangeFlags) => ApiCall<T>,
  output: Output<NoInfer<T>>,
): Promise<number> {
  const reply = await request(server, buildCall(flags));
  if (reply.kind === "document") return printOutput(server, reply.document, output);

  const harms = reply.kind === "problem" ? reply.harms : undefined;
  if (harms === undefined || !(await mayAsk(server, flags))) return printRefusal(server, reply);
  if (!(await confirmHarms(server, harms))) return exitCodes.NEGATIVE;
  return ask(server, buildCall({ force: true }), output);
}

/** With `requireForce: false` nobody is asked, not even for a harm that always needs force. */
export async function mayAsk(server: ServerContext, flags: ChangeFlags): Promise<boolean> {
  const { terminal, json } = server;
  if (terminal.ask === undefined || !terminal.errIsTerminal) return false;
  if (json || flags.dryRun || flags.force) return false;

  const reply = await request(server, apiCall("getCaller"));
  return reply.kind === "document" && reply.document.requireForce === true;
}

export function confirmHarms(
  { terminal }: ServerContext,
  harms: readonly string[],
): Promise<boolean> {
  for (const line of harms) terminal.err(`azimuth: warning: ${printable(line)}\n`);
  return isConfirmed(terminal, "Make the change anyway?");
}
