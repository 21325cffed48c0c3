// SPDX-License-Identifier: Apache-2.0
/**
 * The service of undo has no state, because the history is in the store. It only gives its routes
 * access to the host.
 */
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";

export const service = defineService("undo", (host): Service & { readonly host: Host } => ({
  host,
}));
