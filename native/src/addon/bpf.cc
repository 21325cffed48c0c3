// SPDX-License-Identifier: Apache-2.0
#include "src/addon/bpf.hh"

#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace azimuth {

namespace {

// Commands and argument structures of bpf(2), repeated here because the headers of old
// distributions lack some. Linux treats the fields after the last given one as zero.
enum class Command : long {
  map_create = 0,
  map_update = 2,
  map_delete = 3,
  program_load = 5,
  program_run = 10,
  object_info = 15,
  types_load = 18,
  link_create = 28,
  link_update = 29,
  link_detach = 34,
};

constexpr uint32_t flag_no_preallocation = 1u << 0;
constexpr uint32_t flag_mappable = 1u << 10;
constexpr uint32_t program_type_xdp = 6;
constexpr uint32_t attach_type_xdp = 37;
constexpr uint32_t mode_generic = 1u << 1;
constexpr uint32_t mode_native = 1u << 2;
// Commands of membarrier(2). The query returns a mask of the supported commands.
constexpr int barrier_query = 0;
constexpr int barrier_global = 1;

struct MapCreate {
  uint32_t type;
  uint32_t key_size;
  uint32_t value_size;
  uint32_t entries;
  uint32_t flags;
  uint32_t inner_map;
  uint32_t numa_node;
  char name[16];
};

struct MapEntry {
  uint32_t map;
  uint32_t gap;
  uint64_t key;
  uint64_t value;
  uint64_t flags;
};

struct TypesLoad {
  uint64_t types;
  uint64_t log;
  uint32_t types_size;
  uint32_t log_size;
  uint32_t log_level;
  uint32_t gap;
};

struct ProgramLoad {
  uint32_t type;
  uint32_t instruction_count;
  uint64_t instructions;
  uint64_t licence;
  uint32_t log_level;
  uint32_t log_size;
  uint64_t log;
  uint32_t system_version;
  uint32_t flags;
  char name[16];
  uint32_t interface;
  uint32_t attach_type;
  uint32_t types;
  uint32_t function_size;
  uint64_t functions;
  uint32_t function_count;
  uint32_t line_size;
  uint64_t lines;
  uint32_t line_count;
  uint32_t attach_types[2];
  uint32_t relocation_count;
  uint64_t maps;
};
static_assert(offsetof(ProgramLoad, functions) == 80 && offsetof(ProgramLoad, maps) == 120);

struct ProgramRun {
  uint32_t program;
  uint32_t action;
  uint32_t size_in;
  uint32_t size_out;
  uint64_t in;
  uint64_t out;
  uint32_t repeat;
  uint32_t nanoseconds;
};

struct LinkCreate {
  uint32_t program;
  uint32_t interface;
  uint32_t attach_type;
  uint32_t flags;
};

struct LinkUpdate {
  uint32_t link;
  uint32_t program;
};

struct ObjectInfo {
  uint32_t object;
  uint32_t info_size;
  uint64_t info;
};

struct ProgramInfo {
  uint32_t type;
  uint32_t id;
};

struct LinkInfo {
  uint32_t type;
  uint32_t id;
  uint32_t program_id;
  uint32_t gap;
  uint32_t interface;
};

uint64_t pointer(const void* at) noexcept { return reinterpret_cast<uintptr_t>(at); }

// Calls bpf(2). Returns its result, or a negative errno.
template <typename Arguments>
int call_bpf(Command command, Arguments& arguments) noexcept {
  static_assert(sizeof(Arguments) % 4 == 0);
  const long returned = syscall(SYS_bpf, command, &arguments, sizeof arguments);
  return returned < 0 ? -errno : static_cast<int>(returned);
}

// Loads the program's type information (BTF). Returns a descriptor, or a negative errno.
int load_types(std::span<const uint8_t> types) noexcept {
  TypesLoad arguments = {};
  arguments.types = pointer(types.data());
  arguments.types_size = static_cast<uint32_t>(types.size());
  return call_bpf(Command::types_load, arguments);
}

// Reads the first fields of Linux's description of a program or link. Returns 0 or an errno.
template <typename Info>
int read_info(int object, Info& info) noexcept {
  ObjectInfo arguments = {static_cast<uint32_t>(object), sizeof info, pointer(&info)};
  return -call_bpf(Command::object_info, arguments);
}

// The arguments that all programs have. Linux lets one program jump to another only if their types
// agree.
ProgramLoad describe_program(std::span<const uint64_t> instructions) noexcept {
  ProgramLoad arguments = {};
  arguments.type = program_type_xdp;
  arguments.instruction_count = static_cast<uint32_t>(instructions.size());
  arguments.instructions = pointer(instructions.data());
  arguments.licence = pointer("Apache-2.0");
  std::strncpy(arguments.name, "azimuth", sizeof arguments.name - 1);
  arguments.attach_type = attach_type_xdp;
  return arguments;
}

// Updates or deletes an entry of a map. Returns 0 or an errno.
int change_entry(Command command, int map, const void* key, const void* value) noexcept {
  MapEntry arguments = {};
  arguments.map = static_cast<uint32_t>(map);
  arguments.key = pointer(key);
  arguments.value = pointer(value);
  return -call_bpf(command, arguments);
}

}  // namespace

