// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for the table verifier (`open_image`). It changes some words of a golden image.
// Either the verifier refuses the image, or the kernel answers every query from it without reading
// out of bounds (O2 of src/image/image.hh).
//
//   octet 0   the image; 0x10 the rest is a whole table, 0x40 the family, 0x80 the transport
//   octet 1   how many changes follow, 8 octets each: width and place, segment, offset, value
//   the rest  a request of any octets, after the questions that are always asked
#include <cstdio>
#include <iterator>

#include "fuzz/subject.hh"
#include "src/hash.hh"

namespace {

using namespace azimuth;

// A change is 8 octets. Octet 0: the low two bits choose a width of 1, 2 or 4, 0x40 makes the value
// a delta, and 0x80 changes the plan rows. Octet 1 chooses the segment. Octets 2 and 3 are the
// offset, in units of the width. Octets 4 to 7 are the value.
constexpr size_t change_size = 8;
constexpr uint32_t changes_max = 8;

uint64_t opened_count = 0;
uint64_t accepted_count = 0;

// Prints the counts, so that a test can check that images were both accepted and refused.
const int at_exit = std::atexit([] {
  std::fprintf(stderr, "%llu opened, %llu accepted\n",
               static_cast<unsigned long long>(opened_count),
               static_cast<unsigned long long>(accepted_count));
});

// One changed value, with the old content for undoing the change.
struct Change {
  uint8_t* at = nullptr;
  uint32_t width = 0;
  uint32_t before = 0;
};

// Returns the memory that a change applies to: the plan rows, or one segment of the table.
std::span<uint8_t> choose_target(Subject& subject, const uint8_t* data) {
  auto& plans = subject.image.plans;
  if ((data[0] & 0x80) != 0 && !plans.empty()) {
    return {reinterpret_cast<uint8_t*>(plans.data()), plans.size() * 4};
  }
  return subject.segments[data[1] % subject.segments.size()];
}

// Applies the change that the 8 octets at `data` describe. If the top bit of its offset is set, the
// offset counts from the end.
Change apply_change(Subject& subject, const uint8_t* data) {
  const std::span<uint8_t> target = choose_target(subject, data);
  const uint32_t width = 1u << (data[0] & 3) % 3;
  const uint32_t offset = read_u16(data + 2);
  const size_t units = target.size() / width;
  const size_t unit = (offset & 0x7fff) % units;

  Change applied;
  applied.width = width;
  applied.at = target.data() + ((offset & 0x8000) != 0 ? units - 1 - unit : unit) * width;
  std::memcpy(&applied.before, applied.at, width);

  uint32_t value = 0;
  std::memcpy(&value, data + 4, sizeof value);
  // Adds a small delta to the old value, which gives a value that is nearly right.
  if ((data[0] & 0x40) != 0)
    value = applied.before + static_cast<uint32_t>(static_cast<int8_t>(value));
  std::memcpy(applied.at, &value, width);
  return applied;
}

// Sends queries for a sample of the image's names, and then the fuzzer's own request.
void ask_all(Subject& subject, const Asker& asker, std::span<const uint8_t> request) {
  // A, AAAA, NS, CNAME, MX, SRV, DNAME, DS, ANY, HTTPS and RRSIG.
  constexpr uint32_t types[] = {1, 28, 2, 5, 15, 33, 39, 43, 255, 65, 46};
  const size_t step = 1 + subject.names.size() / 16;
  for (size_t i = asker.random % step; i < subject.names.size(); i += step) {
    const auto& name = subject.names[i];
    // Asks for A and three other types, with and without DO, in the large and the small slot in
    // turn.
    for (size_t n = 0; n < 4; n += 1) {
      const uint32_t type = n == 0 ? 1 : types[(asker.random + i + n) % std::size(types)];
      ask(subject, slot_of(n % 2 == 0), asker, compose(name, type));
      ask(subject, slot_of(n % 2 == 0), asker, compose_secure(name, type));
    }

    // The child `x` of the name, which reaches wildcards, referrals and denials.
    std::vector<uint8_t> below = {1, 'x'};
    below.insert(below.end(), name.begin(), name.end());
    if (below.size() > name_size_max) continue;
    ask(subject, slot_of(true), asker, compose(below, 1));
    ask(subject, slot_of(true), asker, compose_secure(below, 28));
  }

  ask(subject, slot_of(false), asker, request);
}

// Gives arbitrary octets to the verifier, which must return without a crash.
void open_raw(std::span<const uint8_t> octets) {
  const std::vector<uint8_t> table(octets.begin(), octets.end());
  std::vector<uint64_t> seen(seen_words(table.size(), 0));
  const ImageMemory memory = {table, {}, seen};
  // Tries two offsets for the root directory, without plan rows.
  for (const Ref root : {16u, 32u}) open_image(memory, root, 0);
  ImageHeader header;
  read_image_header(table, header);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2) return 0;
  if ((data[0] & 0x10) != 0) {
    open_raw({data + 1, size - 1});
    return 0;
  }

  Subject& subject = subject_of(data[0]);
  Change changes[changes_max];
  uint32_t count = 0;
  size_t at = 2;
  for (; count < data[1] % (changes_max + 1) && at + change_size <= size; at += change_size) {
    changes[count] = apply_change(subject, data + at);
    count += 1;
  }

  opened_count += 1;
  // `sound` means that the verifier found no fault.
  if (sound(open_image(subject.opening(), subject.image.root, subject.plan_rows()))) {
    accepted_count += 1;
    Asker asker;
    asker.family = (data[0] & 0x40) != 0 ? 6 : 4;
    asker.transport = data[0] >> 7;
    for (size_t i = 0; i < size; i += 1) asker.random = mix_hash(asker.random ^ data[i]);
    ask_all(subject, asker, {data + at, std::min(size - at, size_t{udp_plain_size_max})});
  }

  // Undoes the changes, newest first, because the next input uses the same image.
  for (; count > 0; count -= 1) {
    const Change& applied = changes[count - 1];
    std::memcpy(applied.at, &applied.before, applied.width);
  }
  return 0;
}
