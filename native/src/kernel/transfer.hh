// SPDX-License-Identifier: Apache-2.0
//
// Packs the static records of one shard of a zone into the messages of a zone transfer. Twin of
// src/serving/transfer/pack-shard.ts, whose invariants S1 to S3 hold here too.
#pragma once
#include "src/kernel/kernel.hh"

namespace azimuth {

// Packs as much of the shard as fits into `message`, starting at `place`. Returns why it stopped.
PackStop pack_shard(const Table& table, uint8_t* message, PackPlace& place) noexcept;

}  // namespace azimuth
