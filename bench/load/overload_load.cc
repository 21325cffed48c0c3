// SPDX-License-Identifier: Apache-2.0
//
// The load of bench/answers/overload.ts: regular resolvers that ask for existing names, beside unknown addresses
// that ask for random ones. It sends only to 127.0.0.1, from addresses in 127.0.0.0/8, for a minute at most.
//
//   overload-load PORT MILLISECONDS REGULAR_PER_SECOND UNKNOWN_PER_SECOND|closed
//
// `closed` keeps a fixed number of random names outstanding, which measures the capacity. The report is
// one line of JSON.
//
// One processor cannot send three times what another one answers with a call for each datagram. So random
// names leave in groups with one sender, which the system cuts into datagrams (UDP_SEGMENT).
#include <arpa/inet.h>
#include <netinet/udp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <random>
#include <span>
#include <string>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr uint32_t group_size = 32;
// Fits the smallest receive buffer of the servers.
constexpr uint64_t outstanding_max = 4 * group_size;
constexpr uint32_t regular_networks = 50;
constexpr uint32_t regular_names = 1000;
constexpr uint32_t label_size = 12;
// Later answers count as lost: a resolver has asked another server by then.
constexpr auto patience = std::chrono::milliseconds(200);

void require(bool holds, const char* what) {
  if (holds) return;
  std::perror(what);
  std::exit(1);
}

// A query for `label`.example of type A, with EDNS.
void append_query(std::vector<uint8_t>& to, const std::string& label) {
  constexpr uint8_t header[] = {0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1};
  constexpr uint8_t rest[] = {7, 'e', 'x', 'a', 'm', 'p', 'l', 'e', 0, 0, 1, 0,
                              1, 0,   0,   41,  4,   208, 0,   0,   0, 0, 0, 0};
  for (const uint8_t octet : header) to.push_back(octet);
  to.push_back(static_cast<uint8_t>(label.size()));
  for (const char letter : label) to.push_back(static_cast<uint8_t>(letter));
  for (const uint8_t octet : rest) to.push_back(octet);
}

// One socket for many senders. Only answers with `rcode` count.
class Clients {
 public:
  Clients(uint16_t port, uint8_t rcode) : rcode_(rcode) {
    server_.sin_family = AF_INET;
    server_.sin_port = htons(port);
    server_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    require(setsockopt(fd_, SOL_SOCKET, SO_BINDTODEVICE, "lo", 2) == 0, "SO_BINDTODEVICE");
    const int octets = 4 << 20;
    require(setsockopt(fd_, SOL_SOCKET, SO_RCVBUF, &octets, sizeof octets) == 0, "SO_RCVBUF");
    for (size_t i = 0; i < messages_.size(); i += 1) {
      parts_[i] = {headers_[i].data(), headers_[i].size()};
      messages_[i].msg_hdr.msg_iov = &parts_[i];
      messages_[i].msg_hdr.msg_iovlen = 1;
    }
  }

  void cut_into(int size) {
    require(setsockopt(fd_, SOL_UDP, UDP_SEGMENT, &size, sizeof size) == 0, "UDP_SEGMENT");
  }

  // Sends `count` queries from the address with these lower 24 bits.
  void send(uint32_t host, std::span<uint8_t> queries, uint32_t count) {
    alignas(cmsghdr) uint8_t control[CMSG_SPACE(sizeof(in_pktinfo))] = {};
    iovec part = {queries.data(), queries.size()};
    const msghdr header = {&server_, sizeof server_, &part, 1, control, sizeof control, 0};
    cmsghdr* option = CMSG_FIRSTHDR(&header);
    option->cmsg_level = IPPROTO_IP;
    option->cmsg_type = IP_PKTINFO;
    option->cmsg_len = CMSG_LEN(sizeof(in_pktinfo));
    in_pktinfo from = {};
    from.ipi_spec_dst.s_addr = htonl(127u << 24 | (host & 0xffffff));
    std::memcpy(CMSG_DATA(option), &from, sizeof from);
    require(sendmsg(fd_, &header, 0) >= 0, "sendmsg");
    sent += count;
  }

  void receive() {
    const int count = recvmmsg(fd_, messages_.data(), 64, MSG_DONTWAIT, nullptr);
    for (int i = 0; i < count; i += 1) {
      if ((headers_[static_cast<size_t>(i)][3] & 15) == rcode_) answered += 1;
    }
  }

  uint64_t sent = 0;
  uint64_t answered = 0;

 private:
  int fd_ = socket(AF_INET, SOCK_DGRAM, 0);
  uint8_t rcode_;
  sockaddr_in server_ = {};
  std::array<std::array<uint8_t, 12>, 64> headers_ = {};
  std::array<iovec, 64> parts_ = {};
  std::array<mmsghdr, 64> messages_ = {};
};

}  // namespace

int main(int count, char** words) {
  if (count != 5) {
    std::fputs("usage: overload-load PORT MS REGULAR_PER_SECOND UNKNOWN_PER_SECOND|closed\n",
               stderr);
    return 2;
  }
  const auto port = static_cast<uint16_t>(std::atoi(words[1]));
  const auto length = std::chrono::milliseconds(std::clamp(std::atoi(words[2]), 1, 60'000));
  const double regular_rate = std::atof(words[3]);
  const double unknown_rate = std::atof(words[4]);
  const bool is_closed = std::strcmp(words[4], "closed") == 0;

  Clients regular(port, 0);
  Clients unknown(port, 3);
  std::minstd_rand random(1);
  std::vector<uint8_t> one;
  std::vector<uint8_t> group;
  for (uint32_t i = 0; i < group_size; i += 1) append_query(group, std::string(label_size, 'x'));
  const size_t query_size = group.size() / group_size;
  unknown.cut_into(static_cast<int>(query_size));

  const Clock::time_point start = Clock::now();
  for (Clock::time_point now = start; now < start + length; now = Clock::now()) {
    const double secs = std::chrono::duration<double>(now - start).count();
    while (static_cast<double>(regular.sent) < secs * regular_rate) {
      one.clear();
      append_query(one, std::string("host-").append(std::to_string(random() % regular_names)));
      regular.send(0x010001 | static_cast<uint32_t>(random() % regular_networks) << 8, one, 1);
    }
    regular.receive();
    const bool is_due = is_closed ? unknown.sent - unknown.answered + group_size <= outstanding_max
                                  : static_cast<double>(unknown.sent) < secs * unknown_rate;
    if (is_due) {
      for (size_t at = 13; at < group.size(); at += query_size) {
        auto bits = random();
        for (size_t i = 0; i < 7; i += 1, bits >>= 4) group[at + i] = 'a' + (bits & 15);
      }
      // In 127.128.0.0/9, and never its broadcast address.
      unknown.send(0x800000 | (static_cast<uint32_t>(random()) & 0x7ffffe), group, group_size);
    }
    unknown.receive();
    // Several of these programs share a processor then, and should not send in bursts.
    if (!is_closed && unknown_rate == 0)
      std::this_thread::sleep_for(std::chrono::microseconds(500));
  }
  while (Clock::now() < start + length + patience) {
    regular.receive();
    unknown.receive();
  }
  const auto whole = [](uint64_t value) { return static_cast<unsigned long long>(value); };
  std::printf(
      "{\"regularSent\":%llu,\"regularAnswered\":%llu,\"unknownSent\":%llu,\"unknownAnswered\":%llu}\n",
      whole(regular.sent), whole(regular.answered), whole(unknown.sent), whole(unknown.answered));
  return 0;
}
