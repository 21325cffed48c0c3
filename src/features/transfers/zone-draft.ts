// SPDX-License-Identifier: Apache-2.0
/** The text of a zone while it is received: in a file beside that of the zone, or in memory. */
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
   * Forces a finished file to disk and puts it in the place of the zone's file, unless the signal comes first.
   * `mayWait`: others follow.
   */
  commit(signal?: AbortSignal, mayWait?: boolean): Promise<void>;
  /** Removes what was not committed. Never throws. */
  discard(): void;
}

/** What a draft on disk throws. */
export class DiskError extends Error {}

/** The file is created by the first piece. */
export function draftOnDisk(file: string): ZoneDraft {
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

/** Its text is in shared memory, so that the threads that compile it need no copy. */
export function draftInMemory(): ZoneDraft {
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
