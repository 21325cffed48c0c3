// SPDX-License-Identifier: Apache-2.0
//
// Parses and writes the headers around a DNS message in the XDP program: Ethernet with at most one
// VLAN tag, IPv4 or IPv6, and UDP, with their checksums. A "door" is a place where the server
// listens: interface, VLAN, MAC address, IP address and port. A "station" is a MAC address.
#pragma once
#include "xdp/bpf.hh"

namespace azimuth::xdp {

constexpr uint32_t ethernet_size = 14;
constexpr uint32_t vlan_tag_size = 4;
constexpr uint32_t ipv4_size = 20;
constexpr uint32_t ipv6_size = 40;
constexpr uint32_t udp_size = 8;
constexpr uint32_t ethertype_ipv4 = 0x0800;
constexpr uint32_t ethertype_ipv6 = 0x86dd;
constexpr uint32_t ethertype_8021q = 0x8100;
constexpr uint32_t ethertype_8021ad = 0x88a8;
constexpr uint32_t protocol_udp = 17;
// The TTL, or hop limit, of the packets that are sent.
constexpr uint32_t hops = 64;
// Octets by which a frame may grow at its head: `front_max` with every driver, `front_usual` with
// most. A driver leaves at least 192 there, usually 256, and 64 of them are needed to send the
// frame.
constexpr int32_t front_max = 128;
constexpr int32_t front_usual = 192;

constexpr uint32_t head_size_of(uint32_t family) {
  return ethernet_size + udp_size + (family == 4 ? ipv4_size : ipv6_size);
}

AZIMUTH_INLINE uint8_t* frame_begin(xdp_md* context) {
  return reinterpret_cast<uint8_t*>(static_cast<uint64_t>(context->data));
}

AZIMUTH_INLINE const uint8_t* frame_end(xdp_md* context) {
  return reinterpret_cast<const uint8_t*>(static_cast<uint64_t>(context->data_end));
}

// Octets of the frame. `opaque` keeps the compiler from narrowing the two pointers to 32 bits
// before it subtracts them, which the verifier forbids.
AZIMUTH_INLINE uint32_t frame_size(xdp_md* context) {
  return static_cast<uint32_t>(opaque(uint64_t{context->data_end} - uint64_t{context->data}));
}

// Accesses octets of a frame, which need not be aligned. Reads and writes of one place use the same
// width, because a processor stalls when it reads a word that was written in pieces.
template <typename T>
AZIMUTH_INLINE T& octets(uint8_t* at) {
  return *reinterpret_cast<T*>(at);
}

// Returns the last `rest` octets of a frame of size `frame`, as the first octets of a word.
AZIMUTH_INLINE uint64_t last_octets(xdp_md* context, uint32_t frame, uint32_t rest) {
  uint8_t* at = frame_begin(context) + below<2048>(frame - 8);
  // Read the frame's last word, and shift out the octets before those. Words are little-endian.
  return at + 8 > frame_end(context) ? 0 : octets<uint64_t>(at) >> ((64 - rest * 8) & 63);
}

// Adds the two halves of a word, for the Internet checksum. `fold_sum` adds the carries at the end.
AZIMUTH_INLINE uint64_t sum_word(uint64_t word) { return (word & 0xffffffff) + (word >> 32); }

// The same sum of many words, with half the instructions.
class WordSum {
 public:
  void add(uint64_t word) {
    wholes_ += word;
    highs_ += word >> 32;
  }
  // `wholes_` wraps, but without the high halves it is the exact sum of the low ones.
  uint64_t total() const { return wholes_ - (highs_ << 32) + highs_; }

