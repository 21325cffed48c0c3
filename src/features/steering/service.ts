// SPDX-License-Identifier: Apache-2.0
/** Gives the summaries of policies and pools. It does nothing until they are asked for. */

import { type ImpactService, impactService } from "../../reconciler/impact/service.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import type { PolicySummary, PoolSummary } from "./schemas.ts";
import type { Summary } from "./summaries.ts";

export interface Steering extends Service {
  readonly trafficIn: ImpactService["trafficIn"];
  /** Without `traffic`, with that of this server. */
  policies(traffic?: Traffic): Promise<readonly Summary<PolicySummary>[]>;
  pools(): Promise<readonly Summary<PoolSummary>[]>;
}

export const service = defineService("steering", ({ loop, services }): Steering => {
  const impact = services.get(impactService);
  return {
    trafficIn: impact.trafficIn,
    async policies(traffic = impact.traffic()) {
      const { policySummaries } = await import("./summaries.ts");
      return policySummaries(loop.core, (id) => {
        const rate = traffic.ofPolicy(id);
        return rate && roundRate(rate);
      });
    },
    pools: async () => (await import("./summaries.ts")).poolSummaries(loop.core),
  };
});
