// SPDX-License-Identifier: Apache-2.0
#include "src/stream/http2.hh"

#include <sys/types.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <utility>

#include "src/host_library.hh"
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Declarations from nghttp2.h, which are the same in every version 1.x.
using Peer = Nghttp2Session;
struct Callbacks;
// The header that every nghttp2 frame begins with.
struct Frame {
  size_t length;
  int32_t stream;
  uint8_t type;
  uint8_t flags;
};
struct NameValue {
  const char* name;
  const char* value;
  size_t name_size;
  size_t value_size;
  uint8_t flags;
};
struct Setting {
  int32_t id;
  uint32_t value;
};
struct Provider {
  void* source;
  ssize_t (*read)(Peer*, int32_t, uint8_t*, size_t, uint32_t*, void**, void*);
};

using OnFrame = int(Peer*, const Frame*, void*);
using OnField = int(Peer*, const Frame*, const char*, size_t, const char*, size_t, uint8_t, void*);
using OnData = int(Peer*, uint8_t, int32_t, const uint8_t*, size_t, void*);
using OnClose = int(Peer*, int32_t, uint32_t, void*);

struct Nghttp2 : HostLibrary {
  int (*callbacks_new)(Callbacks**) = find("nghttp2_session_callbacks_new");
  void (*on_begin)(Callbacks*,
                   OnFrame*) = find("nghttp2_session_callbacks_set_on_begin_headers_callback");
  void (*on_field)(Callbacks*, OnField*) = find("nghttp2_session_callbacks_set_on_header_callback");
  void (*on_data)(Callbacks*,
                  OnData*) = find("nghttp2_session_callbacks_set_on_data_chunk_recv_callback");
  void (*on_frame)(Callbacks*,
                   OnFrame*) = find("nghttp2_session_callbacks_set_on_frame_recv_callback");
  void (*on_close)(Callbacks*,
                   OnClose*) = find("nghttp2_session_callbacks_set_on_stream_close_callback");
  void (*on_invalid_field)(Callbacks*, OnField*) =
      find("nghttp2_session_callbacks_set_on_invalid_header_callback");
  void (*callbacks_free)(Callbacks*) = find("nghttp2_session_callbacks_del");
  int (*server_new)(Peer**, const Callbacks*, void*) = find("nghttp2_session_server_new");
  ssize_t (*receive)(Peer*, const uint8_t*, size_t) = find("nghttp2_session_mem_recv");
  ssize_t (*send)(Peer*, const uint8_t**) = find("nghttp2_session_mem_send");
  int (*wants_read)(Peer*) = find("nghttp2_session_want_read");
  int (*wants_write)(Peer*) = find("nghttp2_session_want_write");
  int (*settings)(Peer*, uint8_t, const Setting*, size_t) = find("nghttp2_submit_settings");
  int (*respond)(Peer*, int32_t, const NameValue*, size_t,
                 const Provider*) = find("nghttp2_submit_response");
  int (*reset)(Peer*, uint8_t, int32_t, uint32_t) = find("nghttp2_submit_rst_stream");
  int (*terminate)(Peer*, uint32_t) = find("nghttp2_session_terminate_session");
  int (*go_away)(Peer*, uint8_t, int32_t, uint32_t, const uint8_t*,
                 size_t) = find("nghttp2_submit_goaway");
  int32_t (*last_received)(Peer*) = find("nghttp2_session_get_last_proc_stream_id");
  void (*session_free)(Peer*) = find("nghttp2_session_del");
};

