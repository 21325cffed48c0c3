// SPDX-License-Identifier: Apache-2.0
/** Whether this server signs. Every server reports that, also one that loads nothing else for signing. */

import type { Host } from "../../reconciler/service-host/service.ts";
import { signingOf } from "../../state/config/node/section.ts";

export function secretFileOf({ configuration }: Host): string {
  return signingOf(configuration.state.loaded.node).secretFile;
}

export function isSigner(host: Host): boolean {
  const { cluster } = host.data.node;
  return !cluster || (!("follow" in cluster) && secretFileOf(host) !== "");
}
