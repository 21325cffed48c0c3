// SPDX-License-Identifier: Apache-2.0
/**
 * A shortcut for `azimuth serve` with no argument but a configuration. It skips the command line
 * parser, because loading that would delay the first answer of every start, and cost memory
 * (docs/internals/decisions/0019-shortcuts-of-the-start.md).
 */
import type { Actions } from "../../runtime/terminal/actions.ts";
import { chooseConfig } from "../../runtime/terminal/config-path.ts";
import { reportFailure } from "../../runtime/terminal/failure.ts";
import { processTerminal, type Terminal } from "../../runtime/terminal/terminal.ts";

/**
 * Runs the server and returns its exit code. Returns null if `args`, the words after `serve`, need
 * the full parser: they have more than a configuration, or are invalid.
 */
export async function servePlainly(
  { serve }: Pick<Actions, "serve">,
  args: readonly string[],
  terminal: Pick<Terminal, "err" | "exists" | "folder"> = processTerminal(),
): Promise<number | null> {
  const hasConfigFlag = args[0] === "--config" || args[0] === "-c";
  const files = hasConfigFlag ? args.slice(1) : args;
  const isPlain = files.length <= 1 && files.length >= Number(hasConfigFlag);
  if (!isPlain || files[0]?.startsWith("-")) return null;

  const chosen = chooseConfig(terminal, files[0], undefined);
  if ("error" in chosen) return null;
  try {
    return await serve(chosen.path);
  } catch (error) {
    return reportFailure(error, terminal);
  }
}
