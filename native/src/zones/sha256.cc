// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 (FIPS 180-4 §6.2). On x86-64 it uses the SHA instructions where available. Without them,
// the digests take as long as all the rest of compiling a small zone.
#include "src/zones/sha256.hh"

#include <algorithm>
#include <bit>

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>
#endif

namespace azimuth {

namespace {

constexpr size_t block_size = 64;
using State = std::array<uint32_t, 8>;
using Block = std::span<const uint8_t, block_size>;

constexpr State first_state = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};

constexpr std::array<uint32_t, 64> constants = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

void compress_portable(State& state, Block block) noexcept {
  using std::rotr;
  std::array<uint32_t, 64> w = {};
  for (size_t i = 0; i < block_size; i += 1) w[i / 4] = w[i / 4] << 8 | block[i];
  for (size_t i = 16; i < 64; i += 1) {
    const uint32_t far = w[i - 15];
    const uint32_t near = w[i - 2];
    w[i] = w[i - 16] + (rotr(far, 7) ^ rotr(far, 18) ^ far >> 3) + w[i - 7] +
           (rotr(near, 17) ^ rotr(near, 19) ^ near >> 10);
  }

  State s = state;
  for (size_t i = 0; i < 64; i += 1) {
    const auto [a, b, c, d, e, f, g, h] = s;
    const uint32_t t1 =
        h + (rotr(e, 6) ^ rotr(e, 11) ^ rotr(e, 25)) + (g ^ (e & (f ^ g))) + constants[i] + w[i];
    const uint32_t t2 = (rotr(a, 2) ^ rotr(a, 13) ^ rotr(a, 22)) + ((a & b) | (c & (a | b)));
    s = {t1 + t2, a, b, c, d + t1, e, f, g};
  }
  for (size_t i = 0; i < state.size(); i += 1) state[i] += s[i];
}

#if defined(__x86_64__)

bool have_instructions() noexcept {
  unsigned a = 0, b = 0, c = 0, d = 0;
  if (__get_cpuid(1, &a, &b, &c, &d) == 0 || (c & bit_SSSE3) == 0) return false;
  return __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0;
}

__m128i load(const void* at) noexcept { return _mm_loadu_si128(static_cast<const __m128i*>(at)); }

// The instructions take the words as a, b, e, f and c, d, g, h, each from the top downwards.
__attribute__((target("sha,ssse3"))) void compress_native(State& state, Block block) noexcept {
  // Reverses the octets of each word, because the block is big-endian.
  const __m128i order = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
  // The message schedule, four words in each element.
  __m128i w[16];
  for (size_t i = 0; i < 4; i += 1) w[i] = _mm_shuffle_epi8(load(&block[i * 16]), order);
  for (size_t i = 4; i < 16; i += 1) {
    const __m128i mixed = _mm_add_epi32(_mm_sha256msg1_epu32(w[i - 4], w[i - 3]),
                                        _mm_alignr_epi8(w[i - 1], w[i - 2], 4));
    w[i] = _mm_sha256msg2_epu32(mixed, w[i - 1]);
  }

  const __m128i abcd = load(&state[0]);
  const __m128i efgh = load(&state[4]);
  // The shuffle 0xb1 swaps the words of each pair: e, f, a, b becomes f, e, b, a, lowest first.
  __m128i abef = _mm_shuffle_epi32(_mm_unpacklo_epi64(efgh, abcd), 0xb1);
  __m128i cdgh = _mm_shuffle_epi32(_mm_unpackhi_epi64(efgh, abcd), 0xb1);
  for (size_t i = 0; i < 16; i += 1) {
    const __m128i added = _mm_add_epi32(w[i], load(&constants[i * 4]));
    // After two rounds c, d, g, h are what a, b, e, f were.
    cdgh = _mm_sha256rnds2_epu32(cdgh, abef, added);
    // The instruction takes two words from the low half. The shuffle 0x0e moves the upper two
    // there.
    abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_shuffle_epi32(added, 0x0e));
  }

  abef = _mm_shuffle_epi32(abef, 0xb1);
  cdgh = _mm_shuffle_epi32(cdgh, 0xb1);
  auto* to = reinterpret_cast<__m128i*>(state.data());
  _mm_storeu_si128(to, _mm_add_epi32(abcd, _mm_unpackhi_epi64(abef, cdgh)));
  _mm_storeu_si128(to + 1, _mm_add_epi32(efgh, _mm_unpacklo_epi64(abef, cdgh)));
}

const bool is_fast = have_instructions();

void compress(State& state, Block block) noexcept {
  if (is_fast) {
    compress_native(state, block);
  } else {
    compress_portable(state, block);
  }
}

#else

void compress(State& state, Block block) noexcept { compress_portable(state, block); }

#endif

using Compress = void (&)(State&, Block) noexcept;

Sha256 hash(std::span<const uint8_t> octets, Compress compress_block) noexcept {
  State state = first_state;
  const uint64_t bits = uint64_t{octets.size()} * 8;
  for (; octets.size() >= block_size; octets = octets.subspan(block_size)) {
    compress_block(state, octets.first<block_size>());
  }

  // The padding is the octet 0x80, zeros, and the length in bits as the last 8 octets. If those 9
  // octets do not fit, it takes one more block.
  std::array<uint8_t, block_size> block = {};
  std::ranges::copy(octets, block.begin());
  block[octets.size()] = 0x80;
  if (octets.size() + 9 > block_size) {
    compress_block(state, block);
    block.fill(0);
  }
  for (size_t i = 0; i < 8; i += 1) block[56 + i] = static_cast<uint8_t>(bits >> (56 - 8 * i));
  compress_block(state, block);

  Sha256 out;
  for (size_t i = 0; i < out.size(); i += 1) {
    out[i] = static_cast<uint8_t>(state[i / 4] >> (24 - 8 * (i % 4)));
  }
  return out;
}

}  // namespace

decltype(host_sha256) host_sha256 = nullptr;

Sha256 sha256(std::span<const uint8_t> octets) noexcept {
  // A call of OpenSSL costs about as much as some blocks.
  const bool is_worth_call = octets.size() >= 16 * block_size && host_sha256 != nullptr;
  Sha256 out;
  if (is_worth_call && host_sha256(octets.data(), octets.size(), out.data())) return out;
  return hash(octets, compress);
}

Sha256 sha256_portable(std::span<const uint8_t> octets) noexcept {
  return hash(octets, compress_portable);
}

}  // namespace azimuth
