// SPDX-License-Identifier: Apache-2.0
/** Knows the traffic of each region, and predicts what a change would do to it. */
import { type Traffic, trafficOf } from "../../control/traffic.ts";
import { createRates } from "../../dataplane/rates.ts";
import { readersEnd } from "../../dataplane/reader-counts.ts";
import { defineService, type Service } from "../../host/service.ts";
import { createTurns } from "../../http/turns.ts";
import type { Change, Predicted } from "./job.ts";

export interface ImpactService extends Service {
  /** Of the last half minute. It reads all tallies, so one call should serve a whole request. */
  traffic(): Traffic;
  predict(change: Change): Promise<Predicted>;
}

export const service = defineService("impact", (host): ImpactService => {
  const { data, loop, entries, now } = host;
  const rates = createRates(loop.publisher.tallies, readersEnd(data));
  const traffic = (): Traffic => trafficOf(loop.core, rates.read(now()));
  const stop = new AbortController();
  const inTurn = createTurns();
  return {
    tick: () => rates.tick(now()),
    stopping: () => stop.abort(),
    traffic,
    predict: (change) =>
      inTurn("prediction", async () => {
        const { jobOf, runJob } = await import("./job.ts");
        const server = host.configuration.state.loaded.node.name;
        const job = jobOf(loop.core, change, { server, traffic: traffic(), now: now() });
        return job === null ? { warnings: [] } : runJob(entries.impact, job, stop.signal);
      }),
  };
});
