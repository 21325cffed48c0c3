// SPDX-License-Identifier: Apache-2.0
/**
 * The service that provides summaries of policies and pools for the API. It does no work until they
 * are requested.
 */

import { type ImpactService, impactService } from "../../reconciler/impact/service.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { roundRate } from "../../steering/planning/traffic.ts";
import type { PolicySummary, PoolSummary } from "./schemas.ts";
import type { Summary } from "./summaries.ts";

export interface Steering extends Service {
  readonly trafficIn: ImpactService["trafficIn"];
  /** `traffic` defaults to that of this server. */
  policies(traffic?: Traffic): Promise<readonly Summary<PolicySummary>[]>;
  pools(): Promise<readonly Summary<PoolSummary>[]>;
}

export const service = defineService("steering", ({ loop, services }): Steering => {
  const impact = services.get(impactService);
  return {
    trafficIn: impact.trafficIn,
    async policies(traffic = impact.traffic()) {
      const { listPolicySummaries } = await import("./summaries.ts");
      return listPolicySummaries(loop.core, (id) => {
        const rate = traffic.ofPolicy(id);
        return rate && roundRate(rate);
      });
    },
    pools: async () => (await import("./summaries.ts")).listPoolSummaries(loop.core),
  };
});
