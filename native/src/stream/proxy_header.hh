// SPDX-License-Identifier: Apache-2.0
//
// Reads the header of the PROXY protocol, versions 1 and 2.
//
// Twin: src/runtime/dataplane/stream/proxy-header.ts. Only that one tells a malformed header from an
// incomplete one: the pump hands both over.
#pragma once
#include <cstdint>
#include <span>

#include "gen/layout.hh"
#include "src/udp/socket.hh"

namespace azimuth {

// Gives the size of the whole and valid header at the start of `octets`, or 0. `client` is changed
// only by such a header, and only if that names an address.
uint32_t read_proxy_header(std::span<const uint8_t> octets, Address& client) noexcept;

bool is_in_networks(std::span<const AllowRow> networks, const Address& address) noexcept;

}  // namespace azimuth
