// SPDX-License-Identifier: Apache-2.0
/**
 * Guesses a few options of the node, for threads that start before the configuration is checked
 * (src/app/server/early.ts). A start waits for this file, so it imports little.
 *
 * A guess is wrong for JSON and anchors. It may only begin work that is discarded unless the loader agrees.
 */
import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { textOf } from "../../base/common/text.ts";
import { readYamlStrings } from "../../base/common/yaml.ts";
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

/** What the file is assumed to hold. Nothing has checked it yet. */
interface WrittenFile {
  readonly node?: { state?: string; limits?: { tableMiB?: string }; xdp?: unknown };
}

/**
 * Parses only the section `node`, and not with the schema, whose import takes longer than the early
 * work. Null if the file cannot be read.
 */
export function guessNode(args: readonly string[]): NodeGuess | null {
  const fileArgument = args.find((arg, i) => !arg.startsWith("-") || args[i - 1] === "--config");
  try {
    const file = fileArgument === undefined ? findDefaultConfig() : resolve(fileArgument);
    const documents = readYamlStrings(extractNodeSection(textOf(readConfig(file))));
    const written = Array.isArray(documents)
      ? (documents[0] as WrittenFile | undefined)
      : undefined;
    const { state, limits, xdp } = written?.node ?? {};
    const folder = resolve(dirname(file), state ?? STATE_DEFAULT);

    const size = Number(limits?.tableMiB);
    const isPossible = Number.isInteger(size) && size >= TABLE_MIB.min && size <= TABLE_MIB.max;
    const tableMiB = isPossible ? size : TABLE_MIB.default;

    return { file, folder, tableMiB, hasTable: hasSavedTable(folder), hasXdp: xdp !== undefined };
  } catch {
    // The full loader reports the error.
    return null;
  }
}

function findDefaultConfig(): string {
  const path = CONFIG_PLACES.map((place) => resolve(place)).find((place) => {
    return statSync(place, { throwIfNoEntry: false }) !== undefined;
  });
  if (path === undefined) throw new Error("no configuration was found");
  return path;
}
