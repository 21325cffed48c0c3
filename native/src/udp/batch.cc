// SPDX-License-Identifier: Apache-2.0
#include "src/udp/batch.hh"

#include <arpa/inet.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace azimuth {

namespace {

static_assert(slot_stride % cache_line_size == 0);
static_assert(slot_stride >= sizeof(PacketSlot) + udp_size_max);
// recvmmsg takes no more in one call (UIO_MAXIOV).
static_assert(batch_max <= 1024);
static_assert(sizeof(Counters) % sizeof(double) == 0);

// fe80::/10.
bool is_link_local(const in6_addr& address) noexcept {
  return address.s6_addr[0] == 0xfe && (address.s6_addr[1] & 0xc0) == 0x80;
}

// Turns the packet information (IP_PKTINFO) of a request into that of its response, so that the
// queried address becomes the source. Routing chooses the interface, except for a link-local
// address. Returns false if the system should choose the source too.
bool set_response_source(msghdr& header) noexcept {
  cmsghdr* info = CMSG_FIRSTHDR(&header);
  if (info == nullptr) return false;
  if (info->cmsg_level == IPPROTO_IP && info->cmsg_type == IP_PKTINFO) {
    in_pktinfo v4;
    std::memcpy(&v4, CMSG_DATA(info), sizeof v4);
    // ipi_spec_dst is a local address even if the query was a broadcast.
    v4.ipi_ifindex = 0;
    std::memcpy(CMSG_DATA(info), &v4, sizeof v4);
    header.msg_controllen = CMSG_SPACE(sizeof v4);
    return true;
  }

  if (info->cmsg_level != IPPROTO_IPV6 || info->cmsg_type != IPV6_PKTINFO) return false;
  in6_pktinfo v6;
  std::memcpy(&v6, CMSG_DATA(info), sizeof v6);
  // A multicast address (ff00::/8) cannot be a source.
  if (v6.ipi6_addr.s6_addr[0] == 0xff) return false;
  if (!is_link_local(v6.ipi6_addr)) v6.ipi6_ifindex = 0;
  std::memcpy(CMSG_DATA(info), &v6, sizeof v6);
  header.msg_controllen = CMSG_SPACE(sizeof v6);
  return true;
}

}  // namespace

void Batch::bind(std::span<uint8_t> slots) noexcept {
  slots_ = slots;
  fd_ = -1;
  count_ = 0;
  received_ns_ = 0;
  // Makes the first `rearm` set the sizes of all headers.
  used_ = batch_max;
  for (uint32_t i = 0; i < batch_max; i += 1) {
    octets_[i] = {slots_.data() + size_t{i} * slot_stride + sizeof(PacketSlot), udp_size_max};
    messages_[i] = {};
    messages_[i].msg_hdr.msg_name = &peers_[i];
    messages_[i].msg_hdr.msg_iov = &octets_[i];
    messages_[i].msg_hdr.msg_iovlen = 1;
    messages_[i].msg_hdr.msg_control = &infos_[i];
  }
}

int Batch::receive(int fd, int flags, Chance& chance, CounterWords counters) noexcept {
  rearm();
  fd_ = fd;
  const int received = recvmmsg(fd, messages_.data(), batch_max, flags, nullptr);
  used_ = received > 0 ? static_cast<uint32_t>(received) : 0;
  admit(used_, chance, counters);
  return received;
}

// Resets the sizes that the last receive overwrote, since recvmmsg uses them as input and output.
void Batch::rearm() noexcept {
  for (uint32_t i = 0; i < used_; i += 1) {
    msghdr& header = messages_[i].msg_hdr;
    header.msg_namelen = sizeof(Peer);
    header.msg_controllen = sizeof(PacketInfo);
    header.msg_flags = 0;
    octets_[i].iov_len = udp_size_max;
  }
  used_ = 0;
}

