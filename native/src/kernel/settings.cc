// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/answer/settings.ts: a copy of the settings that this kernel alone reads, renewed
// between batches. Its invariants S1 and S2 hold here too.
#include <algorithm>
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

constexpr size_t settings_words = sizeof(Settings) / 4;

uint32_t load(std::span<int32_t> words, size_t at) noexcept {
  return static_cast<uint32_t>(std::atomic_ref(words[at]).load());
}

void bound(uint8_t& size, uint32_t max) noexcept {
  size = static_cast<uint8_t>(std::min<uint32_t>(size, max));
}

}  // namespace

void observe_settings(std::span<int32_t> shared, Settings& copy) noexcept {
  const uint32_t sequence = load(shared, 0);
  if (sequence == copy.sequence || (sequence & 1) != 0) return;
  std::array<uint32_t, settings_words> draft;
  for (size_t i = 0; i < settings_words; i += 1) draft[i] = load(shared, i);
  if (load(shared, 0) != sequence) return;
  std::memcpy(&copy, draft.data(), sizeof copy);
  // What is read with these sizes lies in the copy, whatever was written.
  bound(copy.cookie_secret_count, cookie_secrets_max);
  bound(copy.nsid_size, identity_size_max);
  bound(copy.server_id_size, identity_size_max);
  bound(copy.version_size, identity_size_max);
  bound(copy.agent_size, name_size_max);
}

}  // namespace azimuth
