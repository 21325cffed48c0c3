// SPDX-License-Identifier: Apache-2.0
//
// The least that an answer at XDP costs: the frame goes back as it came, as a response; or with one record
// more, always the same, as an answer must have. And a program that passes everything, for the far end,
// without which a virtual interface sends nothing back.
//
// Compiled for target bpf by bench/xdp/net.ts.
using uint8_t = unsigned char;
using uint16_t = unsigned short;
using uint32_t = unsigned;
using uint64_t = unsigned long;

struct xdp_md {
  uint32_t data;
  uint32_t data_end;
};

constexpr int action_pass = 2;
constexpr int action_send = 3;
// Ethernet, IPv4 and UDP, and the header of the message.
constexpr uint32_t udp_at = 34;
constexpr uint32_t message_at = 42;
constexpr uint32_t least = message_at + 12;
constexpr uint16_t port_dns = 53 << 8;
constexpr int record_size = 16;
// Octets of a frame that are moved at most.
constexpr uint32_t frame_max = 256;

static long (*const adjust_head)(xdp_md* context,
                                 int by) = reinterpret_cast<long (*)(xdp_md*, int)>(44);

template <uint32_t words>
static inline __attribute__((always_inline)) void exchange(uint16_t* a, uint16_t* b) {
#pragma clang loop unroll(full)
  for (uint32_t i = 0; i < words; i += 1) {
    const uint16_t kept = a[i];
    a[i] = b[i];
    b[i] = kept;
  }
}

// Turns the frame round.
static inline __attribute__((always_inline)) int turn(xdp_md* context) {
  auto* frame = reinterpret_cast<uint8_t*>(static_cast<uint64_t>(context->data));
  const auto* end = reinterpret_cast<uint8_t*>(static_cast<uint64_t>(context->data_end));
  if (frame + least > end) return action_pass;
  auto* udp = reinterpret_cast<uint16_t*>(frame + udp_at);
  if (frame[12] != 8 || frame[13] != 0 || frame[23] != 17 || udp[1] != port_dns) return action_pass;
  exchange<3>(reinterpret_cast<uint16_t*>(frame), reinterpret_cast<uint16_t*>(frame + 6));
  exchange<2>(reinterpret_cast<uint16_t*>(frame + 26), reinterpret_cast<uint16_t*>(frame + 30));
  exchange<1>(udp, udp + 1);
  // IPv4 does without the sum, which the next bit changes: QR.
  udp[3] = 0;
  frame[message_at + 2] |= 0x80;
  return action_send;
}

extern "C" __attribute__((section("xdp/bare"))) int bare(xdp_md* context) { return turn(context); }

// A number in wire order, and `record_size` more.
static inline __attribute__((always_inline)) uint16_t longer(uint16_t size) {
  return __builtin_bswap16(static_cast<uint16_t>(__builtin_bswap16(size) + record_size));
}

extern "C" __attribute__((section("xdp/record"))) int record(xdp_md* context) {
  if (turn(context) == action_pass) return action_pass;
  if (adjust_head(context, -record_size) != 0) return action_pass;
  auto* frame = reinterpret_cast<uint8_t*>(static_cast<uint64_t>(context->data));
  const auto* end = reinterpret_cast<uint8_t*>(static_cast<uint64_t>(context->data_end));
  if (frame + least > end) return action_pass;
  auto* to = frame;
#pragma clang loop unroll(disable)
  for (uint32_t i = 0; i < frame_max; i += 8, to += 8) {
    if (to + record_size + 8 > end) break;
    *reinterpret_cast<uint64_t*>(to) = *reinterpret_cast<uint64_t*>(to + record_size);
    // Else the compiler makes a call of memmove of it, which there is none of.
    asm volatile("" ::: "memory");
  }
#pragma clang loop unroll(disable)
  for (uint32_t i = 0; i < 7; i += 1, to += 1) {
    if (to + record_size + 1 > end) break;
    *to = to[record_size];
    asm volatile("" ::: "memory");
  }
  if (to + record_size > end) return action_pass;
  // An A record of the name asked for, in two words.
  *reinterpret_cast<uint64_t*>(to) = 0x0000010001000cc0;
  *reinterpret_cast<uint64_t*>(to + 8) = 0x010200c004003c00;
  auto* lengths = reinterpret_cast<uint16_t*>(frame + 16);
  auto* udp = reinterpret_cast<uint16_t*>(frame + udp_at);
  lengths[0] = longer(lengths[0]);
  udp[2] = longer(udp[2]);
  // The sum of the head falls by what the length has grown (RFC 1624).
  const uint32_t sum = (0xffff & ~lengths[4]) + (record_size << 8);
  lengths[4] = static_cast<uint16_t>(~((sum & 0xffff) + (sum >> 16)));
  frame[message_at + 7] = 1;
  return action_send;
}

// From one pair of interfaces to the other (net.ts).
static long (*const redirect)(uint32_t interface,
                              uint64_t flags) = reinterpret_cast<long (*)(uint32_t, uint64_t)>(23);
extern "C" __attribute__((section("xdp/to1001"))) int to_client(xdp_md*) {
  return static_cast<int>(redirect(1001, 0));
}
extern "C" __attribute__((section("xdp/to1002"))) int to_server(xdp_md*) {
  return static_cast<int>(redirect(1002, 0));
}

extern "C" __attribute__((section("xdp/pass"))) int pass(xdp_md*) { return action_pass; }

// For what the client sends: pads the frame. A virtual interface gives a frame little more room than it
// needs, where a network card has a page.
constexpr uint32_t padded_size = 640;
static long (*const change_tail)(void* buffer, uint32_t size, uint64_t flags) =
    reinterpret_cast<long (*)(void*, uint32_t, uint64_t)>(38);
extern "C" __attribute__((section("tc"))) int pad(uint32_t* buffer) {
  // The first word of a socket buffer is its size.
  if (buffer[0] < padded_size) change_tail(buffer, padded_size, 0);
  return 0;
}
