// SPDX-License-Identifier: Apache-2.0
/**
 * The configuration that the transfer thread is to follow ("wanted"), and whether the thread is
 * needed at all. The messages of transfer-link.ts carry it.
 */

import type { SortedList } from "../../base/common/sorted-list.ts";
import type { TsigAlgorithm } from "../../dns/protocol/tsig.ts";
import type { Flattened } from "../../serving/transfer/hints.ts";
import type {
  Forwarding,
  Remote,
  Rights,
  SteeredNames,
  Zone,
  ZoneTransfer,
} from "../../steering/resource/types.ts";

/** Whether one of these zones is sent, received, announced, updated, forwarded or queried with a key. */
export function needsTransfer(zones: readonly Pick<Zone, "transfer" | "forward">[]): boolean {
  return zones.some(({ transfer, forward }) => {
    const { allowTransfer, allowUpdate, notify, notifyNs, primaries } = transfer;
    const entryCount = allowTransfer.length + allowUpdate.length + notify.length + primaries.length;
    const hasQueryKey = transfer.allowQuery?.some(({ key }) => key !== null) === true;
    return hasQueryKey || forward !== undefined || notifyNs !== undefined || entryCount > 0;
  });
}

/** The configuration of the transfer thread. */
export interface TransferWanted {
  readonly keys: readonly WantedKey[];
  /** Keys whose file yields no secret on this server. */
  readonly absentKeys?: readonly Pick<WantedKey, "id" | "name">[];
  readonly remotes: readonly Remote[];
  /** `node.resolvers`; not given: those of the system. */
  readonly resolvers?: readonly string[];
  /** All zones, by apex. */
  readonly zones: SortedList<WantedZone>;
  /** Omitted if there are none. */
  readonly aliases?: AliasRecords | undefined;
}

/**
 * The addresses that transfers send in place of ALIAS records, by the hidden policy that resolves
 * each. Those without addresses are left out.
 */
export type AliasRecords = ReadonlyMap<
  string,
  { readonly ttl: number; readonly addresses: readonly string[] }
>;

/** A key with its secret. */
export interface WantedKey {
  readonly id: string;
  /** Absolute, lower case, text. */
  readonly name: string;
  readonly algorithm: TsigAlgorithm;
  readonly secret: Uint8Array;
  readonly rights?: Rights | undefined;
}

export interface WantedZone {
  /** Absolute, lower case, text. */
  readonly apex: string;
  /** The zone's file. For a secondary, the path of its saved version. */
  readonly file: string;
  readonly transfer: ZoneTransfer;
  /** Whether some of its names are steered. */
  readonly steered: boolean;
  /** Those names; left out for none. */
  readonly steeredNames?: SteeredNames;
  /** Warnings also cause the zone to be refused. */
  readonly strict?: boolean;
  /** Signatures and denials from its primaries are left out. */
  readonly dropsSignatures?: true;
  /** The zone has no file, and is kept only in the store. */
  readonly isFromStore?: true;
  /** The servers that queries for the zone are forwarded to. */
  readonly forward?: Forwarding;
  /** The records that transfers send for steered names; empty unless the zone sets `flatten`. */
  readonly flattened: Flattened;
}
