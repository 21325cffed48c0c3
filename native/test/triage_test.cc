// SPDX-License-Identifier: Apache-2.0
//
// Which requests have priority, and the order in which a late pump answers them. The queues are filled
// before the pump runs, so nothing depends on time.
#include "src/udp/triage.hh"

#include <arpa/inet.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "src/overload.hh"
#include "src/udp/pump.hh"
#include "test/image.hh"

namespace azimuth {
namespace {

// The last one, whose ring ends with the memory.
constexpr uint32_t reader = workers_max - 1;
constexpr uint32_t key = 0x5eed;

// RFC 9018 §A.1.
constexpr uint8_t secret[] = {0xe5, 0xe9, 0x73, 0xe5, 0xa6, 0xb2, 0xa4, 0x3f,
                              0x48, 0xe7, 0xdc, 0x84, 0x9e, 0x37, 0xbf, 0xcf};
constexpr const char* cookie_client = "198.51.100.100";
constexpr uint32_t cookie_time = 1559731985;
const std::vector<uint8_t> with_cookie = {
    0, 0,  0,    0,    0,    1,    0,    0,    0,    0,    0,    1,    0,    0,
    1, 0,  1,    0,    0,    41,   4,    208,  0,    0,    0,    0,    0,    28,
    0, 10, 0,    24,   0x24, 0x64, 0xc4, 0xab, 0xcf, 0x10, 0xc9, 0x57, 1,    0,
    0, 0,  0x5c, 0xf7, 0x9f, 0x11, 0x1f, 0x81, 0x30, 0xc3, 0xee, 0xe2, 0x94, 0x80};
const std::vector<uint8_t> plain = {0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1};

Address address_of(const std::string& host, uint16_t port = 0) {
  Address address;
  address.family = host.find(':') == std::string::npos ? 4 : 6;
  address.port = port;
  CHECK(inet_pton(address.family == 4 ? AF_INET : AF_INET6, host.c_str(), address.octets) == 1);
  return address;
}

struct World {
  std::vector<uint32_t> overload = std::vector<uint32_t>(overload_size / 4);
  std::vector<int32_t> settings = std::vector<int32_t>(sizeof(Settings) / 4);
  std::vector<double> counters = std::vector<double>(sizeof(Counters) / sizeof(double));
  Triage triage{{overload, settings}, counters, reader};

  World() {
    head().has_priority = 1;
    head().key = key;
    Settings told = {};
    told.sequence = 2;
    told.cookie_secret_count = 1;
    std::memcpy(told.cookie_secrets, secret, sizeof secret);
    std::memcpy(settings.data(), &told, sizeof told);
    triage.begin_round();
  }

  OverloadHead& head() { return *reinterpret_cast<OverloadHead*>(overload.data()); }

  void add_regular(const std::string& host) {
    const Address address = address_of(host);
    const uint64_t bits = uint64_t{read_u32(address.octets)} << 32 | read_u32(address.octets + 4);
    const uint32_t hash = network_hash(key, network_of(address.family, bits));
    for (const int shift : {16, 21, 26}) {
      overload[filter_word_at(hash) / 4] |= 1u << (hash >> shift & 31);
    }
  }

  // How many of `count` equal requests have priority.
  uint32_t admitted(const std::string& host, const std::vector<uint8_t>& request = plain,
                    uint32_t count = 1, uint32_t now = cookie_time) {
    OneSlot one(static_cast<uint32_t>(request.size()));
    const Address address = address_of(host);
    std::memcpy(one.slot().client, address.octets, 16);
    one.slot().family = address.family;
    one.slot().unix_secs = now;
    one.put(request);
    uint32_t sum = 0;
    for (uint32_t i = 0; i < count; i += 1) sum += triage.admit(one.slot()) ? 1 : 0;
    return sum;
  }

