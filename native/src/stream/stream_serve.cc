// SPDX-License-Identifier: Apache-2.0
//
// The data path of the stream pump (stream_pump.hh). It reads one chunk from a connection, answers
// the queries in it, and writes the responses:
//
//   read ─► (PROXY header) ─► time limit ─► (TLS) ─► frames or HTTP/2 ─► kernel ─► (TLS) ─► write
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "src/stream/proxy_header.hh"
#include "src/stream/stream_pump.hh"

namespace azimuth {

namespace {

Transport transport_of(Role role) noexcept {
  if (role == Role::Tls) return Transport::Tls;
  return role == Role::Https ? Transport::Https : Transport::Tcp;
}

}  // namespace

// Serves one chunk of connection `number`. In `served`, `unread` is the input that remains to be
// answered, and `unsent` the output that the socket did not take.
void StreamPump::serve(uint32_t number) noexcept {
  Connection& connection = connections_[number];
  if (connection.awaited != 0) return hand_over(number, {});

  const bool is_secure = after_header(connection.role) != Role::Tcp;
  // Plain text always begins at in_[partial_max], which leaves room in front for an incomplete
  // frame. Encrypted octets go to `wire_` first.
  uint8_t* const chunk = is_secure ? wire_.data() : &in_[partial_max];
  const ssize_t received = recv(connection.fd, chunk, chunk_max, 0);
  if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
  // The client is gone, so no closing octets are sent.
  if (received <= 0) return end(number, false);

  const uint64_t since = monotonic_ns();
  Served served = {.unread = {chunk, static_cast<size_t>(received)}};
  if (awaits_header(connection.role) && !read_header(number, served, since)) return;

  if (!has_time_left(connection.client, since)) {
    // Changing the role keeps `end` from counting a refused handshake as a failed one.
    if (connection.session == nullptr) connection.role = Role::Tcp;
    return end(number);
  }

  if (is_secure) {
    if (connection.session == nullptr) connection.session = hooks_.open_session(connection.role);
    if (connection.session == nullptr) return end(number);
    served.unread = decrypt(connection, served.unread);
  }

  // Put the incomplete frame from the previous chunk in front of the new octets.
  if (const uint32_t kept = connection.partial_size; kept != 0) {
    std::memcpy(&in_[partial_max - kept], connection.partial, kept);
    served.unread = {&in_[partial_max - kept], kept + served.unread.size()};
  }

  if (connection.role == Role::Https) {
    answer_requests(connection, served, since);
  } else {
    answer_frames(connection, served, since);
  }

  const uint64_t now = monotonic_ns();
  charge(connection.client, since, now);
  if (served.is_broken) return end(number, false);
  if (served.answers != 0) {
    add_durations(kernel_.counters, offsetof(Counters, answer_time), now - since, served.answers);
    touch(number, now);
  }

  conclude(number, served);
}

void StreamPump::reply(uint32_t number, uint32_t id, Bytes message) noexcept {
  Connection& connection = connections_[number];
  if (connection.awaited != id) return;
  connection.awaited = 0;
  if (message.empty()) return;

  const uint64_t since = monotonic_ns();
  Served served;
  flush(connection, gather(0, message), served);
  const uint64_t now = monotonic_ns();
  charge(connection.client, since, now);
  if (served.is_broken) return end(number, false);
  touch(number, now);
  conclude(number, served);
}

void StreamPump::give_up(uint32_t number, uint32_t id) noexcept {
  if (connections_[number].awaited == id) end(number);
}

// Moves a connection to the end of the ring `used`, as the least idle.
void StreamPump::touch(uint32_t number, uint64_t now) noexcept {
  unlink(&Connection::used, number);
  link_last(&Connection::used, number, now);
}

// Appends a frame to the `gathered` octets in `out_`, and returns their new number.
uint32_t StreamPump::gather(uint32_t gathered, Bytes message) noexcept {
  out_[gathered] = static_cast<uint8_t>(message.size() >> 8);
  out_[gathered + 1] = static_cast<uint8_t>(message.size());
  std::memcpy(&out_[gathered + 2], message.data(), message.size());
  return gathered + 2 + static_cast<uint32_t>(message.size());
}

// Consumes the PROXY header. Returns whether the connection is still in the pump and has more
// octets to serve.
bool StreamPump::read_header(uint32_t number, Served& served, uint64_t now) noexcept {
  Connection& connection = connections_[number];
  const uint32_t size = read_proxy_header(served.unread, connection.client);
  // The header is incomplete or invalid. JavaScript deals with both.
  if (size == 0) {
    hand_over(number, served);
    return false;
  }

  kernel_.count(offsetof(Counters, proxy_accepted));
  // The real client is now known. Over its connection limits it is reset, and over its time limit
  // it is closed. Otherwise the connection goes on in the role that follows the header.
  if (count_client(connection.client)) {
    const bool has_time = has_time_left(connection.client, now);
    // Role::Tcp keeps `end` from counting a refused handshake as a failed one.
    connection.role = has_time ? after_header(connection.role) : Role::Tcp;
    served.unread = served.unread.subspan(size);
    if (has_time) return !served.unread.empty();
  } else {
    reset_at_close(connection.fd);
  }
  end(number);
  return false;
}

Bytes StreamPump::decrypt(Connection& connection, Bytes wire) noexcept {
  Session& session = *connection.session;
  const bool was_secure = session.protocol() != Protocol::Handshake;
  const std::span<uint8_t> plain = std::span(in_).subspan(partial_max);
  const uint32_t size = session.open(wire, plain);
  if (!was_secure && session.protocol() != Protocol::Handshake) {
    kernel_.count(offsetof(Counters, tls_accepted));
    if (connection.role == Role::Https) kernel_.count(offsetof(Counters, https_accepted));
  }
  return plain.first(size);
}

// Answers length-prefixed messages. Stops at an incomplete or malformed frame, after a slow
// request, and when the socket is full.
void StreamPump::answer_frames(const Connection& connection, Served& served,
                               uint64_t now) noexcept {
  uint32_t gathered = 0;
  bool is_full = false;
  // The table at `root` stays valid until `go_offline`.
  const uint32_t root = observe_root(control_, settings_.reader);
  while (served.unread.size() >= 2 && !served.is_slow && !is_full) {
    const uint32_t length = read_u16(served.unread.data());
    if (length < header_size || length > served.unread.size() - 2) break;
    const Bytes reply = answer(connection, served.unread.subspan(2, length), root, now, served);
    served.unread = served.unread.subspan(2 + length);
    if (reply.empty()) continue;

    gathered = gather(gathered, reply);
    if (gathered < gathered_max) continue;
    is_full = !flush(connection, gathered, served);
    gathered = 0;
  }

  go_offline(control_, settings_.reader);
  if (!is_full) flush(connection, gathered, served);
}

// Answers HTTP/2 requests. Stops at one that is no ordinary query, after a slow one, and when
// responses cannot be sent.
void StreamPump::answer_requests(const Connection& connection, Served& served,
                                 uint64_t now) noexcept {
  Session& session = *connection.session;
  const uint32_t root = observe_root(control_, settings_.reader);
  const auto is_full = [&] { return session.held() >= settings_.queued_octets_max; };
  // False once the socket has not taken all output.
  bool is_flowing = true;
  for (Bytes query; is_flowing && !is_full() && !(query = session.take_query()).empty();) {
    const Bytes reply = answer(connection, query, root, now, served);
    if (served.is_slow) break;
    if (reply.empty()) kernel_.count(offsetof(Counters, https_refused));
    session.respond(reply);
    // The size is 0, because the responses are in the session and not in `out_`.
    if (session.held() >= gathered_max) is_flowing = flush(connection, 0, served);
  }

  go_offline(control_, settings_.reader);
  if (is_flowing) flush(connection, 0, served);
}

// Answers one message. The result is empty if it is dropped or slow.
Bytes StreamPump::answer(const Connection& connection, Bytes message, uint32_t root, uint64_t now,
                         Served& served) noexcept {
  auto& slot = *reinterpret_cast<PacketSlot*>(slab_.data());
  slot = {};
  std::memcpy(slot.client, connection.client.octets, sizeof slot.client);
  slot.port = connection.client.port;
  slot.family = connection.client.family;
  slot.transport = static_cast<uint8_t>(transport_of(connection.role));
  slot.random = chance_.next();
  slot.size_in = static_cast<uint32_t>(message.size());
  slot.room = tcp_size_max;
  slot.unix_secs = unix_secs();
  slot.now_ms = WrappedMs::from_ns(now);
  std::memcpy(&slab_[sizeof(PacketSlot)], message.data(), message.size());

  hooks_.answer(root);
  // Offers the request to the sampler, as a batch of one.
  sampler_.note(now, 1, slot.random, [&](uint32_t) -> const PacketSlot& { return slot; });

  served.is_slow = slot.verdict == static_cast<uint8_t>(Verdict::Slow);
  if (served.is_slow || slot.size_out == 0 || slot.size_out > tcp_size_max) return {};
  served.answers += 1;
  return slab_.subspan(sizeof(PacketSlot), slot.size_out);
}

// Writes `size` gathered octets and the session's pending output. True if the system took it all.
bool StreamPump::flush(const Connection& connection, uint32_t size, Served& served) noexcept {
  const Bytes plain(out_.data(), size);
  const Bytes wire = connection.session == nullptr ? plain : connection.session->seal(plain);
  if (wire.empty()) return true;

  const ssize_t sent = send(connection.fd, wire.data(), wire.size(), MSG_NOSIGNAL);
  served.is_broken = sent < 0 && errno != EAGAIN && errno != EINTR;
  served.unsent = wire.subspan(sent < 0 ? 0 : static_cast<size_t>(sent));
  return served.unsent.empty();
}

// Keeps the connection, ends it, or hands it over.
void StreamPump::conclude(uint32_t number, const Served& served) noexcept {
  Connection& connection = connections_[number];
  Session* session = connection.session;
  const Bytes left = served.unread;
  const bool is_malformed = left.size() >= 2 && read_u16(left.data()) < header_size;
  const bool needs_buffer = !served.unsent.empty() || left.size() > partial_max;
  // The client speaks HTTP/1.1, or has an HTTP/2 request that the pump has left unanswered.
  const bool is_other_http =
      session != nullptr && (session->protocol() == Protocol::Http1 || session->has_request());

  if (served.is_slow && session == nullptr && left.empty() && served.unsent.empty()) {
    connection.partial_size = 0;
    connection.awaited = hooks_.pass_slow(number);
    if (connection.awaited != 0) return touch(number, monotonic_ns());
  }
  if (served.is_slow || needs_buffer || is_malformed || is_other_http) {
    return hand_over(number, served);
  }

  std::memcpy(connection.partial, left.data(), left.size());
  connection.partial_size = static_cast<uint16_t>(left.size());
  if (session != nullptr && session->has_ended()) end_or_hand_over(number, false);
}

void StreamPump::hand_over(uint32_t number, const Served& served) noexcept {
  const Connection& connection = connections_[number];
  const uint64_t now = monotonic_ns();
  const Handover handover = {
      .fd = connection.fd,
      .role = connection.role,
      .session = connection.session,
      .client = connection.client,
      .age_ns = now - connection.born.since_ns,
      .idle_ns = now - connection.used.since_ns,
      .unsent = served.unsent,
      .unread = served.unread,
      .is_slow = served.is_slow,
      .awaited = connection.awaited,
  };

  unwatch(connection.fd);
  release(number);
  others_ += 1;
  hooks_.hand_over(handover);
}

// Whether the client is within its limit of processing time. All work for a client begins with this
// call, so it also refreshes the settings.
bool StreamPump::has_time_left(const Address& client, uint64_t now) noexcept {
  follow();
  const auto now_ms = WrappedMs::from_ns(now);
  if (limit_time(kernel_, client.octets, client.family, now_ms) == Limit::pass) return true;
  kernel_.count(offsetof(Counters, tcp_limited));
  return false;
}

// Charges the time from `since` to `now` to the client's limit.
void StreamPump::charge(const Address& client, uint64_t since, uint64_t now) noexcept {
  const auto micros = static_cast<uint32_t>((now - since + 999) / 1000);
  if (!charge_time(kernel_, client.octets, client.family, WrappedMs::from_ns(now), micros)) return;
  add_count(kernel_.counters, offsetof(Counters, stream_micros), micros);
}

}  // namespace azimuth
