// SPDX-License-Identifier: Apache-2.0
#include "src/addon/xdp_link.hh"

#include <cerrno>

#include "src/addon/bpf.hh"

namespace azimuth {

namespace {

// The index of the array's only entry.
constexpr uint32_t entry_index = 0;

struct Dispatcher {
  Descriptor array;
  Descriptor program;
  uint32_t id = 0;
};

// Returns 0 or an errno.
int set_target(int array, int program) noexcept {
  if (program != no_program) return set_entry(array, &entry_index, &program);
  const int error = delete_entry(array, &entry_index);
  return error == ENOENT ? 0 : error;
}

constexpr uint64_t instruction(uint8_t code, uint8_t to, uint8_t from, uint32_t constant) {
  return uint64_t{constant} << 32 | uint64_t{from} << 12 | uint64_t{to} << 8 | code;
}

// Loads a dispatcher that calls `target`. Returns 0 or an errno.
int load_dispatcher(int target, Dispatcher& dispatcher) noexcept {
  const int array = create_map({"azimuth_program", MapType::programs, 4, 4, 1, false});
  if (array < 0) return -array;
  dispatcher.array = Descriptor(array);
  if (const int error = set_target(array, target); error != 0) return error;

  constexpr uint8_t load_64 = 0x18, move = 0xb7, call = 0x85, end = 0x95;
  constexpr uint8_t map_by_descriptor = 1;
  constexpr uint32_t tail_call = 12, action_pass = 2;
  // `tail_call(context, array, entry_index)` returns only if there is no entry. The context is in
  // register 1 already. With a constant index, Linux on x64 makes a direct jump of the call.
  const uint64_t instructions[] = {
      instruction(load_64, 2, map_by_descriptor, static_cast<uint32_t>(array)),
      0,
      instruction(move, 3, 0, entry_index),
      instruction(call, 0, 0, tail_call),
      instruction(move, 0, 0, action_pass),
      instruction(end, 0, 0, 0),
  };
  const int program = load_plain_program(instructions);
  if (program < 0) return -program;
  dispatcher.program = Descriptor(program);
  return read_program_id(program, dispatcher.id);
}

}  // namespace

int open_link(int program, uint32_t interface, bool native, XdpLink& link) noexcept {
  Dispatcher dispatcher;
  if (const int error = load_dispatcher(program, dispatcher); error != 0) return error;

  const int descriptor = link_program(dispatcher.program.get(), interface, native);
  if (descriptor < 0) return -descriptor;
  link = {descriptor, dispatcher.array.release(), dispatcher.id};
  return 0;
}

int direct_link(XdpLink& link, int program) noexcept {
  // The array would accept a program even after the link has lost its interface, or after another
  // server has replaced the dispatcher.
  LinkState state = {};
  if (const int error = read_link(link.descriptor, state); error != 0) return error;
  if (state.interface == 0) return ENOLINK;
  if (state.program_id == link.dispatcher_id) return set_target(link.array, program);

  Dispatcher dispatcher;
  if (const int error = load_dispatcher(program, dispatcher); error != 0) return error;
  if (const int error = update_link(link.descriptor, dispatcher.program.get()); error != 0) {
    return error;
  }
  link = {link.descriptor, dispatcher.array.release(), dispatcher.id};
  return 0;
}

int release_link(const XdpLink& link) noexcept {
  // The entry would keep the program and its maps in memory while any process has the array open.
  if (link.array >= 0) set_target(link.array, no_program);
  return detach_link(link.descriptor);
}

}  // namespace azimuth
