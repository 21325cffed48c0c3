// SPDX-License-Identifier: Apache-2.0
/** Runs exports for the API, one at a time: each holds all zone files in memory. */
import { createPool, runInPool } from "../../reconciler/compile/pool.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { ReplyMemory } from "../../runtime/http/reply-memory.ts";
import { createTurns } from "../../runtime/http/turns.ts";
import type { ExportReply } from "./job.ts";

export interface ExportService extends Service {
  buildReply(memory: ReplyMemory | undefined): Promise<ExportReply>;
}

export const service = defineService("export", ({ data, entries }): ExportService => {
  const inTurn = createTurns();
  let pool: ReturnType<typeof createPool> | undefined;

  return {
    buildReply: (memory) =>
      inTurn("export", async () => {
        await memory?.reserve(0);
        pool ??= createPool(entries.compiler);
        const reply = await runInPool<ExportReply>(
          pool,
          "exportReply",
          data.configFile,
          "an export",
        );
        if ("size" in reply) memory?.hold(reply.size);
        return reply;
      }),
    close: async () => pool?.destroy(),
  };
});
