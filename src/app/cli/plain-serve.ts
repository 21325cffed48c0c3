// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth serve` with at most a configuration, without the parser of the command line: to build that
 * with all its verbs would delay the first answer of every start. It saves 11 % of the processor time
 * of a start from a saved table (docs/internals/decisions/0019-shortcuts-of-the-start.md).
 */
import type { Actions } from "../../runtime/terminal/actions.ts";
import { chooseConfig } from "../../runtime/terminal/config-path.ts";
import { reportFailure } from "../../runtime/terminal/failure.ts";
import { processTerminal, type Terminal } from "../../runtime/terminal/terminal.ts";

/**
 * Serves, and gives the exit code; null if `args`, those behind the verb, say more, or something that
 * the parser has to refuse.
 */
export async function servePlainly(
  { serve }: Pick<Actions, "serve">,
  args: readonly string[],
  terminal: Pick<Terminal, "err" | "exists" | "folder"> = processTerminal(),
): Promise<number | null> {
  const isNamed = args[0] === "--config" || args[0] === "-c";
  const files = isNamed ? args.slice(1) : args;
  const isPlain = files.length <= 1 && files.length >= Number(isNamed);
  if (!isPlain || files[0]?.startsWith("-")) return null;
  const chosen = chooseConfig(terminal, files[0], undefined);
  if ("error" in chosen) return null;
  try {
    return await serve(chosen.path);
  } catch (error) {
    return reportFailure(error, terminal);
  }
}
