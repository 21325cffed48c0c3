// SPDX-License-Identifier: Apache-2.0
/**
 * A draft holds the text of a zone while it is received: in a temporary file beside the zone's
 * file, or in memory if the disk fails. The zone's file is replaced only when the draft is
 * committed.
 */
import { dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { syncFile } from "../../runtime/dataplane/sync-files.ts";
import type { ReceivedText } from "../../runtime/dataplane/transfer-link.ts";
import { beginFile, type FileWriter } from "../../state/files/write-file.ts";
import { commitTogether } from "./commit-groups.ts";

export interface ZoneDraft {
  /** Appends octets, or ASCII text. */
  write(piece: string | Uint8Array): void;
  /** Ends the text, which can be read from then on. */
  finish(): ReceivedText;
  /** Forces a finished file to disk ahead of its commit. Nothing else may be called until it has ended. */
  sync(): Promise<void>;
  /**
   * Forces a finished file to disk and replaces the zone's file with it, unless `signal` is aborted
   * first. `mayWait` means that more commits will follow, and this one may wait for them.
   */
  commit(signal?: AbortSignal, mayWait?: boolean): Promise<void>;
  /** Removes the draft unless it was committed. Never throws. */
  discard(): void;
}

/** The error that a draft on disk throws when a file operation fails. */
export class DiskError extends Error {}

/** Creates a draft in a temporary file, which is opened on first use. */
export function createDiskDraft(file: string): ZoneDraft {
  let writer: FileWriter | null = null;
  let isSynced = false;
  const open = (): FileWriter => (writer ??= beginFile(file));

  return {
    write(piece) {
      try {
        open().write(piece);
      } catch (error) {
        failOnDisk(error);
      }
    },
    finish() {
      try {
        return open().flush();
      } catch (error) {
        return failOnDisk(error);
      }
    },
    async sync() {
      await syncFile(open().descriptor).catch(failOnDisk);
      isSynced = true;
    },
    async commit(signal, mayWait = false) {
      const replace = (): void => {
        if (!signal?.aborted) open().commitUnsynced();
      };
      const unsynced = isSynced ? null : open().descriptor;
      await commitTogether(dirname(file), { unsynced, replace }, mayWait).catch(failOnDisk);
    },
    discard: () => writer?.discard(),
  };
}

function failOnDisk(error: unknown): never {
  throw new DiskError(reasonOf(error), { cause: error });
}

/**
 * Creates a draft in memory. The finished text is in shared memory, so that the threads that
 * compile it need no copy.
 */
export function createMemoryDraft(): ZoneDraft {
  let buffer = Buffer.alloc(0);
  let size = 0;
  return {
    write(piece) {
      const needed = size + piece.length;
      if (needed > FILE_SIZE_MAX) throw new Error(`the zone has more than ${FILE_SIZE_MAX} bytes`);
      if (needed > buffer.length) {
        buffer = Buffer.concat([buffer.subarray(0, size)], Math.min(2 * needed, FILE_SIZE_MAX));
      }

      if (typeof piece === "string") buffer.write(piece, size, "latin1");
      else buffer.set(piece, size);
      size = needed;
    },
    finish() {
      const text = new Uint8Array(new SharedArrayBuffer(size));
      text.set(buffer.subarray(0, size));
      return text;
    },
    async sync() {},
    async commit() {},
    discard() {},
  };
}