  double counted(size_t offset) const { return counters[offset / sizeof(double)]; }
};

void regular_networks_have_priority() {
  World world;
  world.add_regular("192.0.2.1");
  world.add_regular("2001:db8:1::1");
  CHECK(world.admitted("192.0.2.200") == 1 && world.admitted("192.0.3.1") == 0);
  CHECK(world.admitted("2001:db8:1:ffff::9") == 1 && world.admitted("2001:db8:2::1") == 0);
  // The same first octets in the other family.
  CHECK(world.admitted("c000:200::") == 0);
  CHECK(world.counted(offsetof(Counters, first_regular)) == 2);
  world.head().has_priority = 0;
  world.triage.begin_round();
  CHECK(world.admitted("192.0.2.1") == 0 && world.admitted(cookie_client, with_cookie) == 0);
}

void only_a_valid_cookie_has_priority() {
  World world;
  CHECK(world.admitted(cookie_client, with_cookie) == 1);
  CHECK(world.admitted("198.51.100.101", with_cookie) == 0);
  CHECK(world.admitted(cookie_client, with_cookie, 1, cookie_time + 7200) == 0);
  std::vector<uint8_t> forged = with_cookie;
  forged.back() ^= 1;
  CHECK(world.admitted(cookie_client, forged) == 0);
  for (auto end = with_cookie.begin(); end != with_cookie.end(); ++end) {
    CHECK(world.admitted(cookie_client, {with_cookie.begin(), end}) == 0);
  }
  CHECK(world.counted(offsetof(Counters, first_cookie)) == 1);
}

// T1.
void priority_has_quotas() {
  World world;
  CHECK(world.admitted(cookie_client, with_cookie, first_max) == first_by_network_max);
  uint32_t all = first_by_network_max;
  for (int i = 0; i < 20; i += 1) {
    const std::string host = std::string("10.0.").append(std::to_string(i)).append(".1");
    world.add_regular(host);
    const uint32_t admitted = world.admitted(host, plain, first_max);
    CHECK(admitted == (all < first_max ? first_by_network_max : 0));
    all += admitted;
  }
  CHECK(all == first_max);
  world.triage.begin_round();
  CHECK(world.admitted("10.0.0.1") == 1);
}

// A pump that sends each request back, and notes their first letters in the order of the answers.
struct Served : World {
  std::vector<uint8_t> slab = std::vector<uint8_t>(slab_size);
  std::vector<uint32_t> control = std::vector<uint32_t>(control_words);
  std::unique_ptr<Pump> pump;
  std::string order;

  Served() {
    PumpSettings wanted;
    wanted.reader = reader;
    wanted.socket.buffer_octets = 8 << 20;
    wanted.triage = {overload, settings};
    pump = std::make_unique<Pump>(slab, control, counters, wanted);
  }

  uint16_t listen(const char* host) {
    uint16_t port = 0;
    CHECK(pump->add(address_of(host), port).error == 0);
    return port;
  }

  static bool echo(void* context, uint32_t, uint32_t first, uint32_t count) noexcept {
    auto& served = *static_cast<Served*>(context);
    for (uint32_t i = first; i < first + count; i += 1) {
      uint8_t* at = &served.slab[size_t{i} * slot_stride];
      auto& slot = *reinterpret_cast<PacketSlot*>(at);
      served.order += static_cast<char>(at[sizeof slot]);
      slot.size_out = slot.size_in;
    }
    return true;
  }

  void run() {
    while (pump->run({echo, this}, 1).received > 0) continue;
  }
};

struct Client {
  Socket socket;
  Address server;

