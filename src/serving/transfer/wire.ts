// SPDX-License-Identifier: Apache-2.0
/**
 * Packs a whole zone into the messages of an AXFR. Most RRsets are copied directly from their
 * templates in the table's shards (pack-shard.ts); the rest is packed record by record. A secondary
 * cannot steer, so it gets a static ("flattened") RRset in place of each steered one.
 *
 * RFC 5936 §2.2.
 */

import { entriesOf } from "../../base/common/packed-map.ts";
import { PACK_STOP_DONE, PACK_STOP_FULL } from "../../base/layout/gen/enums.ts";
import { concat } from "../../dns/protocol/message.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { listFlattenedRRsets, nodesWithVariants } from "../table/flattened.ts";
import { readOverflow } from "../table/overflow.ts";
import type { TableViews } from "../table/reader.ts";
import { readRRset } from "../table/shard-nodes.ts";
import { readZoneRRsets, type ZonePlace } from "../table/zone-records.ts";
import { type Flattened, fillHintsForTransfer } from "./hints.ts";
import { packIntoMessages, recordsOf } from "./outgoing.ts";
import type { Packer } from "./pack.ts";
import {
  beginShard,
  locateStoppingRRset,
  type PackShard,
  packShard,
  skipHintedRRset,
} from "./pack-shard.ts";
import type { TransferRecord } from "./receive.ts";

const NO_REFS = new Uint32Array(0);

/** A zone that is sent. */
export interface WholeZone {
  readonly views: TableViews;
  readonly zone: ZonePlace;
  readonly soa: TransferRecord;
  /**
   * The static RRsets that replace steered ones; null in a zone that Azimuth has signed, which has
   * them in the table.
   */
  readonly flattened: Flattened | null;
}

/**
 * Yields the messages of an AXFR but the last, which `packer.end()` gives. `pack` is `packShard`,
 * or the same function in C++.
 */
export function* axfrMessages(
  whole: WholeZone,
  packer: Packer,
  pack: PackShard = packShard,
): Generator<Uint8Array> {
  const { views, zone, soa, flattened } = whole;
  const hasFlattenedInShards = flattened === null;
  yield* packIntoMessages([soa], packer);
  for (const shard of zone.shardRefs) {
    yield* shardMessages(whole, shard, packer, pack);
    // The shard's "overflow" has the records of RRsets that are too large for a template.
    yield* packIntoMessages(recordsOf(readOverflow(views, shard, zone.apex)), packer);
    if (hasFlattenedInShards) {
      for (const node of nodesWithVariants(views, shard, zone.apex)) {
        yield* packIntoMessages(recordsOf(listFlattenedRRsets(node)), packer);
      }
    }
  }
  yield* packIntoMessages(recordsOf(readNsec3RRsets(views, zone)), packer);
  yield* packIntoMessages(recordsOf(flattenedRRsets(flattened ?? [])), packer);
  yield* packIntoMessages([soa], packer);
}

/** Without its shards a zone has only the denial segments, which hold the NSEC3 records. */
function readNsec3RRsets(views: TableViews, zone: ZonePlace): Iterable<RRset> {
  return readZoneRRsets(views, { ...zone, shardRefs: NO_REFS });
}

function* flattenedRRsets(flattened: Flattened): Generator<RRset> {
  for (const [name, rrsets] of entriesOf(flattened)) {
    const owner = nameFromText(name)!;
    for (const rrset of rrsets) yield { ...rrset, owner };
  }
}

/**
 * Packs the templates of one shard. `pack` advances `place` until the shard is done, the message is
 * full, or it meets an SVCB or HTTPS RRset with `auto` address hints. That RRset is filled in
 * here, unless the shard has its flattened form, which is sent later.
 */
function* shardMessages(
  { views, zone, flattened }: WholeZone,
  shard: number,
  packer: Packer,
  pack: PackShard,
): Generator<Uint8Array> {
  const hasFlattenedInShards = flattened === null;
  // The packer uses these two arrays for all of its messages.
  const { message, place } = packer.open();
  beginShard(place, shard);
  for (;;) {
    const stop = pack(views, message, place);
    if (stop === PACK_STOP_DONE) return;
    if (stop === PACK_STOP_FULL) {
      yield packer.next();
      continue;
    }

    if (!hasFlattenedInShards) {
      const { rrset, labels } = locateStoppingRRset(views, place);
      const template = readRRset(views, rrset, concat([labels, zone.apex]), zone.apex);
      yield* packIntoMessages(
        recordsOf([fillHintsForTransfer(views, zone, template, flattened)]),
        packer,
      );
      // `pack` writes next, so the packer must forget the owner of its own last record.
      packer.open();
    }
    skipHintedRRset(place);
  }
}
