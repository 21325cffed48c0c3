// SPDX-License-Identifier: Apache-2.0
#include "src/udp/triage.hh"

#include <atomic>

#include "src/overload.hh"

namespace azimuth {

namespace {

// Header, the shortest question, OPT, and an option with a whole cookie.
constexpr uint32_t cookie_query_size_min = header_size + 5 + 11 + 4 + cookie_size;

const uint8_t* message_of(const PacketSlot& slot) noexcept {
  return reinterpret_cast<const uint8_t*>(&slot + 1);
}

}  // namespace

void Triage::begin_round() noexcept {
  if (memory_.overload.empty()) return;
  has_priority_ = load(offsetof(OverloadHead, has_priority)) != 0;
  key_ = load(offsetof(OverloadHead, key));
  observe_settings(memory_.settings, settings_);

  if (first_ != 0) first_by_network_.fill(0);
  first_ = 0;
  first_by_cookie_ = 0;
}

bool Triage::admit(const PacketSlot& slot) noexcept {
  if (!has_priority_ || first_ == first_max) return false;

  const uint32_t hash = network_hash(key_, sender_of(slot));
  uint16_t& of_network = first_by_network_[hash % first_by_network_.size()];
  if (of_network == first_by_network_max) return false;

  if (is_in_filter(load(filter_word_at(hash)), hash)) {
    add_count(counters_, offsetof(Counters, first_regular), 1);
  } else if (first_by_cookie_ < first_by_cookie_max && has_valid_cookie(slot)) {
    add_count(counters_, offsetof(Counters, first_cookie), 1);
    first_by_cookie_ += 1;
  } else {
    return false;
  }

  of_network += 1;
  first_ += 1;
  return true;
}

bool Triage::has_valid_cookie(const PacketSlot& slot) noexcept {
  if (slot.size_in < cookie_query_size_min) return false;
  return parse({message_of(slot), slot.size_in}, name_, question_) == Verdict::Ok &&
         is_valid_cookie(settings_, question_, slot);
}

void Triage::sample(const Batch& batch) noexcept {
  if (batch.count() == 0) return;
  sampler_.note(batch.received_ns(), batch.count(), batch.slot(0).random,
                [&](uint32_t i) -> const PacketSlot& { return batch.slot(i); });
}

uint32_t Triage::load(size_t at) const noexcept {
  return std::atomic_ref(memory_.overload[at / 4]).load(std::memory_order_relaxed);
}

}  // namespace azimuth
