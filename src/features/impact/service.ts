// SPDX-License-Identifier: Apache-2.0
/** Knows the traffic of each region. */
import { type Traffic, trafficOf } from "../../control/traffic.ts";
import { createRates } from "../../dataplane/rates.ts";
import { readersEnd } from "../../dataplane/reader-counts.ts";
import { defineService, type Service } from "../../reload/service.ts";

export interface ImpactService extends Service {
  /** Of the last half minute. It reads all tallies, so one call should serve a whole request. */
  traffic(): Traffic;
}

export const service = defineService("impact", ({ data, loop, now }): ImpactService => {
  const rates = createRates(loop.publisher.tallies, readersEnd(data));
  return {
    tick: () => rates.tick(now()),
    traffic: () => trafficOf(loop.core, rates.read(now())),
  };
});
