// SPDX-License-Identifier: Apache-2.0
//
// Answers a steered name in the XDP program: it finds the policy's plan for the client (plan.hh),
// picks endpoints (choose.hh), and writes their A, AAAA or CNAME records. Other types are passed to
// the sockets. Start at `steer`, at the end.
//
// In a signed zone, each RRset that a policy can give, a "variant", is signed in advance. To keep
// the variants few, the endpoints are divided into small sets, "bundles", and an answer takes all
// its endpoints from one bundle. `load<T>(at)` is a reference, so assigning to it stores.
#pragma once
#include "xdp/affinity.hh"
#include "xdp/plan.hh"
#include "xdp/writer.hh"

namespace azimuth::xdp {

// `lane->kind` is 0 for A, 1 for AAAA, and this for CNAME.
constexpr uint32_t kind_cname = 2;

// Writes the CNAME of the first picked endpoint, since a name has only one (RFC 2181 §10.1).
AZIMUTH_STEP write_target(Lane* lane, uint32_t ttl) {
  if (lane == nullptr) return passed_answer;
  const uint32_t to = lane->at;
  const auto& endpoint = table_at<Endpoint>(lane->picked[0]);
  const uint32_t size = endpoint.target_size;
  if (size == 0) return passed_steering;
  const uint32_t from = lane->lists.steering + endpoint.target;
  if (!fits(lane, rr_head_size + size)) return lacks_room(lane);

  write_u16(lane, to, pointer | label_pos(lane, 0));
  write_u16(lane, to + 2, type_cname);
  write_u16(lane, to + 4, class_in);
  load<uint32_t>(message_at(lane, to + 6)) = ttl;
  write_u16(lane, to + 10, size);
  lane->at = to + rr_head_size;
  append(lane, from, size);
  lane->answers += 1;
  return go_on;
}

// The offset of the queried address in an Endpoint, and the masks of its two words, so that loops
// need no branch.
struct AddressField {
  uint32_t at;
  uint64_t masks[2];
};

AZIMUTH_INLINE AddressField address_field(Lane* lane) {
  if (lane->kind == 0) return {offsetof(Endpoint, v4), {0xffffffff, 0}};
  return {offsetof(Endpoint, v6), {~uint64_t{0}, ~uint64_t{0}}};
}

// Whether one of the first `count` endpoints picked has the address of the one at `ref`.
AZIMUTH_STEP is_repeated(Lane* lane, uint32_t ref, uint32_t count) {
  if (lane == nullptr) return 0;
  const auto [at, masks] = address_field(lane);
  const uint64_t* address = &table_at<uint64_t>(ref + at);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= count) break;
    const uint64_t* other = &table_at<uint64_t>(lane->picked[i] + at);
    // The XOR is 0 where the addresses agree. For IPv4 the masks keep only the first 4 octets.
    if ((((address[0] ^ other[0]) & masks[0]) | ((address[1] ^ other[1]) & masks[1])) == 0)
      return 1;
  }
  return 0;
}

// Returns false if the picked addresses all differ in a 6-bit hash, which saves comparing each
// pair.
AZIMUTH_INLINE bool may_repeat(Lane* lane) {
  const auto [at, masks] = address_field(lane);
  uint64_t seen = 0;
  uint64_t twice = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= lane->picked_count) break;
    const uint64_t* words = &table_at<uint64_t>(lane->picked[i] + at);
    const uint64_t folded = (words[0] & masks[0]) ^ (words[1] & masks[1]);
    // Multiplying by `golden` hashes the address. The top 6 bits of the product select one of 64
    // bits, and `twice` collects the bits that were selected before.
    const uint64_t bit = uint64_t{1}
                         << (static_cast<uint32_t>(folded ^ folded >> 32) * golden >> 26);
    twice |= seen & bit;
    seen |= bit;
  }
  return twice != 0;
}

