// SPDX-License-Identifier: Apache-2.0
//
// Counts the datagrams to the server's addresses that `open_frame` has rejected, so that an
// operator can see that they bypass the XDP program. The causes are an unknown VLAN or MAC address,
// two tags, IP options, fragments, or a bad checksum.
#pragma once
#include "xdp/frame.hh"

namespace azimuth::xdp {

constexpr uint32_t extension_hop_by_hop = 0;
constexpr uint32_t extension_fragment = 44;
constexpr uint32_t extension_destination = 60;

// These two put the destination address into `door`, the key of a listener (frame.hh). They return
// the offset of the UDP header in the IP packet, or 0 if it has none.
AZIMUTH_INLINE uint32_t find_udp_in_ipv4(uint8_t* ip, Door& door) {
  // 0x1fff is the fragment offset. Only the first fragment has the UDP header.
  if (ip[9] != protocol_udp || (wire16(ip + 6) & 0x1fff) != 0) return 0;
  door.address[0] = octets<uint32_t>(ip + 16);
  door.link = uint64_t{4} << 48;
  // The low 4 bits are the header's length in words.
  return (ip[0] & 15) * 4;
}

AZIMUTH_INLINE uint32_t find_udp_in_ipv6(uint8_t* ip, Door& door) {
  door.address[0] = octets<uint64_t>(ip + 24);
  door.address[1] = octets<uint64_t>(ip + 32);
  door.link = uint64_t{6} << 48;
  const uint32_t next = ip[6];
  if (next == protocol_udp) return ipv6_size;

  // One extension header is skipped. In a fragment header, the offset is above 3 low bits, so a
  // value below 8 is the first fragment. The others give their length in units of 8 octets, less 1.
  uint8_t* extension = ip + ipv6_size;
  if (extension[0] != protocol_udp) return 0;
  if (next == extension_fragment) return wire16(extension + 2) < 8 ? ipv6_size + 8 : 0;
  if (next != extension_hop_by_hop && next != extension_destination) return 0;
  return ipv6_size + 8 + extension[1] * 8;
}

AZIMUTH_INLINE void count_unusual(xdp_md* context, Lane* lane) {
  uint8_t* frame = frame_begin(context);
  const uint8_t* end = frame_end(context);
  if (frame + head_size_of(4) > end) return;
  uint32_t tags = 0;
  if (is_tag(frame + 12)) tags = is_tag(frame + 16) ? 2 : 1;
  frame += below<16>(tags * vlan_tag_size);
  if (frame + head_size_of(4) > end) return;

  Door door = {};
  uint32_t udp_at = 0;
  const uint32_t type = wire16(frame + 12);
  if (type == ethertype_ipv4) {
    udp_at = find_udp_in_ipv4(frame + ethernet_size, door);
  } else if (type == ethertype_ipv6 && frame + head_size_of(6) <= end) {
    udp_at = find_udp_in_ipv6(frame + ethernet_size, door);
  }
  if (udp_at == 0) return;
  uint8_t* udp = frame + below<4096>(ethernet_size + udp_at);
  if (udp + udp_size > end) return;

  // The key has the destination port, but no MAC address and no VLAN, so it matches any of them.
  door.station_port = uint64_t{octets<uint16_t>(udp + 2)} << 48;
  door.link |= context->ingress_ifindex;
  const DoorValue* value = find_door(door);
  if (value == nullptr) return;
  lane->interface = value->interface;
  count_outcome(lane, passed_frame);
}

}  // namespace azimuth::xdp
