// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the impact service, which predicts how a drain or a change moves traffic, and lets it
 * query the other servers of the cluster.
 */
import { getCluster } from "../../cluster/access.ts";
import { createImpactService, impactService } from "../../reconciler/impact/service.ts";
import { defineService } from "../../reconciler/service-host/service.ts";

export const service = defineService(impactService.name, (host) =>
  createImpactService(host, (question) => getCluster(host.services).survey(question)),
);
