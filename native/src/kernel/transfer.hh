// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/transfer/pack-shard.ts: the static records of one shard of a zone in the messages of a
// transfer. Its invariants S1 to S3 hold here too.
#pragma once
#include "src/kernel/kernel.hh"

namespace azimuth {

// Packs what fits of the shard at `place` into `message`; gives why it stopped.
PackStop pack_shard(const Table& table, uint8_t* message, PackPlace& place) noexcept;

}  // namespace azimuth
