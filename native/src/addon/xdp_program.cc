// SPDX-License-Identifier: Apache-2.0
#include "src/addon/xdp_program.hh"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <random>

#include "gen/layout.hh"
#include "gen/log2.hh"
#include "gen/xdp.hh"

namespace azimuth {

namespace {

using xdp::MapNumber;

// Enough for the verifier's summary, or for an error and the steps before it.
constexpr size_t log_size = 64 * 1024;

std::string describe_failure(const char* what, int error) {
  return std::string(what) + ": " + std::strerror(error);
}

constexpr int64_t second_ns = 1'000'000'000;

// Returns the offset that a time namespace adds to this process's monotonic clock. The XDP program
// reads the clock without that offset.
int64_t read_clock_offset_ns() noexcept {
  std::FILE* file = std::fopen("/proc/self/timens_offsets", "re");
  if (file == nullptr) return 0;
  long long secs = 0;
  long long nanos = 0;
  // The first line is "monotonic", then seconds and nanoseconds.
  const int fields_read = std::fscanf(file, "%*s %lld %lld", &secs, &nanos);
  std::fclose(file);
  return fields_read == 2 ? secs * second_ns + nanos : 0;
}

// Maps the memory of a BPF map into this process. Returns an empty span on failure.
template <typename T>
std::span<T> map_into_process(int map, size_t count) noexcept {
  void* at = mmap(nullptr, count * sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED, map, 0);
  if (at == MAP_FAILED) return {};
  return {static_cast<T*>(at), count};
}

template <typename T>
void unmap(std::span<T> memory) noexcept {
  if (!memory.empty()) munmap(memory.data(), memory.size_bytes());
}

// Returns the program with its masks patched. It is compiled to mask offsets for the largest table
// and plans; each such `and` gets the mask of the actual size (V1 of xdp/bpf.hh).
std::vector<uint64_t> fit_program(const XdpMemory& memory) {
  // A BPF instruction has its opcode in the low 8 bits, and its constant in the upper 32.
  constexpr uint64_t and_with_constant = 0x57;
  std::vector<uint64_t> program(std::begin(xdp::program_instructions),
                                std::end(xdp::program_instructions));
  for (size_t i = 0; i < program.size(); i += 1) {
    const uint64_t code = program[i] & 0xff;
    const uint64_t octets = code == and_with_constant ? (program[i] >> 32) + 1 : 0;
    if (octets == xdp::table_octets_max || octets == xdp::plans_octets_max) {
      const uint32_t size =
          octets == xdp::table_octets_max ? memory.table_octets : memory.plans_octets;
      program[i] = (program[i] & 0xffffffff) | uint64_t{std::bit_ceil(size) - 1} << 32;
    }
    // A load of a 64-bit constant takes two words, and the second is no instruction.
    if (code == 0x18) i += 1;
  }
  return program;
}

}  // namespace

int lay_memory(std::span<uint8_t> memory, const char* name, uint32_t octets) noexcept {
  const auto size = static_cast<uint32_t>(std::max<size_t>(memory.size(), octets));
  const MapShape shape = {
      .name = name,
      .type = MapType::array,
      .key_size = 4,
      .value_size = std::bit_ceil(size) + xdp::page_size,
      .entries = 1,
      .shared = true,
  };
  Descriptor map(create_map(shape));
  if (map.get() < 0) return map.get();
  const int error = lay_map(map.get(), memory.data(), memory.size());
  return error == 0 ? map.release() : -error;
}

XdpProgram::~XdpProgram() {
  // Ends the lease, so that the program stops answering, unless `leave` was called.
  if (!is_left_ && !constants_.empty()) std::atomic_ref(constants_[0].lease_end_ns).store(0);
  unmap(lanes_);
  unmap(tallies_);
  unmap(cursors_);
  unmap(constants_);
}

// Creates the maps that this object owns, and maps the arrays among them into the process. Returns
// an error message, or "" on success.
std::string XdpProgram::make_maps(uint32_t answer_size_max) {
  const auto processors = static_cast<uint32_t>(std::max(1L, sysconf(_SC_NPROCESSORS_CONF)));
  const auto shared_array = [](const char* name, uint32_t size, uint32_t entries) {
    return MapShape{name, MapType::array, 4, size, entries, true};
  };
  const std::pair<MapNumber, MapShape> shapes[] = {
      {MapNumber::constants, shared_array("azimuth_numbers", sizeof(xdp::Constants), 1)},
      {MapNumber::cursors,
       shared_array("azimuth_cursors", xdp::cursors_octets + xdp::page_size, 1)},
      {MapNumber::tallies,
       shared_array("azimuth_tallies", xdp::tallies_octets + xdp::page_size, 1)},
      {MapNumber::lanes, shared_array("azimuth_lanes", sizeof(xdp::Lane), processors)},
      {MapNumber::doors,
       {"azimuth_doors", MapType::hash, sizeof(xdp::Door), sizeof(xdp::DoorValue), xdp::entries_max,
        false}},
      {MapNumber::routes,
       {"azimuth_routes", MapType::longest_prefix, sizeof(xdp::RouteKey), sizeof(xdp::Route),
        xdp::entries_max, false}},
  };

  for (const auto& [map, shape] : shapes) {
    const int fd = create_map(shape);
    if (fd < 0) return describe_failure("a map cannot be made", -fd);
    own_[static_cast<size_t>(map)] = Descriptor(fd);
  }

  const auto fd_of = [&](MapNumber map) { return own_[static_cast<size_t>(map)].get(); };
  lanes_ = map_into_process<xdp::Lane>(fd_of(MapNumber::lanes), processors);
  tallies_ = map_into_process<uint64_t>(fd_of(MapNumber::tallies), tallies_max);
  cursors_ = map_into_process<uint32_t>(fd_of(MapNumber::cursors), xdp::cursors_octets / 4);
  constants_ = map_into_process<xdp::Constants>(fd_of(MapNumber::constants), 1);
  if (lanes_.empty() || tallies_.empty() || cursors_.empty() || constants_.empty()) {
    return describe_failure("a map cannot be seen", errno);
  }

  std::copy(std::begin(log2_steps), std::end(log2_steps), constants_[0].log2_steps);
  constants_[0].answer_size_max = answer_size_max;
  // The real clock, and a lease without end until the first `renew_lease`.
  constants_[0].clock_mask = ~uint64_t{0};
  constants_[0].lease_end_ns = ~uint64_t{0};
  taken_.resize(lanes_.size());
  std::random_device random;
  for (xdp::Lane& lane : lanes_) lane.chance = random();
  return {};
}

std::string XdpProgram::load(const XdpMemory& memory, uint32_t answer_size_max, uint32_t worker) {
  if (xdp::program_fingerprint != layout_fingerprint) return "it was compiled for another layout";
  if (!can_wait_for_runs()) return "membarrier is not available; boot Linux without nohz_full";

  std::string refusal = make_maps(answer_size_max);
  if (!refusal.empty()) return refusal;
  constants_[0].worker = worker;
  clock_offset_ns_ = read_clock_offset_ns();

  std::array<int, static_cast<size_t>(MapNumber::count)> maps;
  for (size_t i = 0; i < maps.size(); i += 1) maps[i] = own_[i].get();
  maps[static_cast<size_t>(MapNumber::table)] = memory.table;
  maps[static_cast<size_t>(MapNumber::plans)] = memory.plans;
  maps[static_cast<size_t>(MapNumber::control)] = memory.control;
  maps[static_cast<size_t>(MapNumber::settings)] = memory.settings;
  maps[static_cast<size_t>(MapNumber::limits)] = memory.limits;
  maps[static_cast<size_t>(MapNumber::overload)] = memory.overload;

  const std::vector<uint64_t> instructions = fit_program(memory);
  const auto* types = reinterpret_cast<const uint8_t*>(xdp::program_types);
  const ProgramParts parts = {
      .instructions = instructions,
      .types = {types, xdp::program_types_size},
      .functions = xdp::program_functions,
      .maps = maps,
  };

  log_.reserve(log_size);
  const int program = load_program(parts, log_sums, log_);
  if (program < 0) {
    // Load again with the full log, which shows the reason.
    load_program(parts, log_steps, log_);
    return describe_failure("the system does not take the program", -program);
  }

  program_ = Descriptor(program);
  return {};
}

int XdpProgram::change_entry(MapNumber number, const void* key, const void* value) noexcept {
  const int map = own_[static_cast<size_t>(number)].get();
  const int error = value == nullptr ? delete_entry(map, key) : set_entry(map, key, value);
  // Invalidates the cached lookups. This must follow the change, because the program reads the
  // counter before it looks up an entry (enter_door).
  std::atomic_ref(constants_[0].door_turn).fetch_add(1);
  return error;
}

void XdpProgram::renew_lease(uint32_t ms) noexcept {
  timespec now = {};
  clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  const auto now_ns =
      static_cast<uint64_t>(now.tv_sec * second_ns + now.tv_nsec - clock_offset_ns_);
  std::atomic_ref(constants_[0].lease_end_ns).store(now_ns + uint64_t{ms} * 1'000'000);
}

void XdpProgram::set_time(uint32_t unix_secs) noexcept {
  std::atomic_ref(constants_[0].unix_secs).store(unix_secs, std::memory_order_relaxed);
}

// The lanes (one per processor) hold running totals. Each of the first four loops sums one array
// over all lanes, and adds what the sum has gained since the last call.
void XdpProgram::add_counters(std::span<double> counters, std::span<double> outcomes) noexcept {
  for (size_t i = 0; i < xdp::counter_words; i += 1) {
    uint64_t sum = 0;
    for (xdp::Lane& lane : lanes_) {
      sum += std::atomic_ref(lane.counters[i]).load(std::memory_order_relaxed);
    }
    if (sum != before_[i]) counters[i] += static_cast<double>(sum - before_[i]);
    before_[i] = sum;
  }

  // Outcomes are kept by interface. `counters` gets their total over all interfaces.
  for (size_t i = 0; i < outcomes_.size(); i += 1) {
    uint64_t sum = 0;
    for (xdp::Lane& lane : lanes_) {
      sum += std::atomic_ref(lane.outcomes[i]).load(std::memory_order_relaxed);
    }
    if (sum == outcomes_[i]) continue;
    const auto added = static_cast<double>(sum - outcomes_[i]);
    outcomes_[i] = sum;
    counters[xdp::first_outcome + i % xdp::outcomes_max] += added;
    outcomes[i] += added;
  }

  // Queries by RR type. `type_words` gives the counter of each type.
  for (size_t i = 0; i < types_.size(); i += 1) {
    uint64_t sum = 0;
    for (xdp::Lane& lane : lanes_) {
      sum += std::atomic_ref(lane.types[i]).load(std::memory_order_relaxed);
    }
    if (sum != types_[i]) counters[type_words[i]] += static_cast<double>(sum - types_[i]);
    types_[i] = sum;
  }

  for (size_t i = 0; i < zones_.size(); i += 1) {
    uint64_t sum = 0;
    for (xdp::Lane& lane : lanes_) {
      sum += std::atomic_ref(lane.zones[i]).load(std::memory_order_relaxed);
    }
    if (sum != zones_[i]) counters[zone_tallies_at + i] += static_cast<double>(sum - zones_[i]);
    zones_[i] = sum;
  }

  // The tallies by policy and POP are shared by all processors, and are reset as they are read.
  // Only those below the greatest `tally_end` were ever used.
  size_t count = 0;
  for (xdp::Lane& lane : lanes_) {
    count =
        std::max<size_t>(count, std::atomic_ref(lane.tally_end).load(std::memory_order_relaxed));
  }
  count = std::min({count, tallies_.size(), counters.size() - policy_tallies_at});
  for (size_t i = 0; i < count; i += 1) {
    if (tallies_[i] == 0) continue;
    const uint64_t added = std::atomic_ref(tallies_[i]).exchange(0, std::memory_order_relaxed);
    counters[policy_tallies_at + i] += static_cast<double>(added);
  }
}

// Returns the most queries that one processor has taken since the last call.
uint32_t XdpProgram::take_busiest() noexcept {
  uint32_t busiest = 0;
  for (size_t i = 0; i < lanes_.size(); i += 1) {
    const uint32_t taken = std::atomic_ref(lanes_[i].taken).load(std::memory_order_relaxed);
    busiest = std::max(busiest, taken - taken_[i]);
    taken_[i] = taken;
  }
  return busiest;
}

int XdpProgram::run(std::span<const uint8_t> frame, std::span<uint8_t> out, uint32_t repeat,
                    uint32_t chance, uint32_t clock_ms, TestRun& result) noexcept {
  // The program masks the real clock and adds `clock_ns`. So a `clock_ms` other than 0 stops the
  // clock at that time.
  constants_[0].clock_mask = clock_ms == 0 ? ~uint64_t{0} : 0;
  constants_[0].clock_ns = uint64_t{clock_ms} * 1'000'000;
  for (xdp::Lane& lane : lanes_) lane.chance = chance;
  return run_program(program_.get(), frame, out, repeat, result);
}

}  // namespace azimuth
