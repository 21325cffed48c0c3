// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/answer/choose.ts: the pickers. Its invariants R1 to R3 hold here too: products below
// 2^53 are exact in a double there and in a u64 here.
#include <algorithm>

#include "src/hash.hh"
#include "src/kernel/members.hh"

namespace azimuth {

namespace {

void take_all(Kernel& k, uint32_t count, Ref endpoints) noexcept {
  for (uint32_t i = 0; i < count; i += 1) take(k, endpoints, k.members[i]);
}

void rendezvous(Kernel& k, uint32_t answers, uint32_t count, Ref endpoints, uint32_t key) noexcept {
  uint32_t best = 0;
  for (uint32_t i = 0; i < count; i += 1) {
    k.cost[i] = cost_at(k, k.members[i], key);
    // cost[i] / weight[i] < cost[best] / weight[best], without a division.
    if (k.cost[i] * k.weight[best] < k.cost[best] * k.weight[i]) best = i;
  }
  if (count != 0) take(k, endpoints, k.members[best]);
  for (uint32_t n = 1; n < answers && n < count; n += 1) {
    k.weight[best] = 0;
    best = count;
    for (uint32_t i = 0; i < count; i += 1) {
      if (k.weight[i] == 0) continue;
      if (best == count || k.cost[i] * k.weight[best] < k.cost[best] * k.weight[i]) best = i;
    }
    if (best == count) return;
    take(k, endpoints, k.members[best]);
  }
}

// Each for itself with P = weight / greatest weight, so that the heaviest is always in.
void independent(Kernel& k, uint32_t count, Ref endpoints, uint32_t key) noexcept {
  uint32_t heaviest = 1;
  for (uint32_t i = 0; i < count; i += 1) heaviest = std::max(heaviest, k.weight[i]);
  const uint32_t first = count <= answers_max ? 0 : (mix_hash(key) >> 8) % count;
  for (uint32_t n = 0; n < count && k.picked.count < answers_max; n += 1) {
    const uint32_t i = first + n < count ? first + n : first + n - count;
    const uint64_t chance = mix_hash(key ^ (i + 1) * golden) >> 16;
    if (chance * heaviest < uint64_t{k.weight[i]} * 0x10000) take(k, endpoints, k.members[i]);
  }
}

// In proportion to the weights, without replacement; `point` says where on a line of 2^32.
void by_share(Kernel& k, uint32_t answers, uint32_t count, Ref endpoints, uint32_t point) noexcept {
  uint32_t next = point;
  for (uint32_t n = 0; n < answers && n < count; n += 1) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < count; i += 1) sum += k.weight[i];
    uint64_t at = (next >> 9) * sum >> 23;
    uint32_t chosen = 0;
#ifdef AZIMUTH_PLANTED_DIFFERENCE
    // For test/parity alone: a slip of the kind that is easily made, and hardly ever seen.
    while (chosen + 1 < count && at > k.weight[chosen]) {
#else
    while (chosen + 1 < count && at >= k.weight[chosen]) {
#endif
      at -= k.weight[chosen];
      chosen += 1;
    }
    take(k, endpoints, k.members[chosen]);
    k.weight[chosen] = 0;
    next = mix_hash(next ^ golden);
  }
}

}  // namespace

// The sticky key: the client cut to `bits`, spread by the policy's seed.
uint32_t client_key(const Client& client, uint32_t bits, uint32_t seed) noexcept {
  const uint32_t high = bits >= 32 ? client.high : bits == 0 ? 0 : client.high & ~0u << (32 - bits);
  const uint32_t low = bits >= 64 ? client.low : bits <= 32 ? 0 : client.low & ~0u << (64 - bits);
  const uint32_t first = mix_hash(high ^ seed);
  return client.family == 4 ? first : mix_hash(first ^ low ^ 0x76360000);
}

// Picks `answers` endpoints of the groups in `k.groups` by `picker` into `k.picked`, and says in
// `choices` how many there were to choose from. `key` is the client's key for rendezvous, else this
// packet's chance.
void choose(Kernel& k, uint32_t number, uint32_t answers, Ref endpoints, uint32_t key) noexcept {
  Picked& picked = k.picked;
  const auto picker = static_cast<Picker>(number);
  const bool all = picker == Picker::All || picker == Picker::Independent;
  const uint32_t wanted = all ? answers_max : std::min(answers, answers_max);
  picked.count = 0;
  const bool is_large = is_drawn(k, picker);
  if (is_large) {
    // As good as certain: the scope must not depend on who of thousands lives.
    picked.choices = choices_many;
    if (picked.groups > 1) pick_group(k, key);
    if (is_drawn(k, picker)) {
      draw(k, picker, wanted, endpoints, key, false);
      if (picked.count == 0) draw(k, picker, wanted, endpoints, key, true);
      return;
    }
  }
  // Between a change of the group and that of the plan, the last one may have been forced down: then
  // it answers as it did a moment before.
  uint32_t count = gather(k, false);
  if (count == 0) count = gather(k, true);
  if (!is_large) picked.choices = count;
  if (count == 1) return take(k, endpoints, k.members[0]);
  if (picker == Picker::Rendezvous) return rendezvous(k, wanted, count, endpoints, key);
  if (picker == Picker::Wrr) return by_share(k, wanted, count, endpoints, next_step(k) * golden);
  if (count <= answers_max && picker == Picker::All) return take_all(k, count, endpoints);
  if (picker == Picker::Independent) return independent(k, count, endpoints, key);
  by_share(k, wanted, count, endpoints, key);
}

// As `choose`, but all endpoints are of one bundle (R5).
void choose_bundled(Kernel& k, uint32_t number, uint32_t answers, Ref endpoints,
                    uint32_t key) noexcept {
  const auto picker = static_cast<Picker>(number);
  const bool all = picker == Picker::All || picker == Picker::Independent;
  choose(k, all ? static_cast<uint32_t>(Picker::Random) : number, 1, endpoints, key);
  if (k.picked.count == 0) return;
  const uint32_t count = gather_bundle(k, all);
  if (count == 0) return;
  if (all) {
    // These two have no first endpoint: it has only chosen the bundle.
    k.picked.count = 0;
    if (picker == Picker::All) return take_all(k, count, endpoints);
    return independent(k, count, endpoints, key);
  }
  if (answers <= 1) return;
  if (picker == Picker::Rendezvous) return rendezvous(k, answers - 1, count, endpoints, key);
  // No further step of wrr: the first endpoints keep their exact shares.
  by_share(k, answers - 1, count, endpoints, mix_hash(key ^ golden));
}

}  // namespace azimuth