// Removes picked endpoints whose address repeats an earlier one (RFC 2181 §5).
AZIMUTH_STEP drop_repeated(Lane* lane) {
  if (lane == nullptr || !may_repeat(lane)) return 0;
  const uint32_t count = lane->picked_count;
  uint32_t kept = 1;
  AZIMUTH_ROLLED
  for (uint32_t i = 1; i < answers_max; i += 1) {
    if (i >= count) break;
    const uint32_t endpoint = lane->picked[i];
    // The endpoint is always written, but kept only if its address is new.
    lane->picked[below<16>(kept)] = endpoint;
    kept += is_repeated(lane, endpoint, kept) ^ 1;
  }
  lane->picked_count = kept;
  return 0;
}

// Writes the picked endpoints; `ttl` is in wire order.
AZIMUTH_INLINE uint32_t write_picked(Lane* lane, uint32_t ttl) {
  if (lane->picked_count > 1) drop_repeated(lane);
  const uint32_t count = lane->picked_count;
  const uint32_t type = lane->kind == 0 ? type_a : type_aaaa;
  const uint32_t size = lane->kind == 0 ? 4 : 16;
  if (!fits(lane, count * (rr_head_size + size))) return lacks_room(lane);

  const uint32_t owner = label_pos(lane, 0);
  // The head of each RR as two little-endian words: owner, type, class and half of the TTL; then
  // the other half and RDLENGTH.
  const uint64_t first = wire_words(pointer | owner, type, class_in, 0) | uint64_t{ttl} << 48;
  const uint32_t second = ttl >> 16 | swap16(size) << 16;

  uint32_t to = lane->at;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= count) break;
    const auto& endpoint = table_at<Endpoint>(lane->picked[i]);
    uint8_t* record = message_at(lane, to);
    load<uint64_t>(record) = first;
    if (size == 4) {
      const uint64_t address = *reinterpret_cast<const uint32_t*>(endpoint.v4);
      load<uint64_t>(record + 8) = second | address << 32;
    } else {
      load<uint32_t>(record + 8) = second;
      load<uint64_t>(record + 12) = *reinterpret_cast<const uint64_t*>(endpoint.v6);
      load<uint64_t>(record + 20) = *reinterpret_cast<const uint64_t*>(endpoint.v6 + 8);
    }
    to += rr_head_size + size;
  }

  lane->at = to;
  lane->answers += count;
  return go_on;
}

// Returns 1 plus the index of the counter for this policy and POP, or 0 if there is none.
AZIMUTH_INLINE uint32_t find_tally(Lane* lane) {
  const uint32_t tally = lane->row_tally;
  // The low bits are the index of the first POP's counter, or 0 for none. If policies share the
  // row, the high bits are the distance between the counters of one and the next.
  const uint32_t first = tally & ((1u << tally_word_bits) - 1);
  const uint32_t branch_counters = first + (tally >> tally_word_bits) * lane->branch;
  const uint32_t word = branch_counters + table_at<Endpoint>(lane->picked[0]).pop;
  if (first < policy_tallies_at || word >= policy_tallies_at + tallies_max) return 0;
  return word - policy_tallies_at + 1;
}

// Whether the answer must stay within one bundle. That is so if the policy has bundles for the
// queried family, and the RRset has signed variants. A CNAME, and a signed address hint of SVCB or
// HTTPS, has only one endpoint anyway.
AZIMUTH_INLINE bool is_bundled(Lane* lane) {
  // The flag for IPv6 is the bit after that for IPv4.
  const uint32_t bundled = static_cast<uint32_t>(PolicyFlag::BundledV4) << (lane->kind & 31);
  if ((lane->policy_flags & bundled) == 0 || lane->kind == kind_cname) return false;
  const uint32_t flags = lane->found_flags;
  return has(flags, RRsetFlag::Steered) && has(flags, RRsetFlag::Variants);
}

// Returns the hash by which the picker `name` assigns endpoints to a name. It is `hash`, that of
// the owner, except that an ALIAS uses its target's, so that both get the same endpoints.
AZIMUTH_INLINE uint32_t find_name_hash(Lane* lane, uint32_t policy_index, uint32_t hash) {
  const auto& policy = table_at<Policy>(policy_ref(lane, policy_index));
  if (!has(policy.flags, PolicyFlag::TargetHash)) return hash;
  // The policy of an ALIAS stores the hash of its target in the word before its name.
  return table_at<uint32_t>(lane->lists.steering + policy.name - 4);
}

