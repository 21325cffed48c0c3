// SPDX-License-Identifier: Apache-2.0
/** A person at a terminal sees the warnings of a change before it is made. A script is never asked. */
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
  const { terminal, json } = server;
  const isAsked =
    terminal.ask !== undefined && terminal.errIsTerminal && !json && !flags.dryRun && !flags.force;
  const trial =
    isAsked &&
    (await request(server, pathOf({ dryRun: true, force: true }), question.method, question.body));
  // The change itself reports a refusal.
  const { warnings = [] } = (trial && trial.kind === "document" ? trial.document : {}) as {
    readonly warnings?: readonly string[];
  };
  if (warnings.length === 0) return ask(server, { ...question, path: pathOf(flags) });
  for (const line of warnings) terminal.err(`azimuth: warning: ${printable(line)}\n`);
  if (!(await isConfirmed(terminal, "Make the change anyway?"))) return exitCodes.NEGATIVE;
  return ask(server, { ...question, path: pathOf({ force: true }) });
}
