// SPDX-License-Identifier: Apache-2.0
/**
 * With `node.requireForce`, a person at a terminal may confirm a harmful change instead of repeating it with
 * `--force`. Without that option nobody is asked: a script that is started from a terminal looks like a person.
 */
import { ask, type Question, request, type ServerContext } from "./request.ts";
import { printable } from "./table.ts";
import { isConfirmed } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

export interface ChangeFlags {
  readonly dryRun?: true | undefined;
  readonly force?: true | undefined;
}

export async function askForChange<T>(
  server: ServerContext,
  question: Omit<Question<T>, "path">,
  flags: ChangeFlags,
  pathOf: (flags: ChangeFlags) => string,
): Promise<number> {
  const trial = () =>
    request(server, pathOf({ dryRun: true, force: true }), question.method, question.body);
  const accepted = await confirmWarnings(server, flags, trial);
  if (accepted === null) return exitCodes.NEGATIVE;
  return ask(server, { ...question, path: pathOf(accepted.length > 0 ? { force: true } : flags) });
}

/** Gives the warnings of `trial` that the person has accepted; null if the change is not wanted. */
export async function confirmWarnings(
  server: ServerContext,
  { dryRun, force }: ChangeFlags,
  trial: () => ReturnType<typeof request>,
): Promise<readonly string[] | null> {
  const { terminal, json } = server;
  if (terminal.ask === undefined || !terminal.errIsTerminal || json || dryRun || force) return [];
  if (!(await requiresForce(server))) return [];

  const reply = await trial();
  // The change itself reports a refusal.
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
