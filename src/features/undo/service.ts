// SPDX-License-Identifier: Apache-2.0
/** The history is in the store, so this service only gives its routes the host. */
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";

export const service = defineService("undo", (host): Service & { readonly host: Host } => ({
  host,
}));