  Client(const char* from, const char* to, uint16_t port) : server(address_of(to, port)) {
    CHECK(socket.open(address_of(from), {}).error == 0);
  }
  void send(const std::string& text, uint32_t count = 1) const {
    const std::span octets(reinterpret_cast<const uint8_t*>(text.data()), text.size());
    for (uint32_t i = 0; i < count; i += 1) CHECK(socket.send(server, octets) == 0);
  }
  // The next answer, which must be from the address that was asked.
  std::string receive() const {
    char text[64];
    Peer from = {};
    socklen_t size = sizeof from;
    const ssize_t got = recvfrom(socket.fd(), text, sizeof text, MSG_DONTWAIT, &from.any, &size);
    if (got < 0) return "";
    CHECK(server.family == 6 || std::memcmp(&from.v4.sin_addr, server.octets, 4) == 0);
    return {text, static_cast<size_t>(got)};
  }
};

void a_late_pump_answers_regular_networks_first(bool has_priority) {
  Served served;
  served.head().has_priority = has_priority ? 1 : 0;
  served.add_regular("127.1.1.1");
  served.add_regular("::1");
  const uint16_t v4 = served.listen("0.0.0.0");
  const uint16_t v6 = served.listen("::1");
  const Client unknown("127.2.2.2", "127.0.0.1", v4);
  const Client regular("127.1.1.9", "127.0.0.7", v4);
  const Client last("127.3.3.3", "127.0.0.8", v4);
  constexpr uint32_t in_turn = full_max * batch_max;
  constexpr uint32_t kept = late_max * batch_max;
  unknown.send("u", in_turn);
  // Among the oldest, which a pump without priority drops.
  for (int i = 0; i < 100; i += 1) {
    regular.send(std::string("r").append(std::to_string(i)));
    unknown.send("u", 9);
  }
  unknown.send("u", kept);
  last.send("last");
  served.run();
  const auto dropped = static_cast<size_t>(served.counted(offsetof(Counters, dropped_late)));
  CHECK(dropped > 0 && served.order.size() + dropped == in_turn + 1000 + kept + 1);
  CHECK(last.receive() == "last");
  if (!has_priority) {
    CHECK(served.order.find('r') == std::string::npos);
    return;
  }
  CHECK(served.order.substr(in_turn, 101) == std::string(100, 'r') + "u");
  for (int i = 0; i < 100; i += 1) {
    CHECK(regular.receive() == std::string("r").append(std::to_string(i)));
  }
  // Again over IPv6, where every sender is regular: over its quota it waits, and nothing is lost.
  served.order.clear();
  const Client six("::1", "::1", v6);
  six.send("s", in_turn + kept);
  served.run();
  CHECK(served.order.size() == in_turn + kept);
  CHECK(served.counted(offsetof(Counters, first_regular)) == 100 + first_by_network_max);
}

void a_flood_to_one_address_leaves_the_others_their_turn() {
  for (const uint32_t flooded : {0u, 1u}) {
    Served served;
    const Client clients[] = {{"127.2.2.2", "127.0.0.1", served.listen("127.0.0.1")},
                              {"127.2.2.2", "127.0.0.2", served.listen("127.0.0.2")}};
    clients[flooded].send("f", (full_max + late_max + 8) * batch_max);
    // A turn ends with a breach. This one comes when the pump has become late.
    uint32_t left = full_max;
    const auto count_down = [](void* batches, uint32_t, uint32_t, uint32_t) noexcept {
      return --*static_cast<uint32_t*>(batches) != 0;
    };
    CHECK(served.pump->run({count_down, &left}, 1).breach);
    clients[1 - flooded].send("calm");
    served.run();
    CHECK(served.counted(offsetof(Counters, dropped_late)) > 0);
    CHECK(served.order.find('c') <= batch_max && clients[1 - flooded].receive() == "calm");
  }
}

void samples_have_network_result_and_name() {
  Served served;
  const Client client("127.1.2.3", "127.0.0.1", served.listen("127.0.0.1"));
  const uint32_t* ring = &served.overload[ring_at(reader) / 4];
  // The ring wraps. A sample is due again after a moment.
  for (uint32_t taken = 0; taken < samples_max + 2; taken += 1) {
    const char code = static_cast<char>(taken % 2 * 3);
    std::string request(taken == samples_max - 1 ? udp_size_max : 20, 'n');
    request[2] = 0;
    request[3] = code;
    while (ring[offsetof(SampleRing, count) / 4] == taken) {
      client.send(request);
      CHECK(served.pump->run({Served::echo, &served}, 0).received <= 1);
    }
    const auto& sample = *reinterpret_cast<const QuerySample*>(ring + sample_at(taken) / 4);
    CHECK(sample.high == 0x7f010200 && sample.low == 4 && sample.name[7] == 'n');
    CHECK(sample.is_noerror == (code == 0 ? 1 : 0));
  }
}

// Q1
void a_sample_stands_for_all_queries_of_its_step() {
  std::vector<uint32_t> overload(overload_size / 4);
  Sampler sampler(overload, reader);
  const uint32_t* ring = &overload[ring_at(reader) / 4];
  struct {
    PacketSlot slot;
    uint8_t message[header_size];
  } query = {};
  query.slot.family = 4;
  uint32_t of_first = 0;
  for (uint32_t step = 0; step < 1000; step += 1) {
    // Four batches, of which the first has a tenth of the queries.
    for (uint32_t count = 1; count <= 4; count += 1) {
      query.slot.client[0] = static_cast<uint8_t>(count);
      sampler.note(uint64_t{step} << 21, count, step * 4 + count,
                   [&](uint32_t i) -> const PacketSlot& {
                     CHECK(i < count);
                     return query.slot;
                   });
    }
    const auto& sample = *reinterpret_cast<const QuerySample*>(ring + sample_at(step) / 4);
    CHECK(ring[offsetof(SampleRing, count) / 4] == step + 1 && sample.queries == 10);
    if (sample.high >> 24 == 1) of_first += 1;
  }
  CHECK(of_first > 70 && of_first < 130);
}

}  // namespace
}  // namespace azimuth

int main() {
  using namespace azimuth;
  regular_networks_have_priority();
  only_a_valid_cookie_has_priority();
  priority_has_quotas();
  samples_have_network_result_and_name();
  a_sample_stands_for_all_queries_of_its_step();
  if (geteuid() == 0) {
    a_late_pump_answers_regular_networks_first(true);
    a_late_pump_answers_regular_networks_first(false);
    a_flood_to_one_address_leaves_the_others_their_turn();
  } else {
    std::puts("not shown without the right to large socket buffers: the order of a late pump");
  }
  std::puts("triage: all holds");
  return 0;
}
