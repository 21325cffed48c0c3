// SPDX-License-Identifier: Apache-2.0
/**
 * Tells a start whether it may answer from the saved table at once. It must not if a zone has become
 * private since, or an acknowledged change is missing. The voucher, a small file beside the table, is:
 *
 *   a digest     The table has the access lists of the settings with this digest, and every
 *                acknowledged change. After an edit of those settings, the start waits for the lists.
 *   + a boot id  The same until the machine is restarted, and then like an empty file.
 *   no file      A list has changed since the last save. The start waits for the lists.
 *   empty        The table is "behind": it may lack an acknowledged change. The start waits until the
 *                store and the files are served.
 *
 * A change is acknowledged when the table has been saved with it. So the file is emptied only if that
 * fails or takes long, which needs no room on the disk. A later save writes the digest again.
 *
 * A single server has each change durably in its store, and need not wait for the disk a second time.
 * While changes come, it "binds" the voucher to the boot id of the machine. Increments of the table
 * are then written without a sync: they outlast the process, though not a power failure.
 */
import { hash } from "node:crypto";
import { appendFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { readFileStart } from "../../base/system/file.ts";
import { readBootId } from "../../base/system/running.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { syncToDisk, writePieces } from "../../state/files/write-file.ts";

export const VOUCHER_NAME = "table.voucher";
const DIGEST_LENGTH = 64;
/** With a boot id, which is a UUID. */
const BOUND_LENGTH = DIGEST_LENGTH + 36;
/** How long the voucher stays bound after the last change. Binding and releasing take four syncs. */
const BOUND_MS = 600_000;
/** The longest wait of a start for a table that is behind. Silence beyond it would be an outage. */
export const CATCH_UP_MS_MAX = 60_000;

type Configuration = Pick<LastGood, "state" | "digest">;

/**
 * The result is the same with and without the zones that only a folder lists, because a start
 * does not wait for large folders.
 */
export function digestAccessSettings({ state, digest }: Configuration): string {
  const { zones, zoneDefaults = {}, remotes, catalogs = [] } = state;
  // A default `allowQuery` also makes the zones of folders private, so the lists below would depend
  // on them. The digest of the whole text is used instead, and every edit counts.
  if (zoneDefaults["allowQuery"] !== undefined) return hash("sha256", digest);

  const lists = [];
  for (const { apex, transfer } of zones) {
    const { allowQuery, allowTransfer, catalog } = transfer;
    // A catalog zone without `allowQuery` answers only the clients of `allowTransfer`.
    if (catalog !== null) lists.push([apex, allowQuery, allowTransfer, catalog]);
    else if (allowQuery !== undefined) lists.push([apex, allowQuery]);
  }
  // The lists of zones in the store can name remotes, and inherit from the defaults.
  return hash("sha256", JSON.stringify([lists, catalogs, remotes, zoneDefaults["allowTransfer"]]));
}

/** Returns the digest, or "" if the table is behind or the file is missing, which reads as zeros. */
export function readVoucher(folder: string): string {
  const octets = readFileStart(join(folder, VOUCHER_NAME), DIGEST_LENGTH);
  return octets[0] === 0 || isSavedTableBehind(folder) ? "" : octets.toString("latin1");
}

export function writeVoucher(folder: string, digest: string): void {
  writePieces(join(folder, VOUCHER_NAME), [Buffer.from(digest)]);
}

export function isSavedTableBehind(folder: string): boolean {
  const size = measureVoucher(folder);
  if (size === null || size <= DIGEST_LENGTH) return size === 0;

  const octets = readFileStart(join(folder, VOUCHER_NAME), BOUND_LENGTH);
  return octets.toString("latin1", DIGEST_LENGTH) !== readBootId();
}

/** Returns null if there is no file. */
function measureVoucher(folder: string): number | null {
  try {
    return statSync(join(folder, VOUCHER_NAME)).size;
  } catch {
    return null;
  }
}

export function markSavedTableBehind(folder: string): void {
  writeFileSync(join(folder, VOUCHER_NAME), "", { mode: 0o600, flush: true });
  syncToDisk(folder);
}

function removeVoucher(folder: string): void {
  rmSync(join(folder, VOUCHER_NAME), { force: true });
  syncToDisk(folder);
}

interface Binding {
  /** Binds the voucher to this boot if it can, until BOUND_MS after the last call. */
  bind(): void;
  /** Whether increments of the table need no sync. */
  isBound(): boolean;
  /** Syncs the table, and ends the binding. */
  release(): void;
}

export interface VoucherKeeper extends Binding {
  /**
   * Call it with each configuration that comes into force. `changes` rises whenever an `allowQuery`
   * changes. Returns true if the table must be saved, so that the file is written.
   */
  configured(configuration: Configuration, changes: number): boolean;
  /** Call it when a save of the table begins. After a success, call the result, which writes the voucher. */
  take(): () => void;
  /**
   * Resolves when no crash can bring back an older table than the one in force: that one is saved,
   * or the saved one is marked as behind. Never rejects.
   */
  awaitSaved(saver: TableSaver): Promise<void>;
  /** The thread began with a table that was behind, and `caughtUp` has not been called. */
  isCatchingUp(): boolean;
  caughtUp(): void;
}

interface TableSaver {
  /** Saves the table now. Resolves to false if that fails or takes long. */
  flush(): Promise<boolean>;
  soon(): void;
}

/** `isPublished` returns whether the table has all changed lists. */
export function createVoucherKeeper(
  folder: string,
  isPublished: () => boolean,
  log: Pick<Log, "error">,
): VoucherKeeper {
  let digestInFile = readVoucher(folder);
  let isBehind = isSavedTableBehind(folder);
  let isCatchingUp = isBehind;
  let inForce: Configuration | null = null;
  let digestInForce = "";
  let knownChanges = 0;
  /** The digest that the running save will write; "" if it will write none. */
  let digestToWrite = "";
  let hasFailed = false;
  const binding = createBinding(folder, () => digestInFile);

  // Empties or removes the file by `change`. Returns false if that fails.
  const invalidate = (change: (folder: string) => void): boolean => {
    digestInFile = "";
    try {
      change(folder);
      hasFailed = false;
    } catch (error) {
      const reason = reasonOf(error);
      if (!hasFailed) log.error({ reason }, `${VOUCHER_NAME} could not be changed`);
      hasFailed = true;
    }
    return !hasFailed;
  };

  return {
    configured(configuration, changes) {
      if (configuration !== inForce) digestInForce = digestAccessSettings(configuration);
      inForce = configuration;
      if (changes !== knownChanges) {
        digestToWrite = "";
        // A bound voucher is emptied and not removed: after a power failure, the start must still
        // see that the table may lack changes.
        if (binding.isBound()) isBehind = invalidate(markSavedTableBehind);
        else if (digestInFile !== "") invalidate(removeVoucher);
      }
      knownChanges = changes;
      return digestInFile !== digestInForce;
    },
    take() {
      digestToWrite = isPublished() && !isCatchingUp ? digestInForce : "";
      return () => {
        if (digestToWrite === "" || digestToWrite === digestInFile) return;
        writeVoucher(folder, binding.isBound() ? digestToWrite + readBootId() : digestToWrite);
        digestInFile = digestToWrite;
        isBehind = false;
      };
    },
    async awaitSaved(saver) {
      // The empty file covers this change too, unless a running save is about to write a digest.
      if (isBehind && digestToWrite === "") return;
      if (await saver.flush()) return;

      digestToWrite = "";
      if (!isBehind) isBehind = invalidate(markSavedTableBehind);
      saver.soon();
    },
    ...binding,
    isCatchingUp: () => isCatchingUp,
    caughtUp() {
      isCatchingUp = false;
    },
  };
}

/**
 * `readSaved` returns the digest in the file, or "" if it has none. The file alone tells whether it
 * is bound, since an earlier process may have done that. A failure only costs time.
 */
function createBinding(folder: string, readSaved: () => string): Binding {
  const measure = (): number => (readSaved() === "" ? 0 : (measureVoucher(folder) ?? 0));
  const release = (): void => {
    if (measure() <= DIGEST_LENGTH) return;
    try {
      syncToDisk(join(folder, SAVED_TABLE_NAME));
      writeVoucher(folder, readSaved());
    } catch {
      timer.refresh();
    }
  };
  const timer = setTimeout(release, BOUND_MS).unref();

  return {
    release,
    isBound: () => measure() === BOUND_LENGTH,
    bind() {
      timer.refresh();
      const bootId = measure() === DIGEST_LENGTH ? readBootId() : "";
      try {
        if (bootId !== "") appendFileSync(join(folder, VOUCHER_NAME), bootId, { flush: true });
      } catch {
        // Increments are synced then. A part of the id counts as that of another boot.
      }
    },
  };
}
