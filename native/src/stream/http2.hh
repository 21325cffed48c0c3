// SPDX-License-Identifier: Apache-2.0
//
// HTTP/2 for one DNS over HTTPS connection, using the nghttp2 inside Node.js (host_library.hh). It
// turns received octets into requests, and responses into octets to send. Twin:
// workers/stream/http2.ts, with the same limits.
//
// Only the usual forms of a query are recognized here (RFC 8484 §4.1). All other requests are left
// to src/runtime/dataplane/stream/https-query.ts.
#pragma once
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "src/stream/session.hh"

namespace azimuth {

struct HttpRequest {
  int32_t id = 0;
  std::string method;
  std::string target;
  std::string content_type;
  // At most one octet longer than the longest DNS message.
  std::vector<uint8_t> body;
  // The body has ended, or is too long. A POST that is taken earlier is queued again at that point.
  bool is_whole = false;
};

struct HttpField {
  std::string_view name;
  std::string_view value;
};

class Http2 {
 public:
  static bool is_available() noexcept;

  // `path` is the URL path for DNS queries, and must outlive this object.
  explicit Http2(std::string_view path) noexcept;
  Http2(const Http2&) = delete;
  Http2& operator=(const Http2&) = delete;
  ~Http2();

  void receive(Bytes octets) noexcept;
  // Appends what can be sent now, up to the end of a response. False if there is no more.
  bool send(std::vector<uint8_t>& octets) noexcept;
  // Ends the session at once.
  void go_away() noexcept;
  // Takes no further requests, and ends the session after the responses to the others.
  void refuse_more() noexcept;
  bool has_ended() const noexcept;

  // The next request, or null. Valid until `receive` or `send`.
  const HttpRequest* first() noexcept;
  // Removes the request that `first` returned from the queue.
  void take() noexcept;
  int32_t last_taken() const noexcept { return last_taken_; }
  // `fields` begin with the status. Nothing happens if the client has cancelled the request.
  void respond(int32_t id, std::span<const HttpField> fields, Bytes body) noexcept;

  // These implement take_query, respond and held of Session.
  Bytes take_query() noexcept;
  void respond_with(Bytes answer) noexcept;
  size_t held() const noexcept { return reply_octets_; }

 private:
  friend struct Http2Callbacks;

  struct Stream : HttpRequest {
    std::vector<uint8_t> reply;
    size_t sent = 0;
    size_t request_octets = 0;
    bool has_type = false;
    bool is_queued = false;
    bool is_answered = false;
  };

  Stream* find(int32_t id) noexcept;
  void enqueue(Stream& stream) noexcept;
  bool hold_request(Stream& stream, size_t octets) noexcept;
  void drop_request(Stream& stream) noexcept;
  void drop_reply(Stream& stream) noexcept;
  bool is_usual_post(const HttpRequest& request) const noexcept;

  std::string_view path_;
  struct Nghttp2Session* session_ = nullptr;
  std::unordered_map<int32_t, Stream> streams_;
  // Ids of the streams with a waiting request, from index `queue_at_` on.
  std::vector<int32_t> queue_;
  size_t queue_at_ = 0;
  size_t request_octets_ = 0;
  size_t reply_octets_ = 0;
  int32_t last_taken_ = 0;
  bool has_failed_ = false;
};

}  // namespace azimuth
