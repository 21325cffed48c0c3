// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's service for upgrades. It asks the main thread to start a new program
 * (src/app/server/upgrade), and keeps the status. It also reports what an older program would not
 * serve (losses.ts), and what this version does differently (notice.ts).
 */

import { randomUUID } from "node:crypto";
import { version } from "../../base/system/version.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { Ability } from "../../runtime/threads/abilities.ts";
import {
  noUpgrade,
  type UpgradeRequest,
  type UpgradeStatus,
} from "../../state/documents/documents.ts";
// Imported at once, not on demand: by then the new program may have replaced the files of this one.
import { findLosses } from "./losses.ts";
import { UpgradeNotice } from "./notice.ts";

/**
 * The delay before the order, so that the API's reply is sent first. An upgrade ends this thread.
 * Milliseconds.
 */
const ORDER_AFTER_MS = 50;

export interface UpgradeService extends Service {
  /** The state of the last upgrade. */
  last(): UpgradeStatus;
  /** Starts another program that is to take over; null if an upgrade is under way. */
  begin(request: UpgradeRequest): UpgradeStatus | null;
}

export const service = defineService("upgrade", (host): UpgradeService => {
  const { post } = host;
  const notice = new UpgradeNotice(host);
  let last = noUpgrade;
  // The abilities that the new program lacks.
  let missing: readonly Ability[] = [];

  const reportLosses = (): void => {
    if (missing.length > 0) post({ kind: "losses", losses: findLosses(host, missing) });
  };

  return {
    onCommand(command) {
      if (command.kind !== "upgrade") return;
      last = command.status;
      if (last.state === "done" && last.to === version) notice.noteHandover(last.from);
      missing = command.missing ?? [];
      reportLosses();
    },
    stopping: reportLosses,
    tick: () => notice.tick(),
    symptoms: () => notice.listSymptoms(),
    last: () => ({ ...last, ...notice.describe() }),
    begin(request) {
      if (last.state === "running") return null;
      const id = randomUUID();
      last = { state: "running", id, from: version, to: "", reason: "" };
      setTimeout(() => post({ kind: "upgrade", order: { id, ...request } }), ORDER_AFTER_MS);
      return last;
    },
  };
});
