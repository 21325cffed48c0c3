// SPDX-License-Identifier: Apache-2.0
//
// Wrappers for the bpf(2) calls that the XDP program needs: maps, loading and links. They are so
// few that neither libbpf nor recent kernel headers are required. A function that returns a
// descriptor returns a negative errno on failure.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

namespace azimuth {

// Owns a file descriptor and closes it on destruction; -1 for none.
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

enum class MapType : uint32_t { hash = 1, array = 2, programs = 3, longest_prefix = 11 };

// The parameters of a BPF map.
struct MapShape {
  const char* name;
  MapType type;
  uint32_t key_size;
  uint32_t value_size;
  uint32_t entries;
  bool shared;  // Its memory can be mapped into the process.
};
int create_map(const MapShape& shape) noexcept;

// Maps the memory of a shared map over [at, at + size). The range must be whole pages, and its old
// content is lost. Returns 0 or an errno.
int lay_map(int map, void* at, size_t size) noexcept;

int set_entry(int map, const void* key, const void* value) noexcept;
int delete_entry(int map, const void* key) noexcept;

struct ProgramParts {
  std::span<const uint64_t> instructions;
  std::span<const uint8_t> types;
  std::span<const uint32_t[2]> functions;  // First instruction and type of each.
  std::span<const int> maps;               // In the order of their numbers.
};
// Log levels of the BPF verifier: statistics only, or every instruction that it visits.
constexpr uint32_t log_sums = 4;
constexpr uint32_t log_steps = 1;
// Loads an XDP program. `log` receives the end of the verifier's log, up to its capacity.
int load_program(const ProgramParts& parts, uint32_t log_level, std::string& log) noexcept;
// Loads an XDP program that has one function, and names its maps by their descriptors.
int load_plain_program(std::span<const uint64_t> instructions) noexcept;
// Reads the number by which Linux knows a program. Returns 0 or an errno.
int read_program_id(int program, uint32_t& id) noexcept;

// The result of a test run of a program on one frame.
struct TestRun {
  uint32_t action;
  uint32_t size;  // Octets of the frame afterwards.
  uint32_t nanoseconds;
};
int run_program(int program, std::span<const uint8_t> frame, std::span<uint8_t> out,
                uint32_t repeat, TestRun& result) noexcept;

// Attaches the program to an interface, until the last descriptor of the link is closed.
int link_program(int program, uint32_t interface, bool native) noexcept;
// Replaces the program of a link atomically. Returns 0 or an errno.
int update_link(int link, int program) noexcept;
// Frees the interface at once, although other processes may have the link open. 0 or an errno.
int detach_link(int link) noexcept;

struct LinkState {
  uint32_t program_id;
  uint32_t interface;  // 0 if it is detached, or its interface is deleted.
};
// Returns 0 or an errno.
int read_link(int link, LinkState& state) noexcept;

// Waits until all running invocations of BPF programs have ended. Returns 0 or an errno.
int wait_for_runs() noexcept;
// Whether the system supports `wait_for_runs`.
bool can_wait_for_runs() noexcept;

}  // namespace azimuth
