// SPDX-License-Identifier: Apache-2.0
//
// Keeps a kernel's private copy of the shared settings, and renews it between batches of queries.
// The writer uses a sequence lock: a copy is kept only if the sequence was even and did not change
// meanwhile. Twin of src/serving/answer/settings.ts, whose invariants S1 and S2 hold here too.
#include <algorithm>
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

constexpr size_t settings_words = sizeof(Settings) / 4;

uint32_t load(std::span<int32_t> words, size_t at) noexcept {
  return static_cast<uint32_t>(std::atomic_ref(words[at]).load());
}

void clamp_octet(uint8_t& size, uint32_t max) noexcept {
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

  // Clamp the sizes, so that no later read leaves its field, whatever the writer has stored.
  clamp_octet(copy.cookie_secret_count, cookie_secrets_max);
  clamp_octet(copy.nsid_size, identity_size_max);
  clamp_octet(copy.server_id_size, identity_size_max);
  clamp_octet(copy.version_size, identity_size_max);
  clamp_octet(copy.agent_size, name_size_max);
}

}  // namespace azimuth
