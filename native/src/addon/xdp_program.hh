// SPDX-License-Identifier: Apache-2.0
//
// The program at XDP as the server holds it: its maps, and what it has counted. The program
// itself is native/xdp; what it is compiled to, native/gen/xdp.hh.
//
// Invariants
//   L1  A link outlives this object, and may outlive the process. So the program answers only while it
//       has a lease: nobody writes the table of a server that has died. The lease ends with this object,
//       unless `leave` was called.
//   L2  An interface that has a program keeps it: then there is no link.
#pragma once
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "src/addon/bpf.hh"
#include "src/xdp_maps.hh"

namespace azimuth {

// Memories of the server whose pages are those of maps (lay_memory), by their descriptors.
struct XdpMemory {
  int table;
  int plans;
  int control;
  int settings;
  int limits;
  int overload;
};

// Lays a map over a memory of whole pages, of which nothing is lost but the content. Its map is a
// power of two, at least `octets` of it, and a page. A descriptor, or a negative errno.
int lay_memory(std::span<uint8_t> memory, const char* name, uint32_t octets) noexcept;

class XdpProgram {
 public:
  XdpProgram() noexcept = default;
  XdpProgram(const XdpProgram&) = delete;
  XdpProgram& operator=(const XdpProgram&) = delete;
  ~XdpProgram();

  // Makes the other maps and loads the program: seconds, while the verifier walks it. Empty, or what
  // went wrong. `table_octets` is a power of two.
  std::string load(const XdpMemory& memory, uint32_t table_octets, uint32_t answer_size_max,
                   uint32_t worker);

  // What the verifier said at the end: how much it has walked.
  const std::string& log() const noexcept { return log_; }

  // Sets a door or a route, or deletes it if there is no value. 0 or an errno.
  int change_entry(xdp::MapNumber number, const void* key, const void* value) noexcept;

  // The descriptor of a new link, which the caller owns, or a negative errno.
  int attach(uint32_t interface, bool native) noexcept {
    return link_program(program_.get(), interface, native);
  }
  // Takes the place of the program of a link. 0 or an errno.
  int enter_link(int link) noexcept { return update_link(link, program_.get()); }

  // The program answers for so long from now on. Before the first call there is no limit.
  void renew_lease(uint32_t ms) noexcept;
  // Lets the lease run out by itself. Nobody may reuse memory of the table afterwards.
  void leave() noexcept { is_left_ = true; }

  // Adds what was counted since the last call: to the words of a reader, tallies behind its Counters,
  // and by interface to `outcomes`, as a Lane has them.
  void add_counters(std::span<double> counters, std::span<double> outcomes) noexcept;

  // Queries that the busiest processor has answered or passed since the last call.
  uint32_t take_busiest() noexcept;

  // The time, for cookies. To be said at least every second.
  void set_time(uint32_t unix_secs) noexcept;

  // For tests. The next packet of each processor draws `chance`, and finds its clock at `clock_ms`; 0
  // lets the clock go.
  int run(std::span<const uint8_t> frame, std::span<uint8_t> out, uint32_t repeat, uint32_t chance,
          uint32_t clock_ms, TestRun& result) noexcept;
  uint32_t cursor(uint32_t row) const noexcept { return cursors_[row]; }

 private:
  std::string make_maps(uint32_t answer_size_max);

  std::array<Descriptor, static_cast<size_t>(xdp::MapNumber::count)> own_;
  Descriptor program_;
  bool is_left_ = false;
  int64_t clock_offset_ns_ = 0;
  std::string log_;
  std::span<xdp::Lane> lanes_;
  std::vector<uint32_t> taken_;
  std::span<uint64_t> tallies_;
  std::span<uint32_t> cursors_;
  std::span<xdp::Constants> constants_;
  std::array<uint64_t, xdp::counter_words> before_ = {};
  std::array<uint64_t, type_words_size> types_ = {};
  std::array<uint64_t, zone_tallies_max> zones_ = {};
  std::array<uint64_t, xdp::interfaces_max* xdp::outcomes_max> outcomes_ = {};
};

}  // namespace azimuth
