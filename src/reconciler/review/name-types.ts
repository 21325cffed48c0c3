// SPDX-License-Identifier: Apache-2.0
/** Reads from a compiled zone what a review compares of each name. */

import { aliasOf } from "../../base/common/alias-id.ts";
import {
  NODE_FLAG_CUT,
  NODE_FLAG_OCCLUDED,
  RRSET_FLAG_STEERED,
} from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { findNode, readNames, readRRset } from "../../serving/table/shard-nodes.ts";
import { ownerShard, type ZonePlace } from "../../serving/table/zone-records.ts";
import type { NameRecords } from "./pointers.ts";

/** What the review reads of a name: its types and target, and the RDATA of its DS and TXT records. */
export interface NameTypes extends NameRecords {
  readonly ds: readonly Uint8Array[];
  readonly txt: readonly Uint8Array[];
}

export interface Shard {
  readonly views: TableViews;
  /** The offset of the shard in `views`. It is 0 for a shard with a buffer of its own. */
  readonly ref: number;
}

/** Some or all names of a zone. */
export interface ZonePart {
  readonly apex: Uint8Array;
  readonly shards: Iterable<Shard>;
  /** The ids of its policies; needed only if it has ALIAS records. */
  readonly policies: readonly string[] | undefined;
}

const NO_NAME: NameTypes = {
  records: [],
  steered: [],
  target: null,
  dname: null,
  ds: [],
  txt: [],
  isDelegated: false,
  hasNamesBelow: () => false,
};

/** Reads a name of a zone in the table. `zone` is null if the table lacks it. */
export function readTypesInTable(
  views: TableViews,
  zone: ZonePlace | null,
  owner: Uint8Array,
): NameTypes {
  if (zone === null) return NO_NAME;
  const shard = { views, ref: zone.shardRefs[ownerShard(zone, owner)]! };
  // `zone.aliases` has the ids of all the zone's policies, but only if the zone has an ALIAS.
  return readTypes(shard, { apex: zone.apex, policies: zone.aliases }, owner);
}

/** Reads a name from a shard. The table has an ALIAS as a policy, but here it counts as a record. */
export function readTypes(
  { views, ref: shard }: Shard,
  { apex, policies }: Omit<ZonePart, "shards">,
  owner: Uint8Array,
): NameTypes {
  const node = findNode(views, shard, apex, owner);
  if (node === 0) return NO_NAME;

  const records: number[] = [];
  const steered: number[] = [];
  let { target, dname, ds, txt } = NO_NAME;
  // The node is followed by one entry of fixed size for each RRset. The shifts turn octet offsets
  // into indexes of `u16` and `u32`.
  for (let i = 0; i < views.u8[node + layout.NODE_RRSET_COUNT]!; i += 1) {
    const ref = node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const type = views.u16[(ref + layout.RRSET_REF_TYPE) >> 1]!;
    // For a steered type, `data` is the index of its policy. Otherwise it is the offset of the
    // RRset in the shard.
    const data = views.u32[(ref + layout.RRSET_REF_DATA) >> 2]!;
    const isSteered = (views.u16[(ref + layout.RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_STEERED) !== 0;

    const alias = isSteered ? aliasOf(policies?.[data] ?? "") : null;
    if (alias) target = nameFromText(alias.target);
    else if (type === Type.CNAME && !isSteered)
      target = readRRset(views, shard + data, owner, apex).rdatas[0]!;
    else if (type === Type.DNAME && !isSteered)
      dname = readRRset(views, shard + data, owner, apex).rdatas[0]!;
    else if (type === Type.DS) ds = readRRset(views, shard + data, owner, apex).rdatas;
    else if (type === Type.TXT && !isSteered)
      txt = readRRset(views, shard + data, owner, apex).rdatas;

    if (alias) records.push(Type.ALIAS);
    else if (isSteered) steered.push(type);
    else records.push(type);
  }

  const flags = views.u16[(node + layout.NODE_FLAGS) >> 1]!;
  return {
    records,
    steered,
    target,
    dname,
    ds,
    txt,
    // A node without types exists only for the names below it.
    hasNamesBelow: () => records.length + steered.length === 0,
    isDelegated: (flags & (NODE_FLAG_CUT | NODE_FLAG_OCCLUDED)) !== 0,
  };
}

export function* listOwners({ views, ref }: Shard, apex: Uint8Array): Generator<Uint8Array> {
  for (const labels of readNames(views, ref)) {
    const owner = new Uint8Array(labels.length + apex.length);
    owner.set(labels);
    owner.set(apex, labels.length);
    yield owner;
  }
}
