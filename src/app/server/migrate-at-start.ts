// SPDX-License-Identifier: Apache-2.0
/** Migrates the state folder before a server starts on it. */
import { reasonOf } from "../../base/common/reason.ts";
import { version } from "../../base/system/version.ts";
import { migrate } from "../../migrations/migrate.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { claimFolder } from "../../runtime/threads/claim.ts";
import { STATE_FORMAT } from "../../state/files/format.ts";
import type { Predecessor } from "./upgrade/handover.ts";

/**
 * In an upgrade the previous server releases the folder first. The returned predecessor replaces
 * the given one, and finishes the migration as soon as that server is told to end.
 */
export async function migrateAtStart(
  configFile: string,
  stateFolder: string,
  predecessor: Predecessor | null,
  log: Log,
): Promise<Predecessor | null> {
  const counts = (await predecessor?.take(version)) ?? {};
  const warn = (text: string): void => log.warn(text);
  const release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
  const { backup, finish } = await migrate({ configFile, stateFolder, warn }).finally(release);
  log.info({ backup }, `the state folder is migrated to format ${STATE_FORMAT}`);
  if (predecessor === null) {
    finish();
    return null;
  }

  return {
    ...predecessor,
    take: async () => counts,
    relieve() {
      const lastCounts = predecessor.relieve();
      try {
        finish();
      } catch (error) {
        log.warn({ reason: reasonOf(error) }, "the next start repeats the migration");
      }
      return lastCounts;
    },
  };
}
