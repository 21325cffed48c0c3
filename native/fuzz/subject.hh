// SPDX-License-Identifier: Apache-2.0
//
// Shared by the fuzz targets: the golden images (tables that are checked in for tests), a kernel
// for each, and the checks that every response must pass.
#pragma once
#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include "src/image/image.hh"
#include "src/overload.hh"
#include "src/udp/triage.hh"
#include "test/image.hh"

namespace azimuth {

inline void require(bool condition) {
  if (!condition) std::abort();
}

// A golden image with a kernel that answers from it.
struct Subject {
  Image image;
  Kernel kernel;
  std::vector<uint32_t> overload = std::vector<uint32_t>(overload_size / 4);
  Triage triage{{overload, image.settings}, image.counters, 0};
  // The verifier's scratch space. It has a bit set for each place where a segment begins.
  std::vector<uint64_t> seen;
  // All segments of the table.
  std::vector<std::span<uint8_t>> segments;
  // The names of all nodes, in wire form.
  std::vector<std::vector<uint8_t>> names;

  explicit Subject(const char* file)
      : image(std::string(AZIMUTH_IMAGES) + file),
        kernel(image.memory(), 1232, 0),
        seen(seen_words(image.table.size(), image.plans.size())),
        names(names_of(image)) {
    require(sound(open_image(opening(), image.root, plan_rows())));
    overload[offsetof(OverloadHead, has_priority) / 4] = 1;
    // Switches on the options that a response can carry, so that the kernel's code for them runs.
    image.tell_all(static_cast<uint32_t>(SettingsFlag::ExtendedErrors));

    for (uint32_t place = 0; place < image.table.size() / segment_align; place += 1) {
      if ((seen[place / 64] >> place % 64 & 1) == 0) continue;
      const Table table{image.table.data()};
      const Ref ref = place * segment_align;
      segments.push_back(std::span(image.table).subspan(ref, table.at<Segment>(ref).length));
    }
  }
  // The memory argument of `open_image`.
  ImageMemory opening() { return {image.table, image.plans, seen}; }
  uint32_t plan_rows() const { return static_cast<uint32_t>(image.cursors.size()); }
};

// Returns the golden image that the low bits of a fuzzer's first octet choose.
inline Subject& subject_of(uint8_t choice) {
  static Subject zones("/zones.bin");
  static Subject shards("/shards.bin");
  static Subject steering("/steering.bin");
  static Subject shares("/shares.bin");
  static Subject nsec("/signed-nsec.bin");
  static Subject nsec3("/signed-nsec3.bin");
  Subject* const all[] = {&zones, &shares, &shards, &steering, &nsec, &nsec3, &steering, &nsec3};
  return *all[choice & 7];
}

// Returns the offset after the name at `at`, or 0 if the name is malformed or points forward.
inline size_t name_end(std::span<const uint8_t> message, size_t at) {
  for (size_t here = at; here < message.size(); here += 1u + message[here]) {
    const uint32_t length = message[here];
    if (length == 0) return here + 1;
    if (length >= 0xc0) {
      if (here + 2 > message.size()) return 0;
      return read_u16(&message[here]) - 0xc000 < at ? here + 2 : 0;
    }
    if (length > label_size_max) return 0;
  }
  return 0;
}

// True if the message holds exactly the records that its header counts.
inline bool is_well_formed(std::span<const uint8_t> message) {
  if (message.size() < header_size) return false;
  size_t at = header_size;
  // Offset 4 of the header counts the questions. Offsets 6, 8 and 10 count the records of the three
  // sections.
  if (read_u16(&message[4]) == 1) {
    at = name_end(message, at);
    if (at == 0 || at + 4 > message.size()) return false;
    at += 4;
  }

  uint32_t records = read_u16(&message[6]) + read_u16(&message[8]) + read_u16(&message[10]);
  for (; records > 0; records -= 1) {
    // The owner is followed by 10 fixed octets: type, class, TTL and, at offset 8, the RDATA's
    // length.
    const size_t fixed = name_end(message, at);
    if (fixed == 0 || fixed + 10 > message.size()) return false;
    at = fixed + 10 + read_u16(&message[fixed + 8]);
    if (at > message.size()) return false;
  }
  return at == message.size();
}

// The client of a query, and its transport.
struct Asker {
  uint8_t client[16] = {};
  uint8_t family = 4;
  // 0 is UDP.
  uint8_t transport = 0;
  uint32_t random = 0;
};

// Sends a request to the subject's kernel, and checks what must hold for every response.
inline void ask(Subject& subject, OneSlot& buffer, const Asker& asker,
                std::span<const uint8_t> request) {
  PacketSlot& slot = buffer.slot();
  std::copy_n(asker.client, sizeof slot.client, slot.client);
  slot.family = asker.family;
  slot.transport = asker.transport;
  slot.random = asker.random;
  buffer.put(request);

  // Triage admits nothing: no network is a regular client, and no fuzzer guesses a cookie.
  subject.triage.begin_round();
  require(!subject.triage.admit(slot));

  // Answers the only slot of the slab.
  answer_batch(subject.kernel, subject.image.root, buffer.slab(), 0, buffer.slab().size(), 1);
  require(slot.size_out <= slot.room);
  if (slot.size_out == 0) return;

  const std::span<const uint8_t> message(buffer.message(), slot.size_out);
  require(is_well_formed(message));
  // The response has the request's ID, and the QR bit.
  require(message[0] == request[0] && message[1] == request[1] && (message[2] & 0x80) != 0);
  if (asker.transport == 0) {
    require(message.size() <= std::max<size_t>(subject.kernel.answer_size_max, 512));
  }
}

// Returns a slot with the smallest or the largest buffer. An overrun by one octet leaves its
// allocation, so a sanitizer sees it.
inline OneSlot& slot_of(bool large) {
  static OneSlot least(udp_plain_size_max);
  static OneSlot most(udp_size_max);
  return large ? most : least;
}

// Builds a query without EDNS.
inline std::vector<uint8_t> compose(std::span<const uint8_t> name, uint32_t type) {
  std::vector<uint8_t> packet = {0x12, 0x34, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0};
  packet.insert(packet.end(), name.begin(), name.end());
  const uint8_t tail[] = {static_cast<uint8_t>(type >> 8), static_cast<uint8_t>(type), 0, 1};
  packet.insert(packet.end(), tail, tail + 4);
  return packet;
}

// Builds a query with EDNS and the DO bit.
inline std::vector<uint8_t> compose_secure(std::span<const uint8_t> name, uint32_t type) {
  std::vector<uint8_t> packet = compose(name, type);
  // Root owner, type OPT, a payload size of 4096, the DO bit, and no options.
  const uint8_t opt[] = {0, 0, 41, 16, 0, 0, 0, 0x80, 0, 0, 0};
  packet.insert(packet.end(), opt, opt + sizeof opt);
  // ARCOUNT.
  packet[11] = 1;
  return packet;
}

}  // namespace azimuth
