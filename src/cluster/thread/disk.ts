// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the cluster thread wait for a disk that is full or read-only.
 *
 * A server that cannot write must not acknowledge entries, so it takes no part in Raft meanwhile.
 * Its thread still has work: it exchanges the health of endpoints, adopts drains, and reports the
 * reason to operators.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";

/** Errors that end without a restart, when an operator has made room or repaired the disk. */
const TRANSIENT_CODES = new Set(
  "ENOSPC EDQUOT EFBIG EROFS EIO EACCES EPERM EMFILE ENFILE".split(" "),
);
const RETRY_MS = 1000;

/** Retries `write` after disk errors until it succeeds. Other errors are thrown. */
export type Persist = <T>(write: () => Promise<T>) => Promise<T>;

export interface Disk {
  readonly persist: Persist;
  /** Why a write is waiting; "" if none is. */
  trouble(): string;
  /** Rejects the waiting writes with their errors. */
  close(): void;
}

export function isDiskError(error: unknown): boolean {
  const { code = "", cause } = (error ?? {}) as NodeJS.ErrnoException;
  return TRANSIENT_CODES.has(code) || (cause !== undefined && isDiskError(cause));
}

export function describeDiskError(error: unknown): string {
  return `its state folder cannot be written: ${reasonOf(error)}`;
}

export function createDisk(log: Pick<Log, "error" | "info">): Disk {
  const closed = new AbortController();
  /** The error of each waiting write. */
  const reasons = new Map<object, string>();
  return {
    trouble: () => reasons.values().next().value ?? "",
    close: () => closed.abort(),
    async persist(write) {
      try {
        for (;;) {
          try {
            return await write();
          } catch (error) {
            if (!isDiskError(error) || closed.signal.aborted) throw error;
            const reason = describeDiskError(error);
            if (reasons.size === 0) log.error(`this server accepts no changes, because ${reason}`);
            reasons.set(write, reason);
            await pause(RETRY_MS, null, { signal: closed.signal }).catch(() => {});
          }
        }
      } finally {
        const hasRecovered = reasons.delete(write) && reasons.size === 0 && !closed.signal.aborted;
        if (hasRecovered) log.info("the state folder can be written again");
      }
    },
  };
}