// Fills in the header of each slot, and drops requests from port 0 without leaving a gap (B1).
void Batch::admit(uint32_t received, Chance& chance, CounterWords counters) noexcept {
  count_ = received;
  // Nothing arrived, so the clocks need not be read.
  if (received == 0) return;

  const uint32_t wall_secs = unix_secs();
  received_ns_ = monotonic_ns();
  const auto now_ms = WrappedMs::from_ns(received_ns_);
  for (uint32_t i = 0; i < count_;) {
    const Peer& peer = peers_[i];
    // Port 0 cannot be answered, and is only ever forged.
    static_assert(offsetof(sockaddr_in, sin_port) == offsetof(sockaddr_in6, sin6_port));
    if (peer.v4.sin_port == 0) {
      add_count(counters, offsetof(Counters, dropped_port), 1);
      count_ -= 1;
      // The last request fills the gap, and is looked at next.
      if (i != count_) copy_slot(*this, count_, i);
      continue;
    }

    PacketSlot& request = slot(i);
    request.port = ntohs(peer.v4.sin_port);
    if (peer.any.sa_family == AF_INET) {
      request.family = 4;
      std::memcpy(request.client, &peer.v4.sin_addr, 4);
    } else {
      request.family = 6;
      std::memcpy(request.client, &peer.v6.sin6_addr, 16);
    }

    request.transport = static_cast<uint8_t>(Transport::Udp);
    request.random = chance.next();
    // A longer datagram was truncated, which the parser detects.
    request.size_in = std::min(messages_[i].msg_len, udp_size_max);
    request.size_out = 0;
    request.room = udp_size_max;
    request.unix_secs = wall_secs;
    request.now_ms = now_ms;
    request.verdict = static_cast<uint8_t>(Verdict::Ok);
    request.flags = 0;
    i += 1;
  }
}

void Batch::begin_like(const Batch& other) noexcept {
  fd_ = other.fd_;
  received_ns_ = other.received_ns_;
  count_ = 0;
}

void Batch::append(const Batch& other, uint32_t index) noexcept {
  copy_slot(other, index, count_);
  count_ += 1;
}

void Batch::copy_slot(const Batch& other, uint32_t from, uint32_t to) noexcept {
  const mmsghdr& message = other.messages_[from];
  const size_t size = sizeof(PacketSlot) + std::min(message.msg_len, udp_size_max);
  std::memcpy(&slot(to), &other.slot(from), size);
  messages_[to].msg_len = message.msg_len;
  messages_[to].msg_hdr.msg_namelen = message.msg_hdr.msg_namelen;
  messages_[to].msg_hdr.msg_controllen = message.msg_hdr.msg_controllen;
  peers_[to] = other.peers_[from];
  if (message.msg_hdr.msg_controllen != 0) infos_[to] = other.infos_[from];
}

// Sends each run of consecutive slots that have a response. There is nearly always just one run.
uint64_t Batch::send(CounterWords counters) noexcept {
  uint32_t first = 0;
  uint32_t sent = 0;
  // A run ends at a slot without a response, or at `count_`, one step past the last slot.
  for (uint32_t i = 0; i <= count_; i += 1) {
    if (i < count_ && prepare(i)) continue;
    if (first < i) sent += send_run(first, i, counters);
    first = i + 1;
  }

  const uint64_t now = monotonic_ns();
  if (sent != 0) add_durations(counters, offsetof(Counters, answer_time), now - received_ns_, sent);
  return now;
}

// Turns the message header of a request into that of its response. False if there is no response.
bool Batch::prepare(uint32_t index) noexcept {
  const uint32_t size = slot(index).size_out;
  if (size == 0 || size > udp_size_max) return false;
  octets_[index].iov_len = size;
  msghdr& header = messages_[index].msg_hdr;
  if (header.msg_controllen != 0 && !set_response_source(header)) header.msg_controllen = 0;
  return true;
}

// Sends slots [first, end), and returns how many the system accepted.
uint32_t Batch::send_run(uint32_t first, uint32_t end, CounterWords counters) noexcept {
  uint32_t total = 0;
  while (first < end) {
    const int sent = sendmmsg(fd_, &messages_[first], end - first, MSG_DONTWAIT);
    if (sent > 0) {
      first += static_cast<uint32_t>(sent);
      total += static_cast<uint32_t>(sent);
      continue;
    }
    // If the buffer is full, the rest would fail too. Any other error affects only one client.
    const bool is_full = errno == EAGAIN || errno == ENOBUFS;
    const uint32_t lost = is_full ? end - first : 1;
    add_count(counters, offsetof(Counters, dropped_send), lost);
    first += lost;
  }
  return total;
}

}  // namespace azimuth
