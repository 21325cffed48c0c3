// SPDX-License-Identifier: Apache-2.0
/**
 * The inputs that all steps of signing one zone share: its source, keys, validity windows and NSEC
 * or NSEC3 chain. They are plain data, so any thread can sign a part of the zone. A "slice" is a
 * share of the zone whose signatures have one validity window and are renewed together
 * (windows.ts).
 */
import { NODE_FLAG_APEX } from "../../base/layout/gen/enums.ts";
import type { CreateHash } from "../../dns/zone/zonemd.ts";
import type { Digest } from "../table/digest.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { SignedFacts, Window } from "../table/signed-facts.ts";
import type { Chain, Denial } from "./chain.ts";
import type { PoolsAndPolicies } from "./offers.ts";
import type { Source, ZoneInTable } from "./source.ts";
import type { PublicKey, Signer } from "./types.ts";

export interface Tools {
  readonly signer: Signer;
  readonly digest: Digest;
  readonly createHash: CreateHash;
}

export interface Draft {
  readonly source: Source;
  /** Replaces the apex node of the source (apex.ts). */
  readonly apexNode: ShardNode;
  /** Keys for DNSKEY, CDS and CDNSKEY, and for all other types. */
  readonly keySigners: readonly PublicKey[];
  readonly zoneSigners: readonly PublicKey[];
  /** The validity period of the signatures of each slice. */
  readonly windows: readonly Window[];
  readonly denial: Denial;
  readonly denialTtl: number;
  /** The steering states whose answers must all have signatures. */
  readonly states: readonly PoolsAndPolicies[];
  /** See `SignedFacts.flattened`. */
  readonly flattened: SignedFacts["flattened"];
  /** The published signed zone, if its signatures may be reused. */
  readonly before: ZoneInTable | null;
  /**
   * Whether `before` has the same spec. If not, a tag of `keySigners` may have meant another key.
   */
  readonly isSameSpec: boolean;
  readonly chain: Chain;
}

/** The part of a draft that is known before its chain. */
export type Basis = Omit<Draft, "chain">;

export function servedNode({ apexNode }: Basis, node: ShardNode): ShardNode {
  return (node.flags & NODE_FLAG_APEX) === 0 ? node : apexNode;
}

export function sliceOfShard({ windows, source }: Basis, shard: number): number {
  return (shard * windows.length) >> source.built.shardBits;
}

export function sliceOfHash({ windows }: Basis, hash: Uint8Array): number {
  return (hash[0]! * windows.length) >> 8;
}
