// SPDX-License-Identifier: Apache-2.0
/**
 * Restores the ALIAS records of a zone that is read back from the table. The table stores an ALIAS
 * only as steered A and AAAA types with a generated ("hidden") policy, whose id encodes the target
 * and the TTL.
 */

import { aliasOf, isHidden } from "../../base/common/alias-id.ts";
import { RRSET_FLAG_STEERED } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { nodesWithFlag } from "./flattened.ts";
import { readText, type TableViews } from "./reader.ts";
import type { ShardNode } from "./shard-nodes.ts";

/** The ids of a zone's policies; undefined if none of them belongs to an ALIAS. */
export function readPolicyIdsIfAlias(
  views: TableViews,
  root: number,
  numbers: Uint32Array,
): readonly string[] | undefined {
  // Hidden ids sort last.
  const [last = ""] = readPolicyIds(views, root, numbers.subarray(-1));
  return isHidden(last) ? readPolicyIds(views, root, numbers) : undefined;
}

export function readPolicyIds(views: TableViews, root: number, numbers: Uint32Array): string[] {
  if (numbers.length === 0) return [];

  const { u32 } = views;
  const steering = u32[(root + layout.SEGMENT_SIZE + layout.DIRECTORY_STEERING) >> 2]!;
  const first = steering + u32[(steering + layout.SEGMENT_SIZE + layout.STEERING_POLICIES) >> 2]!;
  const readId = (number: number): string =>
    readText(
      views,
      steering + u32[(first + number * layout.POLICY_SIZE + layout.POLICY_NAME) >> 2]!,
    );
  return Array.from(numbers, readId);
}

/**
 * The node as the operator wrote it: with its ALIAS record in the place of the steered addresses.
 */
export function restoreAliasNode(
  node: ShardNode,
  policies: readonly string[] | undefined,
): ShardNode {
  if (policies === undefined) return node;
  const [alias] = node.steered.flatMap(({ policy }) => aliasOf(policies[policy]!) ?? []);
  if (alias === undefined) return node;

  const rdatas = [nameFromText(alias.target)!];
  const record = { owner: node.name, type: Type.ALIAS, ttl: alias.ttlSecs, rdatas };
  return {
    ...node,
    rrsets: new Map(node.rrsets).set(Type.ALIAS, record),
    steered: node.steered.filter(({ policy }) => !isHidden(policies[policy]!)),
  };
}

/**
 * The owners of ALIAS records in a zone, once for each address family. `policies` are the ids of
 * the zone's policies.
 */
export function* listAliasOwners(
  views: TableViews,
  { apex, shardRefs }: { readonly apex: Uint8Array; readonly shardRefs: Uint32Array },
  policies: readonly string[],
): Generator<{ readonly owner: string; readonly type: number; readonly policy: string }> {
  for (const ref of shardRefs) {
    for (const { name, steered } of nodesWithFlag(views, ref, apex, RRSET_FLAG_STEERED)) {
      for (const { type, policy: number } of steered) {
        const policy = policies[number]!;
        if (isHidden(policy)) yield { owner: nameToText(name), type, policy };
      }
    }
  }
}
