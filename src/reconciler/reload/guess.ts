// SPDX-License-Identifier: Apache-2.0
/**
 * Guesses a few options of the node, for threads that start before the configuration is parsed
 * (src/app/server/early.ts). A start waits for this file, so it imports little.
 *
 * A guess is wrong for JSON and anchors. It may only begin work that is discarded unless the parser agrees.
 */
import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { textOf } from "../../base/common/text.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { CONFIG_PLACES } from "../../runtime/terminal/verb-rows.ts";
import { extractNodeSection, STATE_DEFAULT, TABLE_MIB } from "../../state/config/node/section.ts";
import { readConfig } from "../../state/config/read-text.ts";

export interface NodeGuess {
  /** Absolute paths of the configuration and of its state folder. */
  readonly file: string;
  readonly folder: string;
  readonly tableMiB: number;
  readonly hasTable: boolean;
  readonly hasXdp: boolean;
}

/**
 * Reads the options without a parser, whose import takes longer than the early work. Null if the
 * file cannot be read.
 */
export function guessNode(args: readonly string[]): NodeGuess | null {
  const fileArgument = args.find((arg, i) => !arg.startsWith("-") || args[i - 1] === "--config");
  try {
    const file = fileArgument === undefined ? findDefaultConfig() : resolve(fileArgument);
    const text = extractNodeSection(textOf(readConfig(file))).replace(/(^|\s)#.*/g, "$1");
    const folder = resolve(dirname(file), findYamlValue(text, "state") ?? STATE_DEFAULT);

    const written = Number(findYamlValue(text, "tableMiB"));
    const isPossible =
      Number.isInteger(written) && written >= TABLE_MIB.min && written <= TABLE_MIB.max;
    const tableMiB = isPossible ? written : TABLE_MIB.default;

    const hasXdp = findYamlValue(text, "xdp") !== null;
    return { file, folder, tableMiB, hasTable: hasSavedTable(folder), hasXdp };
  } catch {
    // The full loader reports the error.
    return null;
  }
}

/**
 * Finds the value of a key without a parser. Null if the key is missing, and "" if nothing follows
 * it on its line.
 */
function findYamlValue(text: string, key: string): string | null {
  const value = `[ \\t]*(?:"([^"\\n]*)"|'([^'\\n]*)'|([^\\s,}#'"]*))`;
  const match = new RegExp(`(?:^|[\\s{,])["']?${key}["']?:${value}`).exec(text);
  return match?.slice(1).find((group) => group !== undefined) ?? null;
}

function findDefaultConfig(): string {
  const path = CONFIG_PLACES.map((place) => resolve(place)).find((place) => {
    return statSync(place, { throwIfNoEntry: false }) !== undefined;
  });
  if (path === undefined) throw new Error("no configuration was found");
  return path;
}
