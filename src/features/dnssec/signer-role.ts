// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether this server is a signer, one that holds private keys and signs zones itself. This is a file of its own because every server reports its role, even one that loads no
 * other code for signing.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import { holdsPrivateKeys } from "../../state/config/node/cluster.ts";

export function secretFileOf({ configuration }: Host): string {
  return configuration.state.loaded.node.signing.secretFile;
}

export function isSigner(host: Host): boolean {
  return holdsPrivateKeys(host.data.node.cluster, secretFileOf(host));
}