constexpr uint8_t frame_data = 0;
constexpr uint8_t frame_headers = 1;
constexpr uint8_t flag_end_stream = 1;
// NGHTTP2_DATA_FLAG_EOF: the body is complete.
constexpr uint32_t provided_all = 1;
// NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE, which resets only this stream.
constexpr int skip_stream = -521;
// The error code for a client that causes too much load (RFC 9113 §7).
constexpr uint32_t enhance_your_calm = 11;
// No server push, at most 100 concurrent requests, and 128 KiB of header fields (RFC 9113 §6.5.2).
constexpr Setting own_settings[] = {{2, 0}, {3, 100}, {6, 131'072}};

// Limit on the unanswered requests of one connection. The longest single request fits.
constexpr size_t request_octets_max = 128 * 1024;
// The most header fields that a caller can give a response. Length and date are added to them.
constexpr size_t fields_max = 8;
constexpr std::string_view message_type = "application/dns-message";

const Nghttp2& nghttp2() noexcept {
  static const Nghttp2 functions;
  return functions;
}

int base64url_digit(char letter) noexcept {
  if (letter >= 'A' && letter <= 'Z') return letter - 'A';
  if (letter >= 'a' && letter <= 'z') return letter - 'a' + 26;
  if (letter >= '0' && letter <= '9') return letter - '0' + 52;
  return letter == '-' ? 62 : letter == '_' ? 63 : -1;
}

// Decodes base64url without padding (RFC 8484 §6). Returns nothing if the text is invalid.
std::vector<uint8_t> from_base64url(std::string_view text) {
  if (text.size() % 4 == 1) return {};

  std::vector<uint8_t> octets;
  octets.reserve(text.size() * 3 / 4);
  uint32_t bits = 0;
  uint32_t count = 0;
  for (const char letter : text) {
    const int digit = base64url_digit(letter);
    if (digit < 0) return {};
    bits = bits << 6 | static_cast<uint32_t>(digit);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    octets.push_back(static_cast<uint8_t>(bits >> count));
  }
  return octets;
}

// Returns the offset after the name at `at`. It is beyond the message if the name is cut off.
size_t name_end_in(Bytes message, size_t at) noexcept {
  while (at < message.size() && message[at] != 0 && message[at] < 0xc0) at += 1u + message[at];
  // The name ends with a pointer of two octets, or with the root's one.
  return at + (at < message.size() && message[at] != 0 ? 2 : 1);
}

// Returns for how many seconds HTTP caches may keep a response of the kernel: its lowest relevant
// TTL. Twin: src/serving/answer/freshness.ts.
uint32_t compute_max_age(Bytes message) noexcept {
  constexpr uint32_t ttl_max = 0x7fff'ffff;
  constexpr uint32_t nxdomain = 3;
  constexpr uint32_t soa = 6;

  if (message.size() < header_size) return 0;
  // The low four bits of octet 3 are the RCODE. Other errors than NXDOMAIN are not cached.
  if ((message[3] & 15u) != 0 && (message[3] & 15u) != nxdomain) return 0;

  // Skips the questions. Offsets 4, 6 and 8 of the header count questions, answers and authority
  // records.
  size_t at = header_size;
  for (uint32_t i = read_u16(&message[4]); i > 0; i -= 1) at = name_end_in(message, at) + 4;

  const uint32_t answers = read_u16(&message[6]);
  const uint32_t count = answers + read_u16(&message[8]);
  uint32_t lowest_ttl = count == 0 ? 0 : ttl_max;
  for (uint32_t i = 0; i < count; i += 1) {
    at = name_end_in(message, at);
    // The owner is followed by type, class, TTL and the RDATA's length: 10 octets.
    if (at + 10 > message.size()) return 0;
    const bool is_denial = i >= answers && read_u16(&message[at]) == soa;
    const uint32_t ttl = read_u32(&message[at + 4]);
    // Every answer record counts. An authority record counts if there are no answers, or if it is
    // the SOA of a denial. A TTL with the top bit set means 0 (RFC 2181 §8).
    if (i < answers || answers == 0 || is_denial)
      lowest_ttl = std::min(lowest_ttl, ttl > ttl_max ? 0 : ttl);
    at += 10 + read_u16(&message[at + 8]);
    if (at > message.size()) return 0;
    // The SOA's last field, MINIMUM, also limits a denial (RFC 2308 §5).
    if (is_denial) lowest_ttl = std::min(lowest_ttl, read_u32(&message[at - 4]));
  }
  return lowest_ttl;
}

// Returns the value of the Date header (RFC 9110 §5.6.7). Node.js always keeps the locale "C".
std::string_view date_now() noexcept {
  thread_local time_t formatted_at = 0;
  thread_local char text[32] = {};
  if (const time_t now = time(nullptr); now != formatted_at) {
    formatted_at = now;
    tm parts = {};
    strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", gmtime_r(&now, &parts));
  }
  return text;
}

}  // namespace

// The callbacks of nghttp2. Their last argument is the Http2 object.
struct Http2Callbacks {
  static Http2& http2_of(void* user_data) { return *static_cast<Http2*>(user_data); }

  // Called at the start of headers, and also of trailers.
  static int begin(Peer*, const Frame* frame, void* user_data) {
    http2_of(user_data).streams_[frame->stream].id = frame->stream;
    return 0;
  }

  // Stores the fields that matter. nghttp2 passes each pseudo-header only once.
  static int field(Peer*, const Frame* frame, const char* name, size_t name_size, const char* value,
                   size_t size, uint8_t, void* user_data) {
    Http2::Stream* stream = http2_of(user_data).find(frame->stream);
    if (stream == nullptr || stream->is_answered) return 0;

    const std::string_view field_name(name, name_size);
    if (field_name == ":method") {
      stream->method.assign(value, size);
    } else if (field_name == ":path") {
      stream->target.assign(value, size);
    } else if (field_name == "content-type" && !stream->has_type) {
      stream->content_type.assign(value, size);
      stream->has_type = true;
    } else {
      return 0;
    }
    http2_of(user_data).hold_request(*stream, size);
    return 0;
  }

  // Ignores an invalid field, as Node.js does. By default nghttp2 would reset the stream.
  static int ignore(Peer*, const Frame*, const char*, size_t, const char*, size_t, uint8_t, void*) {
    return 0;
  }

  // Collects a request body. Once it is one octet longer than any DNS message, the request counts
  // as whole and is queued, so that it can be refused.
  static int data(Peer*, uint8_t, int32_t id, const uint8_t* octets, size_t size, void* user_data) {
    Http2::Stream* stream = http2_of(user_data).find(id);
    if (stream == nullptr || stream->is_whole || stream->is_answered) return 0;

    const size_t taken = std::min(size, tcp_size_max + 1 - stream->body.size());
    stream->body.insert(stream->body.end(), octets, octets + taken);
    if (!http2_of(user_data).hold_request(*stream, taken)) return 0;
    stream->is_whole = stream->body.size() > tcp_size_max;
    if (stream->is_whole) http2_of(user_data).enqueue(*stream);
    return 0;
  }

  // Called after each complete frame. A request is whole at the end of its stream, or after its
  // headers if it is no POST.
  static int frame(Peer*, const Frame* frame, void* user_data) {
    if (frame->type != frame_headers && frame->type != frame_data) return 0;
    Http2::Stream* stream = http2_of(user_data).find(frame->stream);
    if (stream == nullptr || stream->is_whole) return 0;

    stream->is_whole = (frame->flags & flag_end_stream) != 0 || stream->method != "POST";
    // An unusual POST is queued before its body arrives, because it may be refused without it.
    if (stream->is_whole ||
        (frame->type == frame_headers && !http2_of(user_data).is_usual_post(*stream))) {
      http2_of(user_data).enqueue(*stream);
    }
    return 0;
  }

  static int close(Peer*, int32_t id, uint32_t, void* user_data) {
    if (Http2::Stream* stream = http2_of(user_data).find(id)) {
      http2_of(user_data).drop_request(*stream);
      http2_of(user_data).drop_reply(*stream);
    }
    http2_of(user_data).streams_.erase(id);
    return 0;
  }

  // Gives nghttp2 the next part of a response body.
  static ssize_t provide(Peer*, int32_t id, uint8_t* octets, size_t room, uint32_t* flags, void**,
                         void* user_data) {
    Http2::Stream* stream = http2_of(user_data).find(id);
    if (stream == nullptr) return skip_stream;

    const size_t size = std::min(room, stream->reply.size() - stream->sent);
    std::memcpy(octets, stream->reply.data() + stream->sent, size);
    stream->sent += size;
    if (stream->sent == stream->reply.size()) {
      *flags |= provided_all;
      http2_of(user_data).drop_reply(*stream);
    }
    return static_cast<ssize_t>(size);
  }
};

bool Http2::is_available() noexcept { return nghttp2().is_whole; }

Http2::Http2(std::string_view path) noexcept : path_(path) {
  const Nghttp2& library = nghttp2();
  Callbacks* callbacks = nullptr;
  has_failed_ = library.callbacks_new(&callbacks) != 0;
  if (has_failed_) return;

  library.on_begin(callbacks, Http2Callbacks::begin);
  library.on_field(callbacks, Http2Callbacks::field);
  library.on_invalid_field(callbacks, Http2Callbacks::ignore);
  library.on_data(callbacks, Http2Callbacks::data);
  library.on_frame(callbacks, Http2Callbacks::frame);
  library.on_close(callbacks, Http2Callbacks::close);

  if (library.server_new(&session_, callbacks, this) != 0) session_ = nullptr;
  library.callbacks_free(callbacks);
  has_failed_ = session_ == nullptr ||
                library.settings(session_, 0, own_settings, std::size(own_settings)) != 0;
}

Http2::~Http2() { nghttp2().session_free(session_); }

void Http2::receive(Bytes octets) noexcept {
  has_failed_ = has_failed_ || nghttp2().receive(session_, octets.data(), octets.size()) < 0;
}

bool Http2::send(std::vector<uint8_t>& octets) noexcept {
  const uint8_t* part = nullptr;
  // Runs until nghttp2 has nothing more (false), or a response body is complete (true).
  // `reply_octets_` falls at that moment.
  for (const size_t before = reply_octets_; !has_failed_;) {
    const ssize_t size = nghttp2().send(session_, &part);
    has_failed_ = size < 0;
    if (size <= 0) break;
    octets.insert(octets.end(), part, part + size);
    if (reply_octets_ != before) return true;
  }
  return false;
}

void Http2::go_away() noexcept {
  // The 0 is the error code NO_ERROR.
  if (!has_failed_) nghttp2().terminate(session_, 0);
}

void Http2::refuse_more() noexcept {
  if (!has_failed_)
    nghttp2().go_away(session_, 0, nghttp2().last_received(session_), 0, nullptr, 0);
}

bool Http2::has_ended() const noexcept {
  return has_failed_ ||
         (nghttp2().wants_read(session_) == 0 && nghttp2().wants_write(session_) == 0);
}

Http2::Stream* Http2::find(int32_t id) noexcept {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

void Http2::enqueue(Stream& stream) noexcept {
  if (!stream.is_queued) queue_.push_back(stream.id);
  stream.is_queued = true;
}

// Adds `octets` to the request's size. If the connection then holds too much, resets the stream and
// returns false.
bool Http2::hold_request(Stream& stream, size_t octets) noexcept {
  stream.request_octets += octets;
  request_octets_ += octets;
  if (request_octets_ <= request_octets_max) return true;

  drop_request(stream);
  stream.is_answered = true;
  nghttp2().reset(session_, 0, stream.id, enhance_your_calm);
  return false;
}

void Http2::drop_request(Stream& stream) noexcept {
  request_octets_ -= std::exchange(stream.request_octets, 0);
  // Unlike `clear`, the swap frees the memory.
  for (std::string* text : {&stream.method, &stream.target, &stream.content_type}) {
    std::string().swap(*text);
  }
  stream.body = std::vector<uint8_t>();
}

void Http2::drop_reply(Stream& stream) noexcept {
  reply_octets_ -= std::exchange(stream.reply, {}).size();
}

// Returns the oldest waiting request, or null. It drops queue entries whose stream was closed or
// answered meanwhile.
const HttpRequest* Http2::first() noexcept {
  for (; queue_at_ < queue_.size() && !has_failed_; queue_at_ += 1) {
    const Stream* stream = find(queue_[queue_at_]);
    if (stream != nullptr && !stream->is_answered) return stream;
  }
  queue_.clear();
  queue_at_ = 0;
  return nullptr;
}

void Http2::take() noexcept {
  last_taken_ = queue_[queue_at_++];
  find(last_taken_)->is_queued = false;
}

bool Http2::is_usual_post(const HttpRequest& request) const noexcept {
  return request.method == "POST" && request.target == path_ &&
         request.content_type == message_type;
}

// Takes the oldest request and returns its DNS message, if it is a usual POST or a GET of
// `path?dns=…`. Any other request stays queued for JavaScript, and the result is empty.
Bytes Http2::take_query() noexcept {
  const HttpRequest* request = first();
  if (request == nullptr || !request->is_whole) return {};

  std::vector<uint8_t>& message = find(request->id)->body;
  if (!is_usual_post(*request)) {
    constexpr std::string_view key = "?dns=";
    const std::string_view target = request->target;
    if (request->method != "GET" || !target.starts_with(path_)) return {};
    if (!target.substr(path_.size()).starts_with(key)) return {};
    message = from_base64url(target.substr(path_.size() + key.size()));
  }

  if (message.size() < header_size || message.size() > tcp_size_max) return {};
  take();
  return message;
}

void Http2::respond_with(Bytes answer) noexcept {
  const std::string age = "max-age=" + std::to_string(compute_max_age(answer));
  const HttpField ok[] = {
      {":status", "200"}, {"content-type", message_type}, {"cache-control", age}};
  const HttpField bad[] = {{":status", "400"}};
  respond(last_taken_, answer.empty() ? std::span<const HttpField>(bad) : ok, answer);
}

void Http2::respond(int32_t id, std::span<const HttpField> fields, Bytes body) noexcept {
  Stream* stream = find(id);
  if (stream == nullptr || stream->is_answered || has_failed_) return;

  stream->is_answered = true;
  stream->reply.assign(body.begin(), body.end());
  reply_octets_ += body.size();
  drop_request(*stream);

  NameValue headers[fields_max + 2];
  size_t count = 0;
  const auto add = [&headers, &count](std::string_view name, std::string_view value) {
    headers[count++] = {name.data(), value.data(), name.size(), value.size(), 0};
  };
  for (const auto& [name, value] : fields.first(std::min(fields.size(), fields_max)))
    add(name, value);
  const std::string length = std::to_string(body.size());
  add("content-length", length);
  add("date", date_now());

  const Provider provider = {nullptr, Http2Callbacks::provide};
  has_failed_ =
      nghttp2().respond(session_, id, headers, count, body.empty() ? nullptr : &provider) != 0;
}

}  // namespace azimuth
