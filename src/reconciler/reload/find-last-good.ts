// SPDX-License-Identifier: Apache-2.0
/** Apart from last-good.ts, which a start imports before the parser. */
import { resolve } from "node:path";
import { writeStderr } from "../../runtime/telemetry/stderr.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { stateFolderOf } from "../../state/config/node/written.ts";
import { readLastGood } from "./last-good.ts";

/**
 * What was last in force of a configuration file, whatever errors the file has now, and whichever
 * version kept it. Null if there is none, or it cannot be read, which is reported.
 */
export function findLastGood(configFile: string): LastGood | null {
  const folder = stateFolderOf(configFile);
  if (folder === null) return null;

  return readLastGood(folder, resolve(configFile), (problem) =>
    writeStderr(`azimuth: ${problem}\n`),
  );
}
