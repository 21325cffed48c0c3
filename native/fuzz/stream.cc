// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for the stream pump. It sends arbitrary octets over a connection, in pieces of any
// size. It checks that no octet is lost or repeated (S2 of stream_pump.hh), and that the connection
// leaks nothing. The first octet chooses plain DNS frames, a PROXY header or HTTP/2, and whether
// the client reads. The next three are the sizes of the first pieces.
//
// HTTP/2 runs without TLS here, using the system's nghttp2. It is skipped if that is missing.
#include <dlfcn.h>
#include <sys/un.h>
#include <unistd.h>

#include "fuzz/subject.hh"
#include "src/stream/http2.hh"
#include "src/stream/proxy_header.hh"
#include "test/stream_thread.hh"

namespace azimuth {

namespace {

// The head of an input is the octet of choices and three piece sizes. The stream follows it.
constexpr size_t head_size = 4;
// Indexed by the low two bits of the first octet.
constexpr Role roles[] = {Role::Tcp, Role::Proxy, Role::Https, Role::Https};

// An HTTP/2 session without encryption.
struct PlainHttp2 final : Session {
  Http2 http2{"/q"};
  Octets output;

  uint32_t open(Bytes wire, std::span<uint8_t>) noexcept override {
    http2.receive(wire);
    return 0;
  }
  Bytes seal(Bytes) noexcept override {
    output.clear();
    while (http2.send(output)) {
    }
    return output;
  }
  Bytes shut_down() noexcept override {
    http2.go_away();
    return seal({});
  }
  Protocol protocol() const noexcept override { return Protocol::Http2; }
  bool has_ended() const noexcept override { return http2.has_ended(); }
  bool has_request() noexcept override { return http2.first() != nullptr; }
  Bytes take_query() noexcept override { return http2.take_query(); }
  void respond(Bytes answer) noexcept override { http2.respond_with(answer); }
  size_t held() const noexcept override { return http2.held(); }
};

// An echo server on Unix sockets, which deliver at once and need no ports. After a handover, its
// base class (test/stream_thread.hh) has the descriptor in `handed`, which is otherwise -1, and the
// unsent and unanswered octets in `rest`.
struct Server final : EchoThread {
  struct Name {
    sockaddr_un address = {AF_UNIX, {}};
    socklen_t size = sizeof address;
  };
  std::array<Name, std::size(roles)> names;
  bool has_http2 = dlopen("libnghttp2.so.14", RTLD_NOW | RTLD_GLOBAL) != nullptr;

  // Each client may have one connection (the 1), so a leaked count makes the pump refuse the next
  // one. An echo needs no zones, so the kernel of any golden image will do.
  Server() : EchoThread(subject_of(0).kernel, 1) {
    for (size_t i = 0; i < names.size(); i += 1) {
      const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
      auto* address = reinterpret_cast<sockaddr*>(&names[i].address);
      // The system chooses a name.
      require(bind(fd, address, sizeof(sa_family_t)) == 0 && listen(fd, 1) == 0);
      require(getsockname(fd, address, &names[i].size) == 0 && pump->listen(fd, roles[i]) >= 0);
      close(fd);
    }
  }

  Session* open_session(Role) noexcept override { return new PlainHttp2; }

  // Rejects the remaining HTTP requests, which JavaScript would take at this point.
  void hand_over(const Handover& handover) noexcept override {
    if (auto* session = static_cast<PlainHttp2*>(handover.session)) {
      const HttpField refusal[] = {{":status", "400"}};
      while (const HttpRequest* request = session->http2.first()) {
        require(request->body.size() <= tcp_size_max + 1);
        session->http2.take();
        session->http2.respond(request->id, refusal, {});
      }
      session->shut_down();
    }

    Handover copy = handover;
    // The unsent octets belong to the session, and `shut_down` has overwritten them.
    if (copy.session != nullptr) copy.unsent = {};
    EchoThread::hand_over(copy);
  }
};

// Sends `stream` to the server. Returns the echoed octets, then those in the handover, then those
// left unread in the socket.
Octets converse(Server& server, const uint8_t* head, Bytes stream) {
  const auto& [address, address_size] = server.names[head[0] & 3];
  const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
  require(connect(fd, reinterpret_cast<const sockaddr*>(&address), address_size) == 0);

  Octets received;
  for (size_t piece = 1; !stream.empty(); piece += 1) {
    // head[1] to head[3] are the sizes of the first three pieces. A size of 0, like each later
    // piece, means as much as the pump reads at once.
    const size_t piece_size_max = piece < head_size && head[piece] != 0 ? head[piece] : chunk_max;
    const size_t size = std::min(piece_size_max, stream.size());
    if (send(fd, stream.data(), size, MSG_NOSIGNAL) < 0) break;
    stream = stream.subspan(size);
    // One turn of the pump, with no other connections and no waiting.
    server.pump->run(0, 0);
    // Bit 0x04 makes the client read while it sends.
    if ((head[0] & 4) != 0) read_into(received, fd, MSG_DONTWAIT);
  }

  shutdown(fd, SHUT_WR);
  // Runs until the pump has closed the connection or handed it over.
  do {
    server.pump->run(0, 0);
  } while (server.pump->size() != 0);
  if (server.handed >= 0) {
    read_into(server.rest, server.handed, 0);
    close(server.handed);
  }

  read_into(received, fd, 0);
  close(fd);
  received.insert(received.end(), server.rest.begin(), server.rest.end());
  server.handed = -1;
  server.rest.clear();
  return received;
}

}  // namespace

}  // namespace azimuth

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  static Server server;
  if (size <= head_size) return 0;
  const Role role = roles[data[0] & 3];
  if (role == Role::Https && !server.has_http2) return 0;

  Bytes stream(data + head_size, std::min<size_t>(size - head_size, chunk_max));
  const Octets received = converse(server, data, stream);
  require(subject_of(0).image.counters[offsetof(Counters, tcp_refused) / sizeof(double)] == 0);
  if (role == Role::Https) return 0;

  // The PROXY header is not echoed. The pump accepts it only if the first piece holds all of it.
  if (role == Role::Proxy) {
    // A separate copy, so that a sanitizer sees a read out of bounds.
    const size_t first_size =
        data[1] == 0 ? stream.size() : std::min<size_t>(data[1], stream.size());
    const Octets first(stream.data(), stream.data() + first_size);
    Address client;
    stream = stream.subspan(read_proxy_header(first, client));
  }

  require(received.size() <= stream.size() &&
          std::equal(received.begin(), received.end(), stream.begin()));
  // Only an incomplete last frame is dropped.
  const Bytes lost = stream.subspan(received.size());
  require(lost.size() < 2 || read_u16(lost.data()) > lost.size() - 2);
  return 0;
}
