// SPDX-License-Identifier: Apache-2.0
//
// The pump for TCP with an answerer that echoes, under random streams; and the admission beside a map.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <map>
#include <memory>
#include <random>

#include "src/stream_pump.hh"
#include "test/image.hh"

using namespace azimuth;

namespace {

using Octets = std::vector<uint8_t>;

constexpr uint32_t connections_max = 4;
// A message that begins with it is a slow request.
constexpr uint8_t slow_mark = 0xff;

std::mt19937 chance(1);

uint32_t below(uint32_t end) { return static_cast<uint32_t>(chance() % end); }

// Up to the end of the stream, or what is there now.
void read_into(Octets& octets, int fd, int flags) {
  uint8_t block[4096];
  for (ssize_t size = 0; (size = recv(fd, block, sizeof block, flags)) > 0;) {
    octets.insert(octets.end(), block, block + size);
  }
}

struct Thread final : StreamHooks {
  Octets slab = Octets(sizeof(PacketSlot) + tcp_size_max);
  Octets memory = Octets(StreamPump::memory_for(connections_max));
  std::vector<uint32_t> control = std::vector<uint32_t>(control_words);
  std::unique_ptr<StreamPump> pump;
  sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  // Of the last handover: the unsent octets, the slow request and the unread ones.
  Octets rest;
  int handed = -1;

  explicit Thread(Kernel& kernel) {
    const StreamSettings settings = {0, connections_max, {100, 100, 24, 48, 7}};
    pump = std::make_unique<StreamPump>(kernel, *this, slab, memory, control, settings);
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    socklen_t size = sizeof address;
    const int small = 1;
    CHECK(setsockopt(listener, SOL_SOCKET, SO_SNDBUF, &small, sizeof small) == 0);
    CHECK(bind(listener, name(), size) == 0 && listen(listener, 16) == 0);
    CHECK(getsockname(listener, name(), &size) == 0 && pump->listen(listener) >= 0);
    close(listener);
  }

  sockaddr* name() { return reinterpret_cast<sockaddr*>(&address); }
  PacketSlot& slot() { return *reinterpret_cast<PacketSlot*>(slab.data()); }

  int connect_one() {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const int on = 1;
    CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    CHECK(connect(fd, name(), sizeof address) == 0);
    pollfd ready = {pump->fd(), POLLIN, 0};
    CHECK(poll(&ready, 1, 30'000) == 1);
    pump->run(0);
    return fd;
  }

  void answer(uint32_t) noexcept override {
    slot().size_out = slot().size_in;
    if (slab[sizeof(PacketSlot)] == slow_mark) slot().verdict = static_cast<uint8_t>(Verdict::Slow);
  }
  bool is_secondary(const Address&, uint32_t) noexcept override { return false; }
  void make_room() noexcept override { pump->close_idlest(); }
  void hand_over(const Handover& handover) noexcept override {
    handed = handover.fd;
    rest.assign(handover.unsent.begin(), handover.unsent.end());
    if (handover.is_slow) {
      const uint32_t size = slot().size_in;
      rest.insert(rest.end(), {static_cast<uint8_t>(size >> 8), static_cast<uint8_t>(size)});
      rest.insert(rest.end(), &slab[sizeof(PacketSlot)], &slab[sizeof(PacketSlot) + size]);
    }
    rest.insert(rest.end(), handover.unread.begin(), handover.unread.end());
    pump->leave(handover.client);
  }
};

Octets random_stream() {
  Octets stream;
  const uint32_t size_max = below(4) == 0 ? 3000 : 150;
  for (uint32_t frames = below(200); frames > 0 && stream.size() < 40'000; frames -= 1) {
    const uint32_t size = below(300) == 0 ? below(header_size) : header_size + below(size_max);
    stream.insert(stream.end(), {static_cast<uint8_t>(size >> 8), static_cast<uint8_t>(size)});
    for (uint32_t i = 0; i < size; i += 1) stream.push_back(static_cast<uint8_t>(chance()));
  }
  return stream;
}

// S2: what was echoed, what was handed over and what is still in the socket are the stream.
void streams_lose_nothing(Thread& thread) {
  uint32_t handovers = 0;
  constexpr uint32_t rounds = 600;
  for (uint32_t round = 0; round < rounds; round += 1) {
    const Octets stream = random_stream();
    const int fd = thread.connect_one();
    const uint32_t piece_max = 1u << (6 + below(10));
    for (size_t at = 0; at < stream.size();) {
      const size_t size = std::min<size_t>(1 + below(piece_max), stream.size() - at);
      CHECK(send(fd, &stream[at], size, 0) == static_cast<ssize_t>(size));
      at += size;
      thread.pump->run(1);
    }
    shutdown(fd, SHUT_WR);
    while (thread.pump->size() != 0) thread.pump->run(0);
    if (thread.handed >= 0) {
      pollfd ended = {thread.handed, POLLRDHUP, 0};
      CHECK(poll(&ended, 1, 30'000) == 1);
      read_into(thread.rest, thread.handed, 0);
      close(thread.handed);
      handovers += 1;
    }
    Octets seen;
    read_into(seen, fd, 0);
    seen.insert(seen.end(), thread.rest.begin(), thread.rest.end());
    CHECK(seen == stream);
    close(fd);
    thread.handed = -1;
    thread.rest.clear();
  }
  CHECK(handovers > 0 && handovers < rounds);
}

void the_idlest_gives_way(Thread& thread) {
  std::vector<int> clients;
  for (uint32_t i = 0; i <= connections_max; i += 1) clients.push_back(thread.connect_one());
  uint8_t octet = 0;
  CHECK(thread.pump->size() == connections_max && recv(clients[0], &octet, 1, 0) == 0);
  CHECK(thread.pump->sweep(~uint64_t{0}) == 0 && thread.pump->sweep(0) == connections_max);
  for (const int fd : clients) close(fd);
}

void admission_counts_as_a_map() {
  std::vector<Admission::Entry> entries(Admission::entries_for(24));
  Admission admission(entries, {2, 3, 30, 48, 99});
  std::vector<Address> open;
  std::map<uint32_t, uint32_t> clients;
  std::map<uint32_t, uint32_t> networks;
  for (uint32_t i = 0; i < 200'000; i += 1) {
    const auto host = static_cast<uint8_t>(below(80));
    const Address client = {{10, 0, 0, host}, 0, 4};
    const bool has_room = clients[host] < 2 && networks[host / 4] < 3;
    CHECK(admission.has_room(client) == has_room);
    CHECK(admission.of_network(client) == networks[host / 4]);
    if (has_room && open.size() < 30) {
      CHECK(admission.enter(client));
      open.push_back(client);
      clients[host] += 1;
      networks[host / 4] += 1;
      continue;
    }
    std::swap(open[below(static_cast<uint32_t>(open.size()))], open.back());
    admission.leave(open.back());
    clients[open.back().octets[3]] -= 1;
    networks[open.back().octets[3] / 4] -= 1;
    open.pop_back();
  }
}

}  // namespace

int main(int count, char** arguments) {
  CHECK(count == 2);
  Image image(arguments[1]);
  Kernel kernel(image.memory(), udp_size_max, 0);
  Thread thread(kernel);
  streams_lose_nothing(thread);
  the_idlest_gives_way(thread);
  admission_counts_as_a_map();
}
