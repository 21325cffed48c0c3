// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a person at a terminal confirm a harmful change, instead of repeating the command with
 * `--force`. This applies only if the server has `node.requireForce`. Otherwise nobody is asked,
 * because a script started from a terminal looks like a person.
 */
import { ask, type Question, request, type ServerContext } from "./request.ts";
import { printable } from "./table.ts";
import { isConfirmed } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

export interface ChangeFlags {
  readonly dryRun?: true | undefined;
  readonly force?: true | undefined;
}

/**
 * Sends a change and prints the reply. If the person accepts the warnings of a dry run, it is sent
 * with `force`.
 */
export async function askForChange<T>(
  server: ServerContext,
  question: Omit<Question<T>, "path">,
  flags: ChangeFlags,
  buildPath: (flags: ChangeFlags) => string,
): Promise<number> {
  const sendDryRun = () =>
    request(server, buildPath({ dryRun: true, force: true }), question.method, question.body);
  const accepted = await confirmWarnings(server, flags, sendDryRun);
  if (accepted === null) return exitCodes.NEGATIVE;
  return ask(server, {
    ...question,
    path: buildPath(accepted.length > 0 ? { force: true } : flags),
  });
}

/**
 * Shows the warnings of a dry run and asks for confirmation. Returns the accepted warnings, or null
 * if the person declines.
 */
export async function confirmWarnings(
  server: ServerContext,
  { dryRun, force }: ChangeFlags,
  sendDryRun: () => ReturnType<typeof request>,
): Promise<readonly string[] | null> {
  const { terminal, json } = server;
  if (terminal.ask === undefined || !terminal.errIsTerminal || json || dryRun || force) return [];
  if (!(await requiresForce(server))) return [];

  const reply = await sendDryRun();
  // A refused dry run is ignored here: the real request will report the refusal.
  const { warnings = [] } = (reply.kind === "document" ? reply.document : {}) as {
    readonly warnings?: readonly string[];
  };
  if (warnings.length === 0) return [];

  for (const line of warnings) terminal.err(`azimuth: warning: ${printable(line)}\n`);
  return (await isConfirmed(terminal, "Make the change anyway?")) ? warnings : null;
}

async function requiresForce(server: ServerContext): Promise<boolean> {
  const reply = await request(server, "/api/v1/caller");
  if (reply.kind !== "document") return false;
  return (reply.document as { readonly requireForce?: boolean }).requireForce === true;
}
