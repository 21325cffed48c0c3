// SPDX-License-Identifier: Apache-2.0
/** What the server listens on, and what it had to leave out, for status and readiness. */

import type { Log } from "../../src/telemetry/log.ts";
import type { ListeningReport } from "../../src/threads/messages.ts";

export interface Listening {
  /** The view holds these lists, so they are changed in place. */
  readonly lists: ListeningReport;
  /** The main thread has found other addresses. */
  update(report: ListeningReport): void;
  /** A listener of this thread could not be opened. Returns what ends the warning. */
  noteMissing(reason: string): () => void;
}

export function createListening(first: ListeningReport, log: Pick<Log, "error">): Listening {
  const [listen, missing] = [[...first.listen], [...first.missing]];
  const own: string[] = [];
  return {
    lists: { listen, missing },
    update(report) {
      listen.splice(0, listen.length, ...report.listen);
      missing.splice(0, missing.length, ...report.missing, ...own);
    },
    noteMissing(reason) {
      own.push(reason);
      missing.push(reason);
      log.error(reason);
      return () => {
        for (const list of [own, missing]) list.splice(list.indexOf(reason), 1);
      };
    },
  };
}
