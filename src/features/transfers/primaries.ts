// SPDX-License-Identifier: Apache-2.0
/**
 * The servers from which a secondary zone is fetched. Each address of a remote is one of them,
 * because the addresses may be different machines with different versions.
 */
import type { WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";

export interface Primary {
  /** Id of the remote. */
  readonly id: string;
  /** Null if there is no such remote. */
  readonly address: ServerAddress | null;
}

/** In the order of the configuration, which gives them their numbers. */
export function primariesOf(
  { remoteOf }: Pick<TransferContext, "remoteOf">,
  zone: WantedZone,
): readonly Primary[] {
  return zone.transfer.primaries.flatMap((id) => {
    const addresses = remoteOf(id)?.addresses ?? [null];
    return addresses.map((address) => ({ id, address }));
  });
}
