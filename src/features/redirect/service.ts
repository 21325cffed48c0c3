// SPDX-License-Identifier: Apache-2.0
/** Chooses the endpoints of a client for programs that do not use DNS. */

import { findExplainer } from "../../reconciler/service-host/explainer.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { maySendPrivateSubnet } from "../../serving/answer/access.ts";
import { setClient } from "../../serving/answer/locate.ts";
import { isPrivateAddress } from "../../serving/answer/private-address.ts";
import type { Client } from "../../serving/answer/scratch.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { SelectDocument } from "../../state/documents/documents.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";

export interface SelectService extends Service {
  /**
   * Returns the endpoints that a client would get now, or null if no policy decides that. `caller`
   * is the address that the request came from, or null for the control socket. A private zone must
   * admit both, because a caller can name any client. For the same reason a private client counts
   * only from a caller that may send private subnets. Any other gets its own endpoints.
   */
  select(name: string, client: string, type: string, caller: string | null): SelectDocument | null;
  isPrivate(client: string): boolean;
}

/** The interface behind a link-local address, as in `fe80::1%eth0`. */
const ZONE_ID = /%.*/;

export const service = defineService("redirect", (host): SelectService => {
  const { memory } = host;
  const { buffer, byteOffset, byteLength } = memory.settings;
  const settings = new Uint8Array(buffer, byteOffset, byteLength);
  const located: Client = { family: 4, high: 0, low: 0, scopeBase: 0 };
  const isPrivate = (client: string): boolean => {
    const { octets, family } = parseAddress(client)!;
    // This finds an IPv4 address that is embedded in IPv6.
    setClient(located, octets, 0, family, octets.length * 8);
    return isPrivateAddress(located.family, located.high);
  };
  const isForged = (client: string, caller: string): boolean => {
    if (!isPrivate(client)) return false;
    const { octets, family } = parseAddress(caller)!;
    return !maySendPrivateSubnet(settings, octets, 0, family);
  };

  return {
    isPrivate,
    select(name, client, type, caller) {
      if (currentRoot(memory.control) === 0) return null;
      const explainer = findExplainer(host);
      if (caller === null) return explainer.select(name, client, type);

      const address = caller.replace(ZONE_ID, "");
      return explainer.select(name, isForged(client, address) ? address : client, type, address);
    },
  };
});