 private:
  uint64_t wholes_ = 0;
  uint64_t highs_ = 0;
};

// Folds a sum below 2^48 into a 16-bit one's complement sum.
AZIMUTH_INLINE uint32_t fold_sum(uint64_t sum) {
  for (uint32_t i = 0; i < 3; i += 1) sum = (sum & 0xffff) + (sum >> 16);
  return static_cast<uint32_t>(sum);
}

AZIMUTH_INLINE void copy_word(uint8_t* to, uint8_t* from, WordSum& sum) {
  const uint64_t word = octets<uint64_t>(from);
  octets<uint64_t>(to) = word;
  sum.add(word);
}

AZIMUTH_INLINE void copy_header(uint8_t* to, uint8_t* from, WordSum& sum) {
  copy_word(to, from, sum);
  sum.add(octets<uint32_t>(to + 8) = octets<uint32_t>(from + 8));
}

// Copies the DNS message, which begins at offset `head` of the frame, into the lane. Returns its
// sum for the checksum.
AZIMUTH_INLINE uint64_t take_message(xdp_md* context, Lane* lane, uint32_t head) {
  uint8_t* from = frame_begin(context) + below<128>(head) + header_size;
  const uint8_t* end = frame_end(context);
  if (from > end) return 0;

  WordSum sum;
  copy_header(message_of(lane), from - header_size, sum);
  uint8_t* to = message_of(lane) + header_size;
  AZIMUTH_FOURFOLD
  for (uint32_t i = 0; i < question_size_max; i += 8, to += 8) {
    from = opaque(from + 8);
    if (from > end) break;
    copy_word(to, from - 8, sum);
  }

  // The last 1 to 7 octets. A whole word would reach past the frame. Beyond the largest question
  // they are padding.
  const uint32_t size = frame_size(context) - head;
  const uint32_t rest = (size - header_size) & 7;
  if (rest == 0 || size > question_size_max) return sum.total();
  sum.add(load<uint64_t>(message_at(lane, size - rest)) = last_octets(context, head + size, rest));
  return sum.total();
}

// Copies the lane's message to offset `head` of the frame. Returns its sum for the checksum.
AZIMUTH_INLINE uint64_t put_message(xdp_md* context, Lane* lane, uint32_t head, uint32_t size) {
  uint8_t* to = frame_begin(context) + below<128>(head) + header_size;
  const uint8_t* end = frame_end(context);
  if (to > end) return 0;

  WordSum sum;
  copy_header(to - header_size, message_of(lane), sum);
  uint8_t* from = message_of(lane) + header_size;
  AZIMUTH_FOURFOLD
  for (uint32_t i = 0; i < answer_size_max; i += 8, from += 8) {
    to = opaque(to + 8);
    if (to > end) break;
    copy_word(to - 8, from, sum);
  }

  const uint32_t rest = (size - header_size) & 7;
  if (rest == 0) return sum.total();
  // The last 1 to 7 octets are written as the last whole word of the message, which overlaps the
  // one before. Only they are summed.
  const uint64_t word = load<uint64_t>(message_at(lane, size - 8));
  sum.add(word >> ((64 - rest * 8) & 63));
  uint8_t* last = frame_begin(context) + below<2048>(head + size - 8);
  if (last + 8 <= end) octets<uint64_t>(last) = word;
  return sum.total();
}

AZIMUTH_INLINE const DoorValue* find_door(const Door& door) {
  return static_cast<const DoorValue*>(map_lookup(map_of<MapNumber::doors>(), &door));
}

// Whether the door is the one that was found last, and no door has changed since: `turn` grows with
// each change of a door or route. That saves a map lookup.
AZIMUTH_INLINE bool is_known(Lane* lane, const Door& door, uint32_t turn) {
  const auto* sought = reinterpret_cast<const uint64_t*>(&door);
  const uint64_t* known = lane->door;
  return lane->door_turn == turn && known[0] == sought[0] && known[1] == sought[1] &&
         known[2] == sought[2] && known[3] == sought[3];
}

// Returns whether we listen at this door. If so, the lane gets its interface and routing table.
AZIMUTH_INLINE bool enter_door(Lane* lane, const Door& door) {
  const uint32_t turn = load<const volatile Constants>(value_of<MapNumber::constants>()).door_turn;
  if (is_known(lane, door, turn)) return true;

  const DoorValue* value = find_door(door);
  if (value == nullptr) return false;

  lane->interface = value->interface;
  lane->client.table = value->table;
  __builtin_memcpy(lane->door, &door, sizeof door);
  lane->door_turn = turn;
  return true;
}

// Checks that a datagram is for one of our doors, and keeps its addresses and ports for the answer.
// `door` already has the Ethernet fields.
template <uint32_t family>
AZIMUTH_INLINE bool open_door(Lane* lane, Door& door, uint8_t* frame) {
  constexpr uint32_t words = family == 4 ? 1 : 4;
  constexpr uint32_t size = family == 4 ? 4 : 16;
  // The source and destination addresses end the IP header. For IPv4 both are in one word; for IPv6
  // the source is words 0 and 1, and the destination 2 and 3. `ports` has the source in its low
  // half.
  uint8_t* addresses = frame + head_size_of(family) - udp_size - 2 * size;
  for (uint32_t i = 0; i < words; i += 1) lane->addresses[i] = octets<uint64_t>(addresses + i * 8);
  const uint32_t ports = octets<uint32_t>(addresses + 2 * size);
  lane->ports = ports;

  door.address[0] = family == 4 ? lane->addresses[0] >> 32 : lane->addresses[2];
  door.address[1] = family == 4 ? 0 : lane->addresses[3];
  // The top 16 bits get the destination port. In `link`, they get the family.
  door.station_port |= uint64_t{ports >> 16} << 48;
  door.link |= uint64_t{family} << 48;
  // Source port 0 cannot be answered.
  if (!enter_door(lane, door) || (ports & 0xffff) == 0) return false;

  // The key for the route back. Its prefix is the 32 bits of the routing table, and then the
  // address.
  RouteKey& client = lane->client;
  client.bits = 32 + size * 8;
  client.address[0] = family == 4 ? lane->addresses[0] & 0xffffffff : lane->addresses[0];
  client.address[1] = family == 4 ? 0 : lane->addresses[1];
  lane->asker_high = swap64(client.address[0]);
  lane->asker_low = swap64(client.address[1]);
  lane->family = family;
  return true;
}

AZIMUTH_INLINE bool is_tag(uint8_t* type) {
  return wire16(type) == ethertype_8021q || wire16(type) == ethertype_8021ad;
}

// Sum of an IPv4 head without options.
AZIMUTH_INLINE uint32_t sum_ipv4(uint8_t* head) {
  uint64_t sum = 0;
  for (uint32_t i = 0; i < ipv4_size; i += 4) sum += octets<uint32_t>(head + i);
  return fold_sum(sum);
}

// Whether the UDP checksum `received` of a datagram of `size` octets is right. `sum` covers the
// message and any padding after it. Linux checks a passed frame again. A sender on this machine
// stores only the sum of the pseudo-header, for the network card to complete, so that is accepted
// too.
template <uint32_t family>
AZIMUTH_INLINE bool has_valid_checksum(Lane* lane, uint32_t size, uint32_t received, uint64_t sum) {
  uint64_t pseudo_header = swap16(size) + uint64_t{swap16(protocol_udp)};
  for (uint32_t i = 0; i < (family == 4 ? 1 : 4); i += 1)
    pseudo_header += sum_word(lane->addresses[i]);
  // With a right checksum, everything adds up to 0xffff. The length counts twice: in the
  // pseudo-header and in the UDP header.
  if (fold_sum(pseudo_header + sum + lane->ports + swap16(size) + received) == 0xffff) return true;
  return received == fold_sum(pseudo_header);
}

// Copies the message of a frame into the lane. Returns false unless it is a valid UDP datagram for
// one of our doors. Over IPv6 the checksum is mandatory.
AZIMUTH_STEP open_frame(xdp_md* context, Lane* lane) {
  if (lane == nullptr) return false;
  uint8_t* frame = frame_begin(context);
  const uint8_t* end = frame_end(context);
  if (frame + head_size_of(4) > end) return false;
  Door door;
  // The first 6 octets are the destination MAC address, and the next 6 the source. Words are
  // little-endian, so the two shifts keep a word's first 6 octets, and `>> 16` its last 6.
  door.station_port = octets<uint64_t>(frame) << 16 >> 16;
  door.link = context->ingress_ifindex;
  lane->peer_station = octets<uint64_t>(frame + 4) >> 16;

  uint32_t tag_size = 0;
  if (is_tag(frame + 12)) {
    // The low 12 bits of the tag are the VLAN.
    door.link |= uint64_t{wire16(frame + 14) & 0xfff} << 32;
    tag_size = vlan_tag_size;
  }
  // From here on, offsets are those of a frame without a tag.
  frame += below<8>(tag_size);
  if (frame + head_size_of(4) > end) return false;

  uint8_t* ip = frame + ethernet_size;
  const uint32_t type = wire16(frame + 12);
  if (type == ethertype_ipv4) {
    uint8_t* udp = ip + ipv4_size;
    const uint32_t size = wire16(udp + 4);
    // Require version 4 without options (0x45), no fragment (0x3fff is "more fragments" and the
    // offset), lengths that agree, and a right header checksum.
    if (ip[0] != 0x45 || ip[9] != protocol_udp || (wire16(ip + 6) & 0x3fff) != 0) return false;
    if (wire16(ip + 2) != size + ipv4_size || sum_ipv4(ip) != 0xffff) return false;
    if (size < udp_size || size > udp_size + question_size_max) return false;
    if (size + tag_size + ethernet_size + ipv4_size > frame_size(context)) return false;

    if (!open_door<4>(lane, door, frame)) return false;
    lane->size = size - udp_size;
    const uint64_t sum = take_message(context, lane, tag_size + head_size_of(4));
    const uint32_t received = octets<uint16_t>(udp + 6);
    // Over IPv4, 0 means that the sender has computed no checksum.
    return received == 0 || has_valid_checksum<4>(lane, size, received, sum);
  }

  if (type != ethertype_ipv6 || frame + head_size_of(6) > end) return false;
  uint8_t* udp = ip + ipv6_size;
  const uint32_t size = wire16(udp + 4);
  // Require version 6, UDP as the next header, and lengths that agree.
  if (ip[0] >> 4 != 6 || ip[6] != protocol_udp || wire16(ip + 4) != size) return false;
  if (size < udp_size || size > udp_size + question_size_max || wire16(udp + 6) == 0) return false;
  if (size + tag_size + ethernet_size + ipv6_size > frame_size(context)) return false;

  if (!open_door<6>(lane, door, frame)) return false;
  lane->size = size - udp_size;
  const uint64_t sum = take_message(context, lane, tag_size + head_size_of(6));
  return has_valid_checksum<6>(lane, size, octets<uint16_t>(udp + 6), sum);
}

// Writes the MAC addresses and the VLAN tag. Without a tag, the EtherType and the IP header
// overwrite its place later. Returns a base address for the offsets of a frame without a tag.
AZIMUTH_INLINE uint8_t* put_ethernet(xdp_md* context, Lane* lane) {
  uint8_t* frame = frame_begin(context);
  if (frame + 16 <= frame_end(context)) {
    // The 16 octets are: 6 of the destination, 6 of the source, which span both words, and the tag.
    octets<uint64_t>(frame) = lane->peer_station | lane->own_station << 48;
    octets<uint64_t>(frame + 8) = lane->own_station >> 16 | uint64_t{lane->tag} << 32;
  }
  return frame + below<8>(lane->tag_size);
}

// Writes the UDP header, with the ports swapped. `sum` covers the message and the addresses.
AZIMUTH_INLINE void put_udp(Lane* lane, uint8_t* udp, uint32_t size, uint64_t sum) {
  const uint32_t length = swap16(size + udp_size);
  // The length counts twice: in the pseudo-header and in the UDP header.
  const uint32_t all = fold_sum(sum + lane->ports + 2 * uint64_t{length} + swap16(protocol_udp));
  octets<uint32_t>(udp) = lane->ports << 16 | lane->ports >> 16;
  // A checksum of 0 would mean none, so it is sent as 0xffff (RFC 768).
  octets<uint32_t>(udp + 4) = length | (all == 0xffff ? 0xffff0000 : ~all << 16);
}

// Writes an answer of `size` octets into a frame that has already been resized for it.
AZIMUTH_INLINE void put_ipv4(xdp_md* context, Lane* lane, uint32_t size) {
  const uint64_t message = put_message(context, lane, lane->tag_size + head_size_of(4), size);
  uint8_t* frame = put_ethernet(context, lane);
  if (frame + head_size_of(4) > frame_end(context)) return;

  const uint64_t addresses = lane->addresses[0];
  // The first three words of the IP header, little-endian: version, header size and total length;
  // the flag "don't fragment" (0x40), and so no need of an identification (RFC 6864 §4.1); TTL and
  // protocol, to which the checksum is added.
  const uint32_t first = 0x45 | swap16(size + udp_size + ipv4_size) << 16;
  constexpr uint32_t second = 0x40 << 16;
  constexpr uint32_t third = hops | protocol_udp << 8;
  const uint64_t sum = sum_word(addresses);

  octets<uint16_t>(frame + 12) = swap16(ethertype_ipv4);
  octets<uint32_t>(frame + 14) = first;
  octets<uint32_t>(frame + 18) = second;
  octets<uint32_t>(frame + 22) = third | ~fold_sum(sum + first + second + third) << 16;
  // Source and destination change places.
  octets<uint64_t>(frame + 26) = addresses << 32 | addresses >> 32;
  put_udp(lane, frame + 34, size, message + sum);
}

AZIMUTH_INLINE void put_ipv6(xdp_md* context, Lane* lane, uint32_t size) {
  uint64_t sum = put_message(context, lane, lane->tag_size + head_size_of(6), size);
  uint8_t* frame = put_ethernet(context, lane);
  if (frame + head_size_of(6) > frame_end(context)) return;

  octets<uint16_t>(frame + 12) = swap16(ethertype_ipv6);
  // Version 6, without traffic class and flow label.
  octets<uint32_t>(frame + 14) = 0x60;
  // Payload length, next header and hop limit.
  octets<uint32_t>(frame + 18) = swap16(size + udp_size) | protocol_udp << 16 | hops << 24;
  for (uint32_t i = 0; i < 4; i += 1) {
    const uint64_t word = lane->addresses[i];
    sum += sum_word(word);
    // `i ^ 2` swaps source and destination.
    octets<uint64_t>(frame + 22 + (i ^ 2) * 8) = word;
  }
  put_udp(lane, frame + 54, size, sum);
}

}  // namespace azimuth::xdp
