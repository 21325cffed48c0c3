// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the servers from which a secondary zone is fetched. Each address of a remote counts as a
 * primary of its own, because the addresses may be different machines with different versions of
 * the zone.
 */
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";

export interface Primary {
  /** Id of the remote. */
  readonly id: string;
  /** Null if there is no such remote. */
  readonly address: ServerAddress | null;
}

/**
 * Lists the primaries in the order of the configuration. Other code refers to a primary by its
 * index in this list.
 */
export function listZonePrimaries(
  { remoteOf }: Pick<TransferContext, "remoteOf">,
  zone: WantedZone,
): readonly Primary[] {
  return zone.transfer.primaries.flatMap((id) => {
    const addresses = remoteOf(id)?.addresses ?? [null];
    return addresses.map((address) => ({ id, address }));
  });
}
