// SPDX-License-Identifier: Apache-2.0
//
// The pickers: algorithms that select n working endpoints from the groups in `k.groups`, in the
// order of the answer. A group is the endpoints of a pool at one POP, and a member is one of them
// with its current weight. `gather` lists the candidates in `k.members` and `k.weight`, and `count`
// is their number. To take a member is to add its endpoint to `k.picked`. Wrr is weighted round
// robin. Twin of src/serving/answer/choose.ts, whose invariants R1 to R3 hold here too: products
// below 2^53 are exact in a double there and in a u64 here.
#include <algorithm>

#include "src/hash.hh"
#include "src/kernel/members.hh"

namespace azimuth {

namespace {

void take_all(Kernel& k, uint32_t count, Ref endpoints) noexcept {
  for (uint32_t i = 0; i < count; i += 1) take_member(k, endpoints, k.members[i]);
}

// Rendezvous hashing: takes the `answers` members with the lowest cost per weight, best first. The
// cost is a hash of the member and `key`, so a client keeps its endpoints.
void rendezvous(Kernel& k, uint32_t answers, uint32_t count, Ref endpoints, uint32_t key) noexcept {
  uint32_t best = 0;
  for (uint32_t i = 0; i < count; i += 1) {
    k.cost[i] = cost_at(k, k.members[i], key);
    // cost[i] / weight[i] < cost[best] / weight[best], without a division.
    if (k.cost[i] * k.weight[best] < k.cost[best] * k.weight[i]) best = i;
  }
  if (count != 0) take_member(k, endpoints, k.members[best]);

  // Each further round takes the best of the rest. Weight 0 marks a member as taken, and `count`
  // stands for no best yet.
  for (uint32_t n = 1; n < answers && n < count; n += 1) {
    k.weight[best] = 0;
    best = count;
    for (uint32_t i = 0; i < count; i += 1) {
      if (k.weight[i] == 0) continue;
      if (best == count || k.cost[i] * k.weight[best] < k.cost[best] * k.weight[i]) best = i;
    }
    if (best == count) return;
    take_member(k, endpoints, k.members[best]);
  }
}

// A rendezvous for one answer from one small group, which the twin does without this shortcut. Among
// equal weights the highest hash has the least cost, so it needs no logarithms and no list. Takes
// nothing and returns false if weights differ, the two highest hashes are too close, or no member
// works.
bool take_highest(Kernel& k, Ref endpoints, uint32_t key) noexcept {
  const GroupView group = group_at(k, k.groups[0]);
  if (group.slot_bits != 0 || k.groups[0] >> part_shift == 0) return false;

  const Plans plans = k.plans;
  const uint32_t bit = answers_shift + k.picked.kind;
  // The two highest hashes, each with its member in the low half.
  uint64_t best = 0;
  uint64_t second = 0;
  // Of the working members: their number, the sum of their weights, and all bits of these.
  uint32_t choices = 0;
  uint64_t weight_sum = 0;
  uint64_t weight_bits = 0;
  for (uint32_t member = group.first; member < group.slots; member += member_words) {
    const uint32_t share = plans.word(member + offsetof(GroupMember, share) / 4);
    if ((share >> bit & 1) == 0) continue;
    choices += 1;
    weight_sum += share & weight_mask;
    weight_bits |= share & weight_mask;

    const uint32_t seed = plans.word(member + offsetof(GroupMember, hash_seed) / 4);
    const uint64_t hash = uint64_t{mix_hash(key ^ seed * golden)} << 32 | member;
    second = std::max(second, std::min(best, hash));
    best = std::max(best, hash);
  }

  // No weight exceeds `weight_bits`, so the sum reaches that product only if all are equal.
  const bool are_equal = weight_sum != 0 && weight_sum == weight_bits * choices;
  const auto winner = static_cast<uint32_t>(best);
  if (!are_equal || (best >> 32) - (second >> 32) <= hash_gap || !is_endpoint(k, winner))
    return false;
  k.picked.choices = choices;
  take_member(k, endpoints, winner);
  return true;
}

// Takes each member independently with probability weight / greatest weight, so the heaviest is
// always taken.
void independent(Kernel& k, uint32_t count, Ref endpoints, uint32_t key) noexcept {
  uint32_t heaviest = 1;
  for (uint32_t i = 0; i < count; i += 1) heaviest = std::max(heaviest, k.weight[i]);

  // If there are more members than an answer holds, start at a random one, so that position gives
  // no advantage.
  const uint32_t first = count <= answers_max ? 0 : (mix_hash(key) >> 8) % count;
  for (uint32_t n = 0; n < count && k.picked.count < answers_max; n += 1) {
    const uint32_t i = first + n < count ? first + n : first + n - count;
    // `chance` is uniform in [0, 2^16).
    const uint64_t chance = mix_hash(key ^ (i + 1) * golden) >> 16;
    if (chance * heaviest < uint64_t{k.weight[i]} * 0x10000)
      take_member(k, endpoints, k.members[i]);
  }
}

// Takes members in proportion to their weights, without replacement. `point`, in [0, 2^32), selects
// the first.
void by_share(Kernel& k, uint32_t answers, uint32_t count, Ref endpoints, uint32_t point) noexcept {
  uint32_t next = point;
  for (uint32_t n = 0; n < answers && n < count; n += 1) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < count; i += 1) sum += k.weight[i];
    // Scale 23 random bits to [0, sum), and find the weight in which that point falls.
    uint64_t remainder = (next >> 9) * sum >> 23;
    uint32_t chosen = 0;
#ifdef AZIMUTH_PLANTED_DIFFERENCE
    // A deliberate off-by-one error, to check that test/parity detects a rare difference.
    while (chosen + 1 < count && remainder > k.weight[chosen]) {
#else
    while (chosen + 1 < count && remainder >= k.weight[chosen]) {
#endif
      remainder -= k.weight[chosen];
      chosen += 1;
    }

    take_member(k, endpoints, k.members[chosen]);
    k.weight[chosen] = 0;
    next = mix_hash(next ^ golden);
  }
}

}  // namespace