Descriptor& Descriptor::operator=(Descriptor&& other) noexcept {
  reset();
  fd_ = other.release();
  return *this;
}

void Descriptor::reset() noexcept {
  if (fd_ >= 0) close(fd_);
  fd_ = -1;
}

int Descriptor::release() noexcept { return std::exchange(fd_, -1); }

int create_map(const MapShape& shape) noexcept {
  MapCreate arguments = {};
  arguments.type = static_cast<uint32_t>(shape.type);
  arguments.key_size = shape.key_size;
  arguments.value_size = shape.value_size;
  arguments.entries = shape.entries;
  // No BPF_F_RDONLY_PROG: the system refuses to map such memory for writing.
  arguments.flags = shape.shared ? flag_mappable : 0;
  const bool is_array = shape.type == MapType::array || shape.type == MapType::programs;
  if (!is_array) arguments.flags |= flag_no_preallocation;
  std::strncpy(arguments.name, shape.name, sizeof arguments.name - 1);
  return call_bpf(Command::map_create, arguments);
}

int lay_map(int map, void* at, size_t size) noexcept {
  constexpr int access = PROT_READ | PROT_WRITE;
  return mmap(at, size, access, MAP_SHARED | MAP_FIXED, map, 0) == MAP_FAILED ? errno : 0;
}

int set_entry(int map, const void* key, const void* value) noexcept {
  return change_entry(Command::map_update, map, key, value);
}

int delete_entry(int map, const void* key) noexcept {
  return change_entry(Command::map_delete, map, key, nullptr);
}

int load_program(const ProgramParts& parts, uint32_t log_level, std::string& log) noexcept {
  const Descriptor types(load_types(parts.types));
  if (types.get() < 0) return types.get();

  ProgramLoad arguments = describe_program(parts.instructions);
  arguments.types = static_cast<uint32_t>(types.get());
  arguments.function_size = sizeof parts.functions[0];
  arguments.functions = pointer(parts.functions.data());
  arguments.function_count = static_cast<uint32_t>(parts.functions.size());
  arguments.maps = pointer(parts.maps.data());

  // Linux writes a zero-terminated log into the string's whole capacity. The string is cut to that
  // text afterwards.
  arguments.log_level = log_level;
  arguments.log_size = static_cast<uint32_t>(log.capacity());
  log.resize(log.capacity());
  arguments.log = pointer(log.data());

  const int program = call_bpf(Command::program_load, arguments);
  log.resize(std::strlen(log.c_str()));
  return program;
}

int load_plain_program(std::span<const uint64_t> instructions) noexcept {
  ProgramLoad arguments = describe_program(instructions);
  return call_bpf(Command::program_load, arguments);
}

int read_program_id(int program, uint32_t& id) noexcept {
  ProgramInfo info = {};
  const int error = read_info(program, info);
  id = info.id;
  return error;
}

int run_program(int program, std::span<const uint8_t> frame, std::span<uint8_t> out,
                uint32_t repeat, TestRun& result) noexcept {
  ProgramRun arguments = {};
  arguments.program = static_cast<uint32_t>(program);
  arguments.size_in = static_cast<uint32_t>(frame.size());
  arguments.in = pointer(frame.data());
  arguments.size_out = static_cast<uint32_t>(out.size());
  arguments.out = pointer(out.data());
  arguments.repeat = repeat;
  const int error = -call_bpf(Command::program_run, arguments);
  result = {arguments.action, arguments.size_out, arguments.nanoseconds};
  return error;
}

// `native` is XDP's native mode, in the driver. Otherwise the program runs in the slower generic
// mode.
int link_program(int program, uint32_t interface, bool native) noexcept {
  LinkCreate arguments = {};
  arguments.program = static_cast<uint32_t>(program);
  arguments.interface = interface;
  arguments.attach_type = attach_type_xdp;
  arguments.flags = native ? mode_native : mode_generic;
  return call_bpf(Command::link_create, arguments);
}

int update_link(int link, int program) noexcept {
  LinkUpdate arguments = {static_cast<uint32_t>(link), static_cast<uint32_t>(program)};
  return -call_bpf(Command::link_update, arguments);
}

int detach_link(int link) noexcept {
  auto arguments = static_cast<uint32_t>(link);
  return -call_bpf(Command::link_detach, arguments);
}

int read_link(int link, LinkState& state) noexcept {
  LinkInfo info = {};
  const int error = read_info(link, info);
  state = {info.program_id, info.interface};
  return error;
}

int wait_for_runs() noexcept {
  return syscall(SYS_membarrier, barrier_global, 0, 0) == 0 ? 0 : errno;
}

bool can_wait_for_runs() noexcept {
  const long supported = syscall(SYS_membarrier, barrier_query, 0, 0);
  return supported > 0 && (supported & barrier_global) != 0;
}

}  // namespace azimuth
