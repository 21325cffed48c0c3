// SPDX-License-Identifier: Apache-2.0
/** Whether this server signs. Every server reports that, also one that loads nothing else for signing. */
import { signingOf } from "../../config/node/section.ts";
import type { Host } from "../../service-host/service.ts";

export function secretFileOf({ configuration }: Host): string {
  return signingOf(configuration.state.loaded.node).secretFile;
}

export function isSigner(host: Host): boolean {
  const { cluster } = host.data.node;
  return !cluster || (!("follow" in cluster) && secretFileOf(host) !== "");
}
