// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a person at a terminal confirm a harmful change, instead of repeating the command with
 * `--force`. This applies only if the server has `node.requireForce`. Otherwise nobody is asked,
 * because a script started from a terminal looks like a person.
 */
import { type ApiCall, apiCall } from "../../base/common/api.ts";
import { ask, type Output, request, type ServerContext } from "./request.ts";
import { printable } from "./table.ts";
import { isConfirmed } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

export interface ChangeFlags {
  readonly dryRun?: true | undefined;
  readonly force?: true | undefined;
}

interface Warned {
  readonly warnings?: readonly string[];
}

/**
 * Sends a change and prints the reply. If the person accepts the warnings of a dry run, it is sent
 * with `force`.
 */
export async function askForChange<T extends Warned>(
  server: ServerContext,
  flags: ChangeFlags,
  buildCall: (flags: ChangeFlags) => ApiCall<T>,
  output: Output<NoInfer<T>>,
): Promise<number> {
  const accepted = await confirmWarnings(server, flags, buildCall({ dryRun: true, force: true }));
  if (accepted === null) return exitCodes.NEGATIVE;
  return ask(server, buildCall(accepted.length > 0 ? { force: true } : flags), output);
}

/**
 * Shows the warnings of a dry run and asks for confirmation. Returns the accepted warnings, or null
 * if the person declines.
 */
export async function confirmWarnings(
  server: ServerContext,
  { dryRun, force }: ChangeFlags,
  dryCall: ApiCall<Warned>,
): Promise<readonly string[] | null> {
  const { terminal, json } = server;
  if (terminal.ask === undefined || !terminal.errIsTerminal || json || dryRun || force) return [];
  if (!(await requiresForce(server))) return [];

  const reply = await request(server, dryCall);
  // A refused dry run is ignored here: the real request will report the refusal.
  const { warnings = [] } = reply.kind === "document" ? reply.document : {};
  if (warnings.length === 0) return [];

  for (const line of warnings) terminal.err(`azimuth: warning: ${printable(line)}\n`);
  return (await isConfirmed(terminal, "Make the change anyway?")) ? warnings : null;
}

async function requiresForce(server: ServerContext): Promise<boolean> {
  const reply = await request(server, apiCall("getCaller"));
  return reply.kind === "document" && reply.document.requireForce === true;
}
