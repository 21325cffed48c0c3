// SPDX-License-Identifier: Apache-2.0
//
// Timestamps in shared memory, for the kernel and the XDP program. They have 32 bits and wrap
// around, so the types have no operators, and only their methods do arithmetic. Twin:
// src/base/common/wrapping.ts.
#pragma once
#include <cstdint>

namespace azimuth {

class WrappedMicros {
 public:
  WrappedMicros() = default;
  constexpr explicit WrappedMicros(uint32_t word) noexcept : word_(word) {}

  // Microseconds until the time in a stored word; negative if it has passed.
  constexpr int32_t until(uint32_t word) const noexcept {
    return static_cast<int32_t>(word - word_);
  }
  // The word to store for the time `micros` later.
  constexpr uint32_t word_after(uint32_t micros) const noexcept { return word_ + micros; }

 private:
  uint32_t word_;
};

class WrappedMs {
 public:
  WrappedMs() = default;
  constexpr explicit WrappedMs(uint32_t word) noexcept : word_(word) {}

  static constexpr WrappedMs from_ns(uint64_t ns) noexcept {
    return WrappedMs(static_cast<uint32_t>(ns / 1'000'000));
  }
  // Never negative: a time in the future counts as very old.
  constexpr uint32_t since(WrappedMs earlier) const noexcept { return word_ - earlier.word_; }
  constexpr WrappedMicros to_micros() const noexcept { return WrappedMicros(word_ * 1000); }

 private:
  uint32_t word_;
};

}  // namespace azimuth
