// SPDX-License-Identifier: Apache-2.0
//
// Reads the header of the PROXY protocol, versions 1 and 2, in which a load balancer passes on the
// address of the real client.
//
// Twin: src/runtime/dataplane/stream/proxy-header.ts. Only the twin distinguishes a malformed
// header from an incomplete one. The pump hands both cases over to it.
#pragma once
#include <cstdint>
#include <span>

#include "gen/layout.hh"
#include "src/udp/socket.hh"

namespace azimuth {

// Returns the size of the complete, valid header at the start of `octets`, or 0. `client` is
// changed only if such a header names an address.
uint32_t read_proxy_header(std::span<const uint8_t> octets, Address& client) noexcept;

bool is_in_networks(std::span<const AllowRow> networks, const Address& address) noexcept;

}  // namespace azimuth
