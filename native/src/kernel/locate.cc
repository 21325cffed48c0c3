// SPDX-License-Identifier: Apache-2.0
//
// Looks a client's address up in a geographic map. The result is a leaf: one word with the region,
// the prefix length of the matching network, and the layer (the kind of data that placed it). Twin
// of src/serving/answer/locate.ts, whose invariants C1 and C2 hold here too. Words are unsigned
// here and signed there, which does not affect the results.
#include "src/kernel/kernel.hh"
#include "src/map_slices.hh"

namespace azimuth {

namespace {

// Makes `address` the client's. `base` is its bit offset in the IPv6 address, which is added to the
// ECS scope later.
void use_embedded_v4(Client& client, uint32_t address, uint32_t base) noexcept {
  client.family = 4;
  client.high = address;
  client.low = 0;
  client.scope_base = base;
}

// The networks that can contain an address of a bucket or slice, as indexes into the map's sorted
// networks, which cover all addresses without overlap. A bucket is all addresses with the same
// first 16 bits, and a large IPv6 bucket is divided into slices. `first` is the last network that
// begins before the bucket, or −1 if there is none.
struct Range {
  uint32_t first;
  uint32_t count;
};

// The word at `counts` is the number of networks before a bucket or slice, and the next word the
// number up to its end.
Range read_range(const Table& table, Ref counts) noexcept {
  const uint32_t before = table.word(counts, 0);
  return {before - 1, table.word(counts, 1) - before + 1};
}

// The counts of an IPv4 address.
Ref find_v4_counts(const Table& table, Ref map, uint32_t address) noexcept {
  return map + table.segment<Map>(map).v4_buckets + (address >> 16) * 4;
}

// Those of the IPv6 address that begins with `high`: of its slice, if its bucket is divided.
Ref find_v6_counts(const Table& table, Ref map, uint32_t high) noexcept {
  const auto& head = table.segment<Map>(map);
  const Ref counts = map + head.v6_buckets + (high >> 16) * 4;
  const Range bucket = read_range(table, counts);
  const uint32_t slices = count_slices(bucket.count - 1);
  // The index of slices is optional. A map without it has its IPv4 buckets at that offset.
  if (slices == 0 || head.v4_buckets <= slice_index_at) return counts;
  return map + slice_index_at +
         (count_slice_words(bucket.first + 1) + find_slice(high, slices)) * 4;
}

// Returns the last network for which `starts_at_or_before` holds. It must hold for the first. The
// loop has no branch that depends on the client, since the processor would mispredict half of them.
// Each step halves the range, so there are at most 32.
template <typename Starts>
uint32_t search(Range range, Starts starts_at_or_before) noexcept {
  while (range.count > 1) {
    const uint32_t half = range.count / 2;
    // 0 − true is a mask of all ones, so this adds `half` or nothing.
    range.first += half & (0u - starts_at_or_before(range.first + half));
    range.count -= half;
  }
  return range.first;
}

uint32_t locate_v4(const Table& table, Ref map, uint32_t address) noexcept {
  const auto& head = table.segment<Map>(map);
  // `keys` has the low 16 bits of each network's first address.
  const Ref keys = map + head.v4_keys;
  const uint32_t key = address & 0xffff;
  const Range range = read_range(table, find_v4_counts(table, map, address));
  const uint32_t network =
      search(range, [&](uint32_t i) noexcept { return table.at<uint16_t>(keys + i * 2) <= key; });
  return table.word(map + head.v4_leaves, network);
}

uint32_t locate_v6(const Table& table, Ref map, const Client& client) noexcept {
  const auto& head = table.segment<Map>(map);
  // `highs` and `lows` have the first and second 32 bits of each network's first address.
  const Ref highs = map + head.v6_high;
  const Ref lows = map + head.v6_low;
  const Range range = read_range(table, find_v6_counts(table, map, client.high));
  const uint32_t network = search(range, [&](uint32_t i) noexcept {
    const uint32_t high = table.word(highs, i);
    if (high == client.high) [[unlikely]]
      return table.word(lows, i) <= client.low;
    return high < client.high;
  });
  return table.word(map + head.v6_leaves, network);
}

}  // namespace

// Loads an address of `family` 4 or 6 into `client`. Its first `bits` bits are known, and the rest
// are zero. An IPv4 address embedded in IPv6 is extracted if `bits` reaches its start.
void set_client(Client& client, std::span<const uint8_t, 16> octets, uint32_t family,
                uint32_t bits) noexcept {
  client.scope_base = 0;
  client.high = read_u32(&octets[0]);
  client.low = 0;
  client.family = family;
  if (family == 4) return;

  client.low = read_u32(&octets[4]);
  const uint32_t high = client.high;
  // 6to4, 2002::/16: the IPv4 address follows the first 16 bits.
  if (high >> 16 == 0x2002) {
    if (bits >= 16) use_embedded_v4(client, high << 16 | client.low >> 16, 16);
    return;
  }

  if (bits < 96) return;
  const uint32_t third = read_u32(&octets[8]);
  const uint32_t last = read_u32(&octets[12]);
  if (high == 0 && client.low == 0 && (third == 0xffff || third == 0xffff0000)) {
    // IPv4-mapped ::ffff:0:0/96 and IPv4-translated ::ffff:0:0:0/96.
    use_embedded_v4(client, last, 96);
  } else if (high == 0x0064ff9b && client.low == 0 && third == 0) {
    // The NAT64 prefix 64:ff9b::/96.
    use_embedded_v4(client, last, 96);
  } else if (high == 0x20010000) {
    // Teredo, 2001::/32, has the client's address with all bits inverted. Unknown bits stay zero.
    const uint32_t known = bits >= 128 ? ~0u : bits == 96 ? 0 : ~0u << (128 - bits);
    use_embedded_v4(client, ~last & known, 96);
  }
}

// The leaf word of `client` in the map at absolute ref `map`.
uint32_t locate(const Table& table, Ref map, const Client& client) noexcept {
  return client.family == 4 ? locate_v4(table, map, client.high) : locate_v6(table, map, client);
}

// These two prefetch what `locate` reads first and second. They change no result, so they can ignore
// embedded IPv4.
void fetch_counts(const Table& table, Ref map, Lane& lane) noexcept {
  const Question& q = lane.question;
  const bool has_subnet = q.ecs_family != 0;
  lane.is_v6 = has_subnet ? q.ecs_family == 2 : lane.slot->family == 6;
  lane.client = read_u32(has_subnet ? q.ecs_address.data() : lane.slot->client);
  lane.counts = lane.is_v6 ? find_v6_counts(table, map, lane.client)
                           : find_v4_counts(table, map, lane.client);
  __builtin_prefetch(table.octets + lane.counts);
}

void fetch_network(const Table& table, Ref map, const Lane& lane) noexcept {
  const auto& head = table.segment<Map>(map);
  const Range range = read_range(table, lane.counts);
  const uint32_t middle = range.first + range.count / 2;
  // Networks are spread about evenly over their bucket.
  const uint32_t guess = range.first + (range.count * (lane.client >> 8 & 0xff) >> 8);
  const Ref keys = lane.is_v6 ? head.v6_high + middle * 4 : head.v4_keys + middle * 2;
  const Ref leaves = lane.is_v6 ? head.v6_leaves : head.v4_leaves;
  __builtin_prefetch(table.octets + (map + keys));
  __builtin_prefetch(table.octets + (map + leaves + guess * 4));
}

}  // namespace azimuth
