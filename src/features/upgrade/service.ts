// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's service for upgrades. It asks the main thread to start a new program
 * (src/app/server/upgrade), and keeps the status.
 */

import { randomUUID } from "node:crypto";
import { version } from "../../base/system/version.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import {
  noUpgrade,
  type UpgradeRequest,
  type UpgradeStatus,
} from "../../state/documents/documents.ts";

/**
 * The delay before the order, so that the API's reply is sent first. An upgrade ends this thread.
 * Milliseconds.
 */
const ORDER_AFTER_MS = 50;

export interface UpgradeService extends Service {
  last(): UpgradeStatus;
  /** Starts another program that is to take over; null if an upgrade is under way. */
  begin(request: UpgradeRequest): UpgradeStatus | null;
}

export const service = defineService("upgrade", ({ post }): UpgradeService => {
  let last = noUpgrade;

  return {
    onCommand(command) {
      if (command.kind === "upgrade") last = command.status;
    },
    last: () => last,
    begin(request) {
      if (last.state === "running") return null;
      const id = randomUUID();
      last = { state: "running", id, from: version, to: "", reason: "" };
      setTimeout(() => post({ kind: "upgrade", order: { id, ...request } }), ORDER_AFTER_MS);
      return last;
    },
  };
});
