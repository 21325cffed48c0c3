// SPDX-License-Identifier: Apache-2.0
/** Starts the service for traffic and predictions, and connects it to the other servers. */
import { getCluster } from "../../cluster/access.ts";
import { createImpactService, impactService } from "../../reconciler/impact/service.ts";
import { defineService } from "../../reconciler/service-host/service.ts";

export const service = defineService(impactService.name, (host) =>
  createImpactService(host, (question) => getCluster(host.services).survey(question)),
);
