// SPDX-License-Identifier: Apache-2.0
//
// The only process of a virtual machine (scripts/verify-xdp.ts): loads the program at XDP, prints what the
// verifier of that system says, and turns the machine off.
#include <sys/reboot.h>

#include <cstdio>

#include "src/addon/xdp_program.hh"

int main() {
  using namespace azimuth;
  const auto map = [](uint32_t octets) {
    return create_map({"azimuth_verify", MapType::array, 4, octets + xdp::page_size, 1, true});
  };
  constexpr uint32_t table_octets = 16u << 20;
  const XdpMemory memory = {
      .table = map(table_octets),
      .plans = map(xdp::plans_octets),
      .control = map(xdp::page_size),
      .settings = map(xdp::page_size),
      .limits = map(xdp::limits_octets),
      .overload = map(xdp::overload_octets),
  };
  XdpProgram program;
  const std::string refusal = program.load(memory, table_octets, xdp::answer_size_max, 0);
  std::printf("%s\n%s\n", program.log().c_str(), refusal.empty() ? "accepted" : refusal.c_str());
  std::fflush(stdout);
  reboot(RB_POWER_OFF);
}
