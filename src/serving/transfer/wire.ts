// SPDX-License-Identifier: Apache-2.0
/**
 * Packs a whole zone into the messages of an AXFR: its shards directly from their templates in the
 * table (pack-shard.ts), and the rest record by record.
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

/** The messages of an AXFR but the last, which `packer.end()` gives. `pack` is packShard or its twin. */
export function* axfrMessages(
  whole: WholeZone,
  packer: Packer,
  pack: PackShard = packShard,
): Generator<Uint8Array> {
  const { views, zone, soa, flattened } = whole;
  yield* packIntoMessages([soa], packer);
  for (const shard of zone.shardRefs) {
    yield* shardMessages(whole, shard, packer, pack);
    yield* packIntoMessages(recordsOf(readOverflow(views, shard, zone.apex)), packer);
    if (flattened !== null) continue;
    for (const node of nodesWithVariants(views, shard, zone.apex)) {
      yield* packIntoMessages(recordsOf(listFlattenedRRsets(node)), packer);
    }
  }
  // NSEC3 records are in the denial segments. They are rare enough to be decoded one by one.
  yield* packIntoMessages(
    recordsOf(readZoneRRsets(views, { ...zone, shardRefs: NO_REFS })),
    packer,
  );
  yield* packIntoMessages(recordsOf(flattenedRRsets(flattened ?? [])), packer);
  yield* packIntoMessages([soa], packer);
}

function* flattenedRRsets(flattened: Flattened): Generator<RRset> {
  for (const [name, rrsets] of entriesOf(flattened)) {
    const owner = nameFromText(name)!;
    for (const rrset of rrsets) yield { ...rrset, owner };
  }
}

function* shardMessages(
  { views, zone, flattened }: WholeZone,
  shard: number,
  packer: Packer,
  pack: PackShard,
): Generator<Uint8Array> {
  const { message, place } = packer.open();
  beginShard(place, shard);
  for (;;) {
    const stop = pack(views, message, place);
    if (stop === PACK_STOP_DONE) return;
    if (stop === PACK_STOP_FULL) yield packer.next();
    else if (flattened === null) skipHintedRRset(place);
    else {
      const { rrset, labels } = locateStoppingRRset(views, place);
      const template = readRRset(views, rrset, concat([labels, zone.apex]), zone.apex);
      yield* packIntoMessages(
        recordsOf([fillHintsForTransfer(views, zone, template, flattened)]),
        packer,
      );
      packer.open();
      skipHintedRRset(place);
    }
  }
}
