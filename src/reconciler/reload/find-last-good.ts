// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the saved last good configuration that belongs to a configuration file. This needs the
 * parser, so it is kept out of last-good.ts, which a start imports before the parser.
 */
import { resolve } from "node:path";
import { writeStderr } from "../../runtime/telemetry/stderr.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { readStateFolder } from "../../state/config/node/written.ts";
import { needsMigration } from "../../state/files/format.ts";
import { readLastGood } from "./last-good.ts";

/** Works whatever errors the file has now. Null if there is none; an unreadable one is reported on stderr. */
export function findLastGood(configFile: string): LastGood | null {
  const folder = readStateFolder(configFile);
  if (folder === null) return null;

  return readLastGood(folder, resolve(configFile), (problem) => {
    // The format of an earlier release is no damage: the start migrates it.
    if (!needsMigration(folder)) writeStderr(`azimuth: ${problem}\n`);
  });
}
