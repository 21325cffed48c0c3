// SPDX-License-Identifier: Apache-2.0
//
// The system calls that a program at XDP needs: maps, loading, links. Few enough that no library is
// needed at run time, nor headers of the system that know them all.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

namespace azimuth {

// A descriptor that is closed with its owner; -1 for none.
class Descriptor {
 public:
  Descriptor() noexcept = default;
  explicit Descriptor(int fd) noexcept : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(other.release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept;
  ~Descriptor() { reset(); }
  int get() const noexcept { return fd_; }
  void reset() noexcept;
  int release() noexcept;

 private:
  int fd_ = -1;
};

enum class MapType : uint32_t { hash = 1, array = 2, longest_prefix = 11 };

// All that give a descriptor give a negative errno in its place.
struct MapShape {
  const char* name;
  MapType type;
  uint32_t key_size;
  uint32_t value_size;
  uint32_t entries;
  bool shared;  // Its memory can be mapped into the process.
};
int create_map(const MapShape& shape) noexcept;

// Lays the memory of a shared map over [at, at + size), whole pages whose content is lost. 0 or an errno.
int lay_map(int map, void* at, size_t size) noexcept;

int set_entry(int map, const void* key, const void* value) noexcept;
int delete_entry(int map, const void* key) noexcept;

struct ProgramParts {
  std::span<const uint64_t> instructions;
  std::span<const uint8_t> types;
  std::span<const uint32_t[2]> functions;  // First instruction and type of each.
  std::span<const int> maps;               // In the order of their numbers.
};
// What the verifier tells: how much it has walked, or also its way.
constexpr uint32_t log_sums = 4;
constexpr uint32_t log_steps = 1;
// Loads a program of XDP. `log` gets the end of what the verifier says, as far as it has room.
int load_program(const ProgramParts& parts, uint32_t log_level, std::string& log) noexcept;

// What a program makes of one frame.
struct TestRun {
  uint32_t action;
  uint32_t size;  // Octets of the frame afterwards.
  uint32_t nanoseconds;
};
int run_program(int program, std::span<const uint8_t> frame, std::span<uint8_t> out,
                uint32_t repeat, TestRun& result) noexcept;

// Has the program see what an interface receives, until the last descriptor of the link is closed.
int link_program(int program, uint32_t interface, bool native) noexcept;
// Puts the program in the place of that of a link, between two frames. 0 or an errno.
int update_link(int link, int program) noexcept;
// Frees the interface at once, although other processes may have the link open. 0 or an errno.
int detach_link(int link) noexcept;

// Waits until every run of a program that has begun is over. 0 or an errno.
int wait_for_runs() noexcept;
// Whether the system can do that.
bool can_wait_for_runs() noexcept;

}  // namespace azimuth
