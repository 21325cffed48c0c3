// SPDX-License-Identifier: Apache-2.0
/** Chooses the endpoints of a client for programs that do not use DNS, with a cache. */

import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";
import { rememberSelections } from "./selections.ts";

export interface SelectService extends Service {
  /**
   * Returns the endpoints that a client would get now, or null if no policy decides that. `caller`
   * is the address that the request came from, or null for the control socket. A private zone must
   * admit both, because a caller can name any client.
   */
  select(name: string, client: string, type: string, caller: string | null): SelectDocument | null;
}

/** The interface behind a link-local address, as in `fe80::1%eth0`. */
const ZONE_ID = /%.*/;

export const service = defineService("redirect", ({ memory, loop, explainer }): SelectService => {
  const select = rememberSelections({
    select: (name, client, type): SelectDocument | null =>
      currentRoot(memory.control) === 0 ? null : explainer().select(name, client, type),
    // Both counters only grow, so their sum changes whenever either does.
    version: () => currentEpoch(memory.control) + loop.last.wordsWritten,
    now: () => performance.now(),
  });

  return {
    select(name, client, type, caller) {
      const isCallerRefused =
        caller !== null && select(name, caller.replace(ZONE_ID, ""), type) === null;
      return isCallerRefused ? null : select(name, client, type);
    },
  };
});
