// SPDX-License-Identifier: Apache-2.0
/**
 * Guesses a few options of the node, for threads that start before the configuration is checked
 * (src/app/server/early.ts). A start waits for this file, so it imports little.
 *
 * A guess can be wrong if the file is JSON or uses YAML anchors. So the work that it begins must be
 * discarded unless the loader agrees.
 */
import { dirname, resolve } from "node:path";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { readPlainSection } from "../../state/config/node/plain-section.ts";
import { STATE_DEFAULT, TABLE_MIB } from "../../state/config/node/section.ts";

export interface NodeGuess {
  /** Absolute paths of the configuration and of its state folder. */
  readonly file: string;
  readonly folder: string;
  readonly tableMiB: number;
  readonly hasTable: boolean;
  readonly hasXdp: boolean;
}

/** `file` is an absolute path. Null if the file cannot be read. */
export function guessNode(file: string): NodeGuess | null {
  try {
    const { state, limits, xdp } = readPlainSection(file) ?? {};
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
