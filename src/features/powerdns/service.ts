// SPDX-License-Identifier: Apache-2.0
/** The dialect has no state. Its service gives its routes the table, the store and other services. */
import { defineService, type Host, type Service } from "../../service-host/service.ts";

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
