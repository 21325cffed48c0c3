// SPDX-License-Identifier: Apache-2.0
/**
 * The service of the PowerDNS API. It gives the routes access to the host: the table, the store and
 * other services. It also removes the steering of dynamic records when their zone is deleted.
 */
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";

export interface DialectService extends Service {
  readonly host: Host;
}

export const service = defineService(
  "powerdns",
  (host): DialectService => ({
    host,
    rowsOfDeletion: async (apex) => (await import("./steering.ts")).rowsOfDeletion(host, apex),
  }),
);