// The hash that keeps a client on the same endpoints: its address cut to `bits`, mixed with the
// policy's seed.
uint32_t client_key(const Client& client, uint32_t bits, uint32_t seed) noexcept {
  // `high` and `low` are the first and second 32 bits of the address. Keep the first `bits` bits.
  const uint32_t high = bits >= 32 ? client.high : bits == 0 ? 0 : client.high & ~0u << (32 - bits);
  const uint32_t low = bits >= 64 ? client.low : bits <= 32 ? 0 : client.low & ~0u << (64 - bits);
  const uint32_t first = mix_hash(high ^ seed);
  // The constant is "v6" in ASCII, a salt for the second word.
  return client.family == 4 ? first : mix_hash(first ^ low ^ 0x76360000);
}

// Picks `answers` endpoints of the groups in `k.groups` into `k.picked`, and sets `picked.choices`
// to the number of candidates. `endpoints` is the table offset of the endpoint array. `key` is the
// client's hash for rendezvous, and otherwise the packet's random number.
void choose(Kernel& k, uint32_t picker_number, uint32_t answers, Ref endpoints,
            uint32_t key) noexcept {
  Picked& picked = k.picked;
  const auto picker = static_cast<Picker>(picker_number);
  const bool ignores_answer_count = picker == Picker::All || picker == Picker::Independent;
  const uint32_t wanted = ignores_answer_count ? answers_max : std::min(answers, answers_max);
  picked.count = 0;
  const bool is_usual = picker == Picker::Rendezvous && wanted == 1 && picked.groups == 1;
  if (is_usual && take_highest(k, endpoints, key)) return;

  // Comparing the members of large groups takes too long. So one group is picked, and its endpoints
  // are drawn by a hash (draw.cc). `is_drawn` is asked again, because the group that is left may be
  // small. Then its members are compared below.
  const bool is_large = is_drawn(k, picker);
  if (is_large) {
    // Assume many candidates: the ECS scope must not depend on the health of thousands of
    // endpoints.
    picked.choices = choices_many;
    if (picked.groups > 1) pick_group(k, key);
    if (is_drawn(k, picker)) {
      // The last argument is `dead`: the second call also admits members that are down.
      draw(k, picker, wanted, endpoints, key, false);
      if (picked.count == 0) draw(k, picker, wanted, endpoints, key, true);
      return;
    }
  }

  // A group is updated before its plan, so the plan may still name a group whose last member was
  // just forced down. Then the second call lists the members that are down too (`dead`).
  uint32_t count = gather(k, false);
  if (count == 0) count = gather(k, true);
  if (!is_large) picked.choices = count;

  if (count == 1) return take_member(k, endpoints, k.members[0]);
  if (picker == Picker::Rendezvous) return rendezvous(k, wanted, count, endpoints, key);
  // Multiples of `golden` spread evenly over 2^32, so successive steps give each member its share.
  if (picker == Picker::Wrr) return by_share(k, wanted, count, endpoints, next_step(k) * golden);
  if (count <= answers_max && picker == Picker::All) return take_all(k, count, endpoints);
  if (picker == Picker::Independent) return independent(k, count, endpoints, key);
  // The picker `random`, and also `all` if there are more members than an answer holds.
  by_share(k, wanted, count, endpoints, key);
}

// As `choose`, but all endpoints come from one bundle: a few members of a group whose combinations
// are signed in advance. One endpoint is picked as usual, and its bundle supplies the others.
void choose_bundled(Kernel& k, uint32_t picker_number, uint32_t answers, Ref endpoints,
                    uint32_t key) noexcept {
  const auto picker = static_cast<Picker>(picker_number);
  const bool ignores_answer_count = picker == Picker::All || picker == Picker::Independent;
  choose(k, ignores_answer_count ? static_cast<uint32_t>(Picker::Random) : picker_number, 1,
         endpoints, key);
  if (k.picked.count == 0) return;

  // `all` and `independent` choose among the whole bundle, so their list includes the endpoint just
  // picked. The other pickers keep that endpoint, and list only the rest.
  const uint32_t count = gather_bundle(k, ignores_answer_count);
  if (count == 0) return;
  if (ignores_answer_count) {
    // These two pickers have no first endpoint. The pick above has only selected the bundle.
    k.picked.count = 0;
    if (picker == Picker::All) return take_all(k, count, endpoints);
    return independent(k, count, endpoints, key);
  }

  if (answers <= 1) return;
  if (picker == Picker::Rendezvous) return rendezvous(k, answers - 1, count, endpoints, key);
  // Do not advance wrr again, so that the first endpoints keep their exact shares.
  by_share(k, answers - 1, count, endpoints, mix_hash(key ^ golden));
}

}  // namespace azimuth
