// SPDX-License-Identifier: Apache-2.0
//
// Finds the next hop, VLAN tag and size limit for an answer of the XDP program. The eBPF helper
// that reads the system's routes is reserved for programs under the GPL. So the server keeps a copy
// of them in a map (src/runtime/dataplane/xdp/routes.ts). A "station" is a MAC address.
#pragma once
#include "xdp/bpf.hh"

namespace azimuth::xdp {

AZIMUTH_INLINE bool is_next_hop(const Route& route, uint64_t station) {
  for (const uint64_t hop : route.hops) {
    if (hop == station) return true;
  }
  return false;
}

// Sets the MAC addresses and the VLAN tag of the answer. If the route does not allow a reply to the
// frame's sender, it uses the route's first hop, or passes the query.
AZIMUTH_INLINE Reason find_route(Lane* lane) {
  const auto* route =
      static_cast<const Route*>(map_lookup(map_of<MapNumber::routes>(), &lane->client));
  if (route == nullptr || route->kind == RouteKind::pass) return passed_route;

  if (route->kind != RouteKind::any_sender && !is_next_hop(*route, lane->peer_station)) {
    if (route->kind == RouteKind::known_sender) return passed_route;
    lane->peer_station = route->hops[0];
  }

  lane->own_station = route->own_station;
  lane->tag = route->tag;
  lane->tag_size = route->tag_size;
  lane->room = route->answer_max;
  return go_on;
}

}  // namespace azimuth::xdp
