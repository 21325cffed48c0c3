// SPDX-License-Identifier: Apache-2.0
//
// Loads the XDP program, which answers queries inside Linux, and owns its BPF maps and counters.
// The program's source is in native/xdp, and its compiled form is native/gen/xdp.hh. A link
// attaches the program to an interface. A door is a local address and port at which it answers. A
// lane is the state and counters of one processor.
//
// Invariants
//   L1  A link outlives this object, and may outlive the process. The table of a dead server goes
//       stale, so the program answers only while its lease (a deadline that the server renews)
//       lasts. The lease ends with this object, unless `leave` was called.
//   L2  An interface that already has a program keeps it, and no link is created.
#pragma once
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "src/addon/bpf.hh"
#include "src/addon/xdp_link.hh"
#include "src/xdp_maps.hh"

namespace azimuth {

// Descriptors of the BPF maps that back the server's shared buffers (see lay_memory).
struct XdpMemory {
  int table;
  int plans;
  int control;
  int settings;
  int limits;
  int overload;
  uint32_t table_octets;
  uint32_t plans_octets;
};

// Replaces the pages of `memory` with those of a new BPF map, so that the program shares them.
// `memory` must be whole pages, and its content is lost. The map's size is a power of two that
// covers `memory` and `octets`, plus one page. Returns a descriptor, or a negative errno.
int lay_memory(std::span<uint8_t> memory, const char* name, uint32_t octets) noexcept;

class XdpProgram {
 public:
  XdpProgram() noexcept = default;
  XdpProgram(const XdpProgram&) = delete;
  XdpProgram& operator=(const XdpProgram&) = delete;
  ~XdpProgram();

  // Creates the remaining maps and loads the program, which takes the verifier some seconds.
  // Returns an error message, or "" on success.
  std::string load(const XdpMemory& memory, uint32_t answer_size_max, uint32_t worker);

  // The end of the verifier's log, with the number of instructions that it visited.
  const std::string& log() const noexcept { return log_; }

  // Sets a door or a route, or deletes it if there is no value. 0 or an errno.
  int change_entry(xdp::MapNumber number, const void* key, const void* value) noexcept;

  // Fills `link` with a new link, which the caller owns. Returns 0 or an errno.
  int attach(uint32_t interface, bool native, XdpLink& link) noexcept {
    return open_link(program_.get(), interface, native, link);
  }
  // Makes an existing link call this program. Returns 0 or an errno.
  int enter_link(XdpLink& link) noexcept { return direct_link(link, program_.get()); }

  // Lets the program answer for the next `ms` milliseconds. Before the first call there is no
  // limit.
  void renew_lease(uint32_t ms) noexcept;
  // Lets the lease run out by itself. Table memory must not be reused afterwards.
  void leave() noexcept { is_left_ = true; }

  // Adds the counts since the last call to `counters` (a reader's Counters, followed by its
  // tallies), and to `outcomes`, which is by interface as in a Lane.
  void add_counters(std::span<double> counters, std::span<double> outcomes) noexcept;

  // Queries that the busiest processor has answered or passed since the last call.
  uint32_t take_busiest() noexcept;

  // Sets the time that cookies use. Call it at least once a second.
  void set_time(uint32_t unix_secs) noexcept;

  // For tests: runs the program on one frame. `chance` seeds the random numbers, and `clock_ms`
  // fixes the clock; with 0 the real clock is used.
  int run(std::span<const uint8_t> frame, std::span<uint8_t> out, uint32_t repeat, uint32_t chance,
          uint32_t clock_ms, TestRun& result) noexcept;
  uint32_t cursor(uint32_t row) const noexcept { return cursors_[row]; }

 private:
  std::string make_maps(uint32_t answer_size_max);

  // The maps that this object created, by MapNumber.
  std::array<Descriptor, static_cast<size_t>(xdp::MapNumber::count)> own_;
  Descriptor program_;
  bool is_left_ = false;
  int64_t clock_offset_ns_ = 0;
  std::string log_;
  std::span<xdp::Lane> lanes_;
  // The query count of each lane at the last take_busiest.
  std::vector<uint32_t> taken_;
  std::span<uint64_t> tallies_;
  std::span<uint32_t> cursors_;
  std::span<xdp::Constants> constants_;
  // The sums over all lanes at the last add_counters.
  std::array<uint64_t, xdp::counter_words> before_ = {};
  std::array<uint64_t, type_words_size> types_ = {};
  std::array<uint64_t, zone_tallies_max> zones_ = {};
  std::array<uint64_t, xdp::interfaces_max* xdp::outcomes_max> outcomes_ = {};
};

}  // namespace azimuth
