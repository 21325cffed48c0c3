// SPDX-License-Identifier: Apache-2.0
//
// Tests the XDP program against the BPF verifier of another Linux version. It runs as the only
// process of a virtual machine (scripts/verify-xdp.ts): it loads the program, attaches it to
// loopback, prints the verifier's log, and turns the machine off.
#include <sys/reboot.h>

#include <cstdio>
#include <cstring>

#include "src/addon/xdp_program.hh"
#include "src/large_answers.hh"

// Attaches the program, takes it out of its link, and puts it back. Returns 0 or an errno.
static int try_link(azimuth::XdpProgram& program) {
  constexpr uint32_t loopback = 1;
  azimuth::XdpLink link;
  int error = program.attach(loopback, false, link);
  if (error == 0) error = azimuth::direct_link(link, azimuth::no_program);
  return error == 0 ? program.enter_link(link) : error;
}

int main() {
  using namespace azimuth;
  const auto make_map = [](uint32_t octets) {
    return create_map({"azimuth_verify", MapType::array, 4, octets + xdp::page_size, 1, true});
  };
  constexpr uint32_t octets = 16u << 20;
  const XdpMemory memory = {
      .table = make_map(octets),
      .plans = make_map(octets),
      .control = make_map(xdp::page_size),
      .settings = make_map(xdp::page_size),
      .limits = make_map(xdp::limits_octets + large_buckets * 4),
      .overload = make_map(xdp::overload_octets),
      .table_octets = octets,
      .plans_octets = octets,
  };

  XdpProgram program;
  std::string refusal = program.load(memory, xdp::answer_size_max, 0);
  const int error = refusal.empty() ? try_link(program) : 0;
  if (error != 0) refusal = std::string("it cannot be attached: ") + std::strerror(error);
  std::printf("%s\n%s\n", program.log().c_str(), refusal.empty() ? "accepted" : refusal.c_str());
  std::fflush(stdout);
  reboot(RB_POWER_OFF);
}
