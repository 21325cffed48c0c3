// SPDX-License-Identifier: Apache-2.0
//
// The pump for TCP with an answerer that echoes, under random streams; and the admission beside a map.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <map>
#include <random>
#include <utility>

#include "test/image.hh"
#include "test/stream_thread.hh"

using namespace azimuth;

namespace {

constexpr uint32_t connections_max = EchoThread::connections_max;

std::mt19937 chance(1);

uint32_t below(uint32_t end) { return static_cast<uint32_t>(chance() % end); }

struct Thread final : EchoThread {
  sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};

  explicit Thread(Kernel& kernel) : EchoThread(kernel, 100) {
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    socklen_t size = sizeof address;
    const int small = 1;
    CHECK(setsockopt(listener, SOL_SOCKET, SO_SNDBUF, &small, sizeof small) == 0);
    CHECK(bind(listener, name(), size) == 0 && listen(listener, 16) == 0);
    CHECK(getsockname(listener, name(), &size) == 0 && pump->listen(listener, Role::Tcp) >= 0);
    close(listener);
  }

  sockaddr* name() { return reinterpret_cast<sockaddr*>(&address); }

  int connect_one() {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const int on = 1;
    CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0);
    CHECK(connect(fd, name(), sizeof address) == 0);
    // Each new connection renews the settings once in a turn.
    for (const uint32_t before = follows; follows == before;) pump->run(0, 0);
    return fd;
  }

  // Serves until the echo of a frame has come.
  void ask(int fd) {
    const uint8_t frame[2 + header_size] = {0, header_size};
    CHECK(send(fd, frame, sizeof frame, 0) == sizeof frame);
    for (Octets echo; echo.size() < sizeof frame; read_into(echo, fd, MSG_DONTWAIT))
      pump->run(0, 0);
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
      thread.pump->run(1, 0);
    }
    shutdown(fd, SHUT_WR);
    while (thread.pump->size() != 0) thread.pump->run(0, 0);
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

void the_oldest_is_handed_over_while_in_use(Thread& thread) {
  const int older = thread.connect_one();
  const uint64_t between = monotonic_ns();
  const int newer = thread.connect_one();
  thread.ask(older);
  // The time between the two clocks could age the newer one too.
  const uint32_t closed = thread.pump->sweep(monotonic_ns() - between) + thread.pump->sweep(0);
  // It is closed instead if a second has passed since its answer.
  CHECK(thread.pump->size() == 0 && closed == (thread.handed >= 0 ? 1 : 2));
  for (const int fd : {older, newer, std::exchange(thread.handed, -1)}) close(fd);
}

// The test would time out.
void a_turn_ends_when_the_thread_has_work(Thread& thread) {
  int pair[2];
  CHECK(pipe(pair) == 0 && thread.pump->yield_to(pair[0]) && write(pair[1], "", 1) == 1);
  thread.pump->run(0, 3'600'000);
  for (const int fd : pair) close(fd);
}

void admission_counts_as_a_map() {
  std::vector<Admission::Entry> tables(2 * Admission::entries_for(24));
  Admission threads[] = {{tables, {2, 3, 30, 48, 99, 2, 0}}, {tables, {2, 3, 30, 48, 99, 2, 1}}};
  std::vector<Address> open;
  std::map<uint32_t, uint32_t> clients;
  std::map<uint32_t, uint32_t> networks;
  for (uint32_t i = 0; i < 200'000; i += 1) {
    const auto host = static_cast<uint8_t>(below(80));
    // The port is the thread that has the connection.
    const Address client = {{10, 0, 0, host}, static_cast<uint16_t>(below(2)), 4};
    Admission& admission = threads[client.port];
    CHECK(threads[0].elsewhere() + threads[1].elsewhere() == open.size());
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
    threads[open.back().port].leave(open.back());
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
  the_oldest_is_handed_over_while_in_use(thread);
  a_turn_ends_when_the_thread_has_work(thread);
  admission_counts_as_a_map();
}