// Runs any picker but `name`. `key` is the client's hash, or a random number.
AZIMUTH_INLINE Reason choose_by_client(Lane* lane, uint32_t picker, uint32_t key, bool bundled) {
  // The second octet of the plan's settings is the number of endpoints in an answer.
  const uint32_t answers = lane->settings >> 8 & 0xff;
  if (!bundled) return choose(lane, picker, answers, key);
  // Pick one endpoint, whose bundle supplies the others. For `all` and `independent`, a random pick
  // only selects the bundle.
  const bool by_chance = takes_all(static_cast<Picker>(picker));
  const Reason chosen =
      choose(lane, by_chance ? static_cast<uint32_t>(Picker::Random) : picker, 1, key);
  if (chosen == go_on) choose_in_bundle(lane, picker, answers, key);
  return chosen;
}

// Picks endpoints of `lane->kind`, or none if the policy has nothing for this client.
// `local_policy` is the number of the policy within the zone, and `hash` is the name's. `is_single`
// means that the answer will use only one of them.
AZIMUTH_INLINE uint32_t pick(Lane* lane, uint32_t local_policy, uint32_t hash, bool is_single) {
  const uint32_t policy_index = table_word(lane->facts.policies, local_policy);
  lane->picked_count = 0;
  // The pickers set `is_keyed` if the client's hash decides in a way that `lane->choices`, the
  // number of candidates, does not show: by a draw, or by the choice of a group.
  lane->is_keyed = 0;

  const Reason planned = find_plan(lane, policy_index);
  if (planned != go_on || lane->group_count == 0) return planned;
  const auto picker = static_cast<Picker>(lane->settings & 0xff);
  // `step_back` can undo the round-robin steps of only one row.
  if (picker == Picker::Wrr && lane->stepped != 0 && lane->stepped_row != lane->row)
    return passed_steering;

  // A sticky picker hashes the client's subnet, so that a client keeps its endpoints.
  const bool is_sticky = picker == Picker::Rendezvous || picker == Picker::Name;
  const uint32_t key = is_sticky ? sticky_key(lane) : lane->random;
  const bool bundled = is_bundled(lane);
  const Reason chosen =
      picker == Picker::Name
          ? choose_by_name(lane, key, find_name_hash(lane, policy_index, hash), bundled)
          : choose_by_client(lane, static_cast<uint32_t>(picker), key, bundled);

  const uint32_t used = is_single ? 1 : lane->picked_count;
  // If the client's hash has excluded some endpoints, the ECS scope must cover the hashed bits.
  if (is_sticky && (lane->is_keyed != 0 || lane->choices > used))
    narrow_scope(lane, keyed_scope(lane));
  return chosen;
}

// Picks and writes the records of the zone's policy `local_policy`. An answer can use only one
// policy, because the lane keeps the counts of only one. If the policy has nothing for this client,
// nothing is written, and `lane->has_cap` makes the caller write NODATA with a TTL that the policy
// caps.
AZIMUTH_INLINE Reason steer(Lane* lane, uint32_t local_policy) {
  if (lane->steered != 0) return passed_steering;
  const uint32_t type = lane->is_alias != 0 ? type_cname : lane->type;
  // Records of other types have any size.
  if (type != type_a && type != type_aaaa && type != type_cname) return passed_steering;

  lane->kind = type == type_a ? 0 : type == type_aaaa ? 1 : kind_cname;
  lane->steered = 1;
  const Reason picked = pick(lane, local_policy, lane->hash[0], lane->kind == kind_cname);
  if (picked != go_on) return picked;

  if (lane->picked_count == 0) {
    // `withheld` has a bit for each family that other clients may get although this one does not.
    // Without that bit, the denial holds for all clients, and so has scope 0.
    if ((lane->withheld >> (lane->kind & 31) & 1) == 0) lane->scope = 0;
    lane->result = offsetof(Counters, nodata);
    lane->has_cap = 1;
    return go_on;
  }

  lane->tally = find_tally(lane);
  return lane->kind == kind_cname ? write_target(lane, lane->ttl) : write_picked(lane, lane->ttl);
}

}  // namespace azimuth::xdp
