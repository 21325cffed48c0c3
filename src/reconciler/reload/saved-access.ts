// SPDX-License-Identifier: Apache-2.0
/**
 * Tells a start whether the saved table has the right access lists. If that is not certain, the
 * server answers only when the control thread has put them in force.
 *
 * A small file beside the table has a digest of the settings that the lists come from. It is removed
 * whenever a list changes, and written when the table has been saved. So it is missing after a crash
 * in between, and differs after an edit while the server was stopped.
 */
import { hash } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { readFileStart } from "../../base/system/file.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { syncToDisk, writePieces } from "../../state/files/write-file.ts";

export const SAVED_ACCESS_NAME = "table.access";
const DIGEST_LENGTH = 64;

type Configuration = Pick<LastGood, "state" | "digest">;

/**
 * The result is the same with and without the zones that only a folder lists, because a start
 * does not wait for large folders.
 */
export function digestAccessSettings({ state, digest }: Configuration): string {
  const { zones, zoneDefaults = {}, remotes, catalogs = [] } = state;
  // Those zones are then private too, and cannot be told from the others. So every edit counts.
  if (zoneDefaults["allowQuery"] !== undefined) return hash("sha256", digest);

  const closed = [];
  for (const { apex, transfer } of zones) {
    const { allowQuery, allowTransfer, catalog } = transfer;
    if (catalog !== null) closed.push([apex, allowQuery, allowTransfer, catalog]);
    else if (allowQuery !== undefined) closed.push([apex, allowQuery]);
  }
  // The lists of zones in the store can name remotes, and inherit from the defaults.
  return hash("sha256", JSON.stringify([closed, catalogs, remotes, zoneDefaults["allowTransfer"]]));
}

/** Returns "" if there is none. */
export function readSavedAccess(folder: string): string {
  const octets = readFileStart(join(folder, SAVED_ACCESS_NAME), DIGEST_LENGTH);
  return octets[0] === 0 ? "" : octets.toString("latin1");
}

export function writeSavedAccess(folder: string, digest: string): void {
  writePieces(join(folder, SAVED_ACCESS_NAME), [Buffer.from(digest)]);
}

export function removeSavedAccess(folder: string): void {
  rmSync(join(folder, SAVED_ACCESS_NAME), { force: true });
  syncToDisk(folder);
}

export interface AccessKeeper {
  /**
   * Call it with each configuration that comes into force. `changes` counts the changed lists.
   * Returns true if the table must be saved, so that the file is written.
   */
  configured(configuration: Configuration, changes: number): boolean;
  /** Call it when a save begins, and its result when that has succeeded. */
  take(): () => void;
}

/** `isPublished` returns whether the table has all changed lists. */
export function createAccessKeeper(
  folder: string,
  isPublished: () => boolean,
  log: Pick<Log, "error">,
): AccessKeeper {
  let saved = readSavedAccess(folder);
  let last: Configuration | null = null;
  let digest = "";
  let knownChanges = 0;

  const forget = (): void => {
    saved = "";
    try {
      removeSavedAccess(folder);
    } catch (error) {
      log.error({ reason: reasonOf(error) }, `${SAVED_ACCESS_NAME} could not be removed`);
    }
  };

  return {
    configured(configuration, changes) {
      if (configuration !== last) digest = digestAccessSettings(configuration);
      last = configuration;
      if (changes !== knownChanges && saved !== "") forget();
      knownChanges = changes;
      return saved !== digest;
    },
    take() {
      const [taken, changes] = [isPublished() ? digest : "", knownChanges];
      return () => {
        if (taken === "" || taken === saved || changes !== knownChanges) return;
        writeSavedAccess(folder, taken);
        saved = taken;
      };
    },
  };
}
