// SPDX-License-Identifier: Apache-2.0
/** Runs exports for the API, one at a time: each holds all zone files in memory. */
import { createPool, runInPool } from "../../reconciler/compile/pool.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import type { ExportReply } from "./job.ts";

export interface ExportService extends Service {
  buildReply(): Promise<ExportReply>;
}

export const service = defineService("export", ({ data, entries }): ExportService => {
  const inTurn = createTurns();
  let pool: ReturnType<typeof createPool> | undefined;

  return {
    buildReply: () =>
      inTurn("export", () => {
        pool ??= createPool(entries.compiler);
        return runInPool(pool, "exportReply", data.configFile, "an export");
      }),
    close: async () => pool?.destroy(),
  };
});
