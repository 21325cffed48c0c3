// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the relations between the nodes (names) of a zone: every node's parent exists, up to the
 * apex, and flags that describe other nodes are correct. A `Part` is one segment, here a shard of
 * the zone. `octet`, `half` and `word` read 8, 16 and 32 bits of it, and `field` a word of its
 * header.
 *
 * A lookup relies on both: it ends at the first missing label (RFC 8020), recognises referrals by
 * the nodes on its way, and looks for `*` only where a flag is set. A node without its parent would
 * exist for some queries and not for others.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { mixHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { shardOf } from "../slots.ts";
import { hashOwner } from "./open-shard.ts";
import { field, half, makeSegmentFault, octet, type Part, word } from "./part.ts";

const OCCLUSION_FLAGS = enums.NODE_FLAG_CUT | enums.NODE_FLAG_DNAME | enums.NODE_FLAG_OCCLUDED;

/** Shards that checkShard has passed, and the zone they belong to. */
interface Zone {
  readonly shards: readonly Part[];
  /** There are 2^bits shards. */
  readonly bits: number;
  readonly apexHash: number;
}

/** A run of labels inside a shard. */
interface Labels {
  readonly part: Part;
  readonly at: number;
  readonly size: number;
}

/** Verifies the nodes of all shards against each other. */
export function checkNodeParents(
  header: Part,
  shards: readonly Part[],
  apexHash: number,
  bits: number,
): Fault | null {
  const zone = { shards, bits, apexHash };
  // A name without labels in front of the apex is the apex itself.
  if (findFlags(zone, { part: header, at: 0, size: 0 }) < 0) {
    return makeSegmentFault("TABLE_ZONE", header, 0, "the apex is not among the nodes");
  }

  let wildcards = 0;
  let wildcardParents = 0;
  for (const part of shards) {
    const slotCount = field(part, layout.ZONE_SHARD_SLOT_COUNT);
    const slots = layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
    for (let i = 0; i < slotCount; i += 1) {
      const node = word(part, slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET);
      if (node === 0) continue;
      const flags = half(part, node + layout.NODE_FLAGS);
      if ((flags & enums.NODE_FLAG_WILDCARD_CHILD) !== 0) wildcardParents += 1;
      const labels = labelsOf(part, node);
      if (labels.size === 0) continue;

      const firstLabelSize = octet(part, labels.at);
      const parentFlags = findFlags(zone, {
        part,
        at: labels.at + 1 + firstLabelSize,
        size: labels.size - 1 - firstLabelSize,
      });
      if (parentFlags < 0)
        return makeSegmentFault("TABLE_NODE", part, node, "the parent is missing");
      // A node is flagged as occluded exactly if its parent is a cut, a DNAME, or occluded itself.
      if (((parentFlags & OCCLUSION_FLAGS) !== 0) !== ((flags & enums.NODE_FLAG_OCCLUDED) !== 0)) {
        return makeSegmentFault(
          "TABLE_NODE",
          part,
          node,
          "occluded is what lies below a cut or a DNAME",
        );
      }

      // The rest concerns only wildcards, whose first label is `*` (0x2a).
      if (firstLabelSize !== 1 || octet(part, labels.at + 1) !== 0x2a) continue;
      wildcards += 1;
      if ((parentFlags & enums.NODE_FLAG_WILDCARD_CHILD) === 0) {
        return makeSegmentFault("TABLE_NODE", part, node, "the parent does not know its wildcard");
      }
    }
  }
  // Each wildcard has a flagged parent of its own. So if the counts are equal, no node has the flag
  // without a wildcard.
  return wildcards === wildcardParents
    ? null
    : makeSegmentFault("TABLE_ZONE", header, 0, "a node knows of a wildcard that is not there");
}

/** The labels of a node in front of the apex. They follow its entries, one for each type. */
function labelsOf(part: Part, node: number): Labels {
  const count = octet(part, node + layout.NODE_RRSET_COUNT);
  const at = node + layout.NODE_SIZE + count * layout.RRSET_REF_SIZE;
  return { part, at, size: octet(part, node + layout.NODE_OWNER_SIZE) };
}

/** Flags of the node with these labels in front of the apex; −1 if there is none. */
function findFlags(zone: Zone, name: Labels): number {
  const hash = hashOwner(name.part, name.at, name.size, zone.apexHash);
  const mixed = mixHash(hash);
  const part = zone.shards[shardOf(mixed, zone.bits)]!;
  const mask = field(part, layout.ZONE_SHARD_SLOT_COUNT) - 1;
  const probeMax = field(part, layout.ZONE_SHARD_PROBE_MAX);
  for (let i = 0; i < probeMax; i += 1) {
    const slot =
      layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE + ((mixed + i) & mask) * layout.SLOT_SIZE;
    const node = word(part, slot + layout.SLOT_TARGET);
    if (node === 0) return -1;
    if ((word(part, slot + layout.SLOT_HASH) | 0) !== hash) continue;
    if (equalLabels(labelsOf(part, node), name)) return half(part, node + layout.NODE_FLAGS);
  }
  return -1;
}

function equalLabels(a: Labels, b: Labels): boolean {
  if (a.size !== b.size) return false;
  for (let i = 0; i < a.size; i += 1) {
    if (octet(a.part, a.at + i) !== octet(b.part, b.at + i)) return false;
  }
  return true;
}
