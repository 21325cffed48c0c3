// SPDX-License-Identifier: Apache-2.0
/** Keeps entries of the audit log while its disk is full or read-only, and writes them afterwards. */
import { reasonOf } from "../../base/common/reason.ts";
import { boundEntry } from "../../runtime/telemetry/audit-entry.ts";
import { type AuditFile, chooseSeries } from "../../runtime/telemetry/audit-file.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";

export interface AuditQueue {
  append(entry: AuditDocument): void;
  /** Why entries wait; null if none does. */
  failure(): string | null;
}

/**
 * Waiting entries of each series of the audit log, so that refusals cannot displace changes. Older
 * entries remain only in the log of the server.
 */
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
    append(fullEntry) {
      const entry = boundEntry(fullEntry);
      waiting.push(entry);

      const series = chooseSeries(entry);
      const sameSeries = waiting.filter((other) => chooseSeries(other) === series);
      if (sameSeries.length > WAITING_MAX) waiting.splice(waiting.indexOf(sameSeries[0]!), 1);

      flush();
      if (failure !== null)
        log.error({ ...entry, reason: failure }, "the audit log cannot be written");
    },
    failure: () => failure,
  };
}
