// SPDX-License-Identifier: Apache-2.0
/** The text of a zone while it is received: in a file beside that of the zone, or in memory. */
import { reasonOf } from "../../base/reason.ts";
import type { ReceivedText } from "../../dataplane/transfer-link.ts";
import { beginFile, type FileWriter } from "../../state/write-file.ts";
import { FILE_SIZE_MAX } from "../../system/file.ts";

export interface ZoneDraft {
  /** Appends octets, or ASCII text. */
  write(piece: string | Uint8Array): void;
  finish(): ReceivedText;
  /** Puts a file in the place of the zone's file. */
  commit(): void;
  /** Removes what was not committed. Never throws. */
  discard(): void;
}

/** What a draft on disk throws. */
export class DiskError extends Error {}

/** The file is created by the first piece. */
export function draftOnDisk(file: string): ZoneDraft {
  let writer: FileWriter | null = null;
  const attempt = <T>(use: (writer: FileWriter) => T): T => {
    try {
      writer ??= beginFile(file);
      return use(writer);
    } catch (error) {
      throw new DiskError(reasonOf(error), { cause: error });
    }
  };
  return {
    write: (piece) => attempt((open) => open.write(piece)),
    finish: () => attempt((open) => open.finish()),
    commit: () => attempt((open) => open.commit()),
    discard: () => writer?.discard(),
  };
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
    commit() {},
    discard() {},
  };
}
