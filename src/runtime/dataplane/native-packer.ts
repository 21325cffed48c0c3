// SPDX-License-Identifier: Apache-2.0
/**
 * The native twin of packShard (src/serving/transfer/pack-shard.ts), which fills messages of a zone transfer.
 *
 * The zone was verified when it was published, so its content is trusted.
 *
 * Other side: native/src/kernel/transfer.cc.
 */
import { assert } from "../../base/common/assert.ts";
import { PACK_PLACE_SIZE } from "../../base/layout/gen/transfer.ts";
import { LIMIT, MESSAGE_SLACK, type PackShard, SHARD } from "../../serving/transfer/pack-shard.ts";
import { loadCurrentNative } from "./native-sources.ts";

/** Returns the addon's function that packs a shard into a message, or null without an addon. */
export function loadNativePacker(): PackShard | null {
  const { addon } = loadCurrentNative();
  if (addon === null) return null;

  return ({ u8 }, message, place) => {
    assert(place.byteLength === PACK_PLACE_SIZE, "a place is whole");
    assert(place[SHARD]! < u8.length, "the shard lies in the table");
    assert(place[LIMIT]! + MESSAGE_SLACK <= message.length, "a message has room for a long record");
    return addon.packShard(u8, message, place);
  };
}
