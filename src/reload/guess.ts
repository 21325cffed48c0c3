// SPDX-License-Identifier: Apache-2.0
/**
 * What a configuration seems to say of its node, for threads that are started before it is read.
 *
 * Little is imported here: a start waits for this file before it does anything else.
 */
import { statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { textOf } from "../base/text.ts";
import { nodeSection } from "../config/node/section.ts";
import { readConfig } from "../config/read-text.ts";
import { hasSavedTable } from "../dataplane/saved/saved-name.ts";
import { CONFIG_PLACES } from "../terminal/verb-rows.ts";

/** As in config/schema.ts, which is not imported here, since it takes long: a test compares. */
const DEFAULTS = { state: "./state", tableMiB: 1024 } as const;
const TABLE_MIB_MAX = 4096;

export interface NodeGuess {
  /** Absolute paths of the configuration and of its state folder. */
  readonly file: string;
  readonly folder: string;
  readonly tableMiB: number;
  readonly hasTable: boolean;
  readonly hasXdp: boolean;
}

/**
 * What the configuration seems to say, found without a parser, which would take longer than all that
 * is begun here; null if there is nothing to see.
 */
export function guessNode(args: readonly string[]): NodeGuess | null {
  const named = args.find((arg, i) => !arg.startsWith("-") || args[i - 1] === "--config");
  try {
    const file = named === undefined ? firstPlace() : resolve(named);
    const text = nodeSection(textOf(readConfig(file))).replace(/(^|\s)#.*/g, "$1");
    const folder = resolve(dirname(file), valueIn(text, "state") ?? DEFAULTS.state);
    const written = Number(valueIn(text, "tableMiB"));
    const isPossible = Number.isInteger(written) && written >= 1 && written <= TABLE_MIB_MAX;
    const tableMiB = isPossible ? written : DEFAULTS.tableMiB;
    const hasXdp = valueIn(text, "xdp") !== null;
    return { file, folder, tableMiB, hasTable: hasSavedTable(folder), hasXdp };
  } catch {
    // Whoever reads it in earnest says what is wrong.
    return null;
  }
}

/** Null if the key is not there; "" if there is nothing on its line. */
function valueIn(text: string, key: string): string | null {
  const value = `[ \\t]*(?:"([^"\\n]*)"|'([^'\\n]*)'|([^\\s,}#'"]*))`;
  const found = new RegExp(`(?:^|[\\s{,])["']?${key}["']?:${value}`).exec(text);
  return found?.slice(1).find((one) => one !== undefined) ?? null;
}

/** The state folder that a configuration names, whatever errors it has; null if it cannot be read. */
export function guessFolder(file: string): string | null {
  return guessNode([file])?.folder ?? null;
}

function firstPlace(): string {
  const found = CONFIG_PLACES.map((place) => resolve(place)).find((place) => {
    return statSync(place, { throwIfNoEntry: false }) !== undefined;
  });
  if (found === undefined) throw new Error("no configuration was found");
  return found;
}
