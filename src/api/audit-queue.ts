// SPDX-License-Identifier: Apache-2.0
/** Keeps entries of the audit log while its disk is full or read-only, and writes them afterwards. */
import { reasonOf } from "../base/reason.ts";
import type { AuditDocument } from "../documents/documents.ts";
import type { AuditFile } from "../telemetry/audit-file.ts";
import type { Log } from "../telemetry/log.ts";

export interface AuditQueue {
  append(entry: AuditDocument): void;
  /** Why entries wait; null if none does. */
  failure(): string | null;
}

/** Older ones are only in the log of the server. */
const WAITING_MAX = 1000;
const RETRY_MS = 2000;

export function createAuditQueue(file: AuditFile, log: Log): AuditQueue {
  const waiting: AuditDocument[] = [];
  let failure: string | null = null;
  let timer: NodeJS.Timeout | undefined;
  const flush = (): void => {
    clearTimeout(timer);
    try {
      for (; waiting.length > 0; waiting.shift()) file.append(waiting[0]!);
      failure = null;
    } catch (error) {
      failure = reasonOf(error);
      timer = setTimeout(flush, RETRY_MS).unref();
    }
  };
  return {
    append(entry) {
      if (waiting.push(entry) > WAITING_MAX) waiting.shift();
      flush();
      if (failure !== null)
        log.error({ ...entry, reason: failure }, "the audit log cannot be written");
    },
    failure: () => failure,
  };
}
