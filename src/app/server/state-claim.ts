// SPDX-License-Identifier: Apache-2.0
/**
 * Locks the state folder for the running server, so that no second server uses it (M4 and M5 of
 * supervisor.ts).
 */

import { reasonOf, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { findLedger } from "../../base/system/budget/ledger.ts";
import { readRecord, writeRecord } from "../../base/system/budget/record.ts";
import { hasSavedTable } from "../../runtime/dataplane/saved/saved-name.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { claimFolder, Unwritable } from "../../runtime/threads/claim.ts";
import { numberNewFolder } from "../../state/files/format.ts";
import type { DaemonOptions } from "./options.ts";

export interface StateFolderLock {
  isTaken(): boolean;
  take(): Promise<void>;
  giveBack(): void;
}

/**
 * If the folder cannot be written, a saved table is still served, without the lock. Only the bound
 * addresses then keep a second server out. The lock is taken as soon as that is possible, since an
 * upgrade needs it.
 */
export function createStateFolderLock({
  node: { stateFolder },
  log,
}: DaemonOptions): StateFolderLock {
  let release: (() => void) | null = null;
  let retry: NodeJS.Timeout | undefined;
  const markRunning = createRunningMark(stateFolder, log);

  const takeLater = (): void => {
    const tryAgain = async (): Promise<void> => {
      release = await claimFolder(stateFolder, null);
      markRunning(true);
      log.info("the state folder can be written again");
      // The lock was given back while this attempt ran.
      if (retry === undefined) giveBack();
    };
    const onFailure = (): void => void (retry !== undefined && takeLater());
    retry = setTimeout(() => void tryAgain().catch(onFailure), TRANSIENT_RETRY_MS).unref();
  };

  const giveBack = (): void => {
    clearTimeout(retry);
    retry = undefined;
    if (release !== null) markRunning(false);
    release?.();
    release = null;
  };

  return {
    isTaken: () => release !== null,
    async take() {
      try {
        release = await claimFolder(stateFolder, CONTROL_SOCKET_NAME);
        numberNewFolder(stateFolder);
        markRunning(true);
      } catch (error) {
        if (!(error instanceof Unwritable && hasSavedTable(stateFolder))) throw error;
        log.error(`${error.message}; the saved table is served, and changes will not be saved`);
        takeLater();
      }
    },
    giveBack,
  };
}

/** Returns a function that notes in the state folder whether this server runs. Its first call reads the last note. */
function createRunningMark(stateFolder: string, log: Log): (isRunning: boolean) => void {
  const ledger = findLedger();
  let hasRead = false;

  return (isRunning) => {
    if (ledger === null) return;
    const incident = hasRead ? null : readRecord(ledger, stateFolder);
    hasRead = true;
    if (incident !== null)
      log.warn({ running: incident.running }, "the last server did not stop cleanly");

    try {
      writeRecord(ledger, stateFolder, isRunning);
    } catch (error) {
      log.warn({ reason: reasonOf(error) }, "the record of running work cannot be written");
    }
  };
}
