// SPDX-License-Identifier: Apache-2.0
/** The text of a zone while it is received: in a file beside that of the zone, or in memory. */
import { dirname } from "node:path";
import { reasonOf } from "../../base/reason.ts";
import type { ReceivedText } from "../../dataplane/transfer-link.ts";
import { beginFile, type FileWriter, syncFolder } from "../../state-files/write-file.ts";
import { FILE_SIZE_MAX } from "../../system/file.ts";

export interface ZoneDraft {
  /** Appends octets, or ASCII text. */
  write(piece: string | Uint8Array): void;
  /** Ends the text, which can be read from then on. */
  finish(): ReceivedText;
  /** Forces a finished file to disk. Nothing else may be called until it has ended. */
  sync(): Promise<void>;
  /** Puts a synced file in the place of the zone's file, unless the signal comes first. `mayWait`: others follow. */
  commit(signal?: AbortSignal, mayWait?: boolean): Promise<void>;
  /** Removes what was not committed. Never throws. */
  discard(): void;
}

/** What a draft on disk throws. */
export class DiskError extends Error {}

/** The file is created by the first piece. */
export function draftOnDisk(file: string): ZoneDraft {
  let writer: FileWriter | null = null;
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
    sync: () => open().syncInBackground().catch(failOnDisk),
    async commit(signal, mayWait = false) {
      const replace = (): void => {
        if (!signal?.aborted) open().commitUnsynced();
      };
      await commitTogether(dirname(file), replace, mayWait).catch(failOnDisk);
    },
    discard: () => writer?.discard(),
  };
}

function failOnDisk(error: unknown): never {
  throw new DiskError(reasonOf(error), { cause: error });
}

interface Commit {
  readonly replace: () => void;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Group {
  readonly commits: Commit[];
  readonly timer: NodeJS.Timeout;
}

/** The commits that wait, by folder. */
const waiting = new Map<string, Group>();

/** While other zones are being received, a commit waits for them: so long, or until there are so many. */
const GROUP_MS_MAX = 200;
const GROUP_SIZE_MAX = 192;

/**
 * The zones of a group wait for the disk once, and are published together. Their callers go on in the turn
 * that has replaced the files, so no change of the configuration comes between.
 */
function commitTogether(
  folder: string,
  replace: Commit["replace"],
  mayWait: boolean,
): Promise<void> {
  const group = waiting.get(folder) ?? {
    commits: [],
    timer: setTimeout(commitWaiting, GROUP_MS_MAX, folder),
  };
  waiting.set(folder, group);

  return new Promise((resolve, reject) => {
    const size = group.commits.push({ replace, resolve, reject });
    if (!mayWait || size === GROUP_SIZE_MAX) setImmediate(commitWaiting, folder);
  });
}

function commitWaiting(folder: string): void {
  if (!waiting.has(folder)) return;
  const { commits, timer } = waiting.get(folder)!;
  waiting.delete(folder);
  clearTimeout(timer);

  for (const { replace, reject } of commits) {
    try {
      replace();
    } catch (error) {
      reject(error);
    }
  }
  try {
    syncFolder(folder);
    for (const { resolve } of commits) resolve();
  } catch (error) {
    for (const { reject } of commits) reject(error);
  }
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
