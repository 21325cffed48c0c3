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
import { nodeSection, STATE_DEFAULT, TABLE_MIB } from "../../state/config/node/section.ts";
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
  const named = args.find((arg, i) => !arg.startsWith("-") || args[i - 1] === "--config");
  try {
    const file = named === undefined ? firstPlace() : resolve(named);
    const text = nodeSection(textOf(readConfig(file))).replace(/(^|\s)#.*/g, "$1");
    const folder = resolve(dirname(file), valueIn(text, "state") ?? STATE_DEFAULT);
    const written = Number(valueIn(text, "tableMiB"));
    const isPossible =
      Number.isInteger(written) && written >= TABLE_MIB.min && written <= TABLE_MIB.max;
    const tableMiB = isPossible ? written : TABLE_MIB.default;
    const hasXdp = valueIn(text, "xdp") !== null;
    return { file, folder, tableMiB, hasTable: hasSavedTable(folder), hasXdp };
  } catch {
    // The full loader reports the error.
    return null;
  }
}

/** Null if the key is not there; "" if there is nothing on its line. */
function valueIn(text: string, key: string): string | null {
  const value = `[ \\t]*(?:"([^"\\n]*)"|'([^'\\n]*)'|([^\\s,}#'"]*))`;
  const found = new RegExp(`(?:^|[\\s{,])["']?${key}["']?:${value}`).exec(text);
  return found?.slice(1).find((one) => one !== undefined) ?? null;
}

function firstPlace(): string {
  const found = CONFIG_PLACES.map((place) => resolve(place)).find((place) => {
    return statSync(place, { throwIfNoEntry: false }) !== undefined;
  });
  if (found === undefined) throw new Error("no configuration was found");
  return found;
}
