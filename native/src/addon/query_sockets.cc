// SPDX-License-Identifier: Apache-2.0
#include "src/addon/query_sockets.hh"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <set>
#include <span>

#include "src/addon/sessions_handle.hh"
#include "src/udp/socket.hh"

// Stable functions of libuv, which Node.js exports. The first field of a handle is a user pointer.
extern "C" {
size_t uv_handle_size(int type);
int uv_poll_init(uv_loop_s* loop, void* handle, int fd);
int uv_poll_start(void* handle, int events, void (*on_event)(void* handle, int status, int events));
void uv_ref(void* handle);
void uv_unref(void* handle);
void uv_close(void* handle, void (*on_closed)(void* handle));
}

namespace azimuth {

namespace {

// UV_POLL of uv_handle_type, and UV_READABLE.
constexpr int uv_poll_type = 8;
constexpr int uv_readable = 1;
constexpr int events_max = 64;

// The sockets share one epoll, which the event loop watches. It lives until its thread ends, and
// keeps the thread alive while a socket is open.
class QuerySockets : public Napi::ObjectWrap<QuerySockets> {
 public:
  // new QuerySockets(buffer: Uint8Array, onDatagram(descriptor, size)): each datagram is read into
  // `buffer`. A size of -1 is an error of the network.
  explicit QuerySockets(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<QuerySockets>(info),
        buffer_(octets_of(info[0])),
        buffer_owner_(Napi::Persistent(info[0].As<Napi::Object>())),
        on_datagram_(Napi::Persistent(info[1].As<Napi::Function>())) {}

  // open(address: Uint8Array, port): a descriptor, or -1. The system draws its port.
  Napi::Value Open(const Napi::CallbackInfo& info) {
    const std::span<uint8_t> octets = octets_of(info[0]);
    Address to = {.port = static_cast<uint16_t>(uint32_of(info[1]))};
    to.family = octets.size() == 4 ? 4 : 6;
    std::copy(octets.begin(), octets.end(), to.octets);

    const int fd = poll_fd_ >= 0 || start() ? open_connected(to) : -1;
    if (fd < 0) return Napi::Number::New(Env(), -1);
    epoll_event event = {EPOLLIN, {.fd = fd}};
    if (epoll_ctl(poll_fd_, EPOLL_CTL_ADD, fd, &event) != 0) {
      ::close(fd);
      return Napi::Number::New(Env(), -1);
    }

    open_.insert(fd);
    uv_ref(handle_);
    return Napi::Number::New(Env(), fd);
  }

  // send(descriptor, query: Uint8Array): false after an error. A full queue only loses the query.
  Napi::Value Send(const Napi::CallbackInfo& info) {
    const std::span<uint8_t> query = octets_of(info[1]);
    const ssize_t sent = send(static_cast<int>(uint32_of(info[0])), query.data(), query.size(), 0);
    return Napi::Boolean::New(Env(), sent >= 0 || errno == EAGAIN);
  }

  // close(descriptor)
  void Close(const Napi::CallbackInfo& info) {
    const auto fd = static_cast<int>(uint32_of(info[0]));
    if (open_.erase(fd) == 0) return;
    // A child process has the socket until its `exec`, and would keep it in the epoll.
    epoll_ctl(poll_fd_, EPOLL_CTL_DEL, fd, nullptr);
    ::close(fd);
    if (open_.empty()) uv_unref(handle_);
  }

 private:
  static QuerySockets*& of(void* handle) noexcept { return *static_cast<QuerySockets**>(handle); }

  bool start() noexcept {
    const int fd = epoll_create1(EPOLL_CLOEXEC);
    if (fd < 0) return false;
    uv_loop_s* loop = nullptr;
    napi_get_uv_event_loop(Env(), &loop);
    handle_ = std::malloc(uv_handle_size(uv_poll_type));
    if (handle_ == nullptr || uv_poll_init(loop, handle_, fd) != 0) {
      std::free(handle_);
      ::close(fd);
      return false;
    }

    poll_fd_ = fd;
    of(handle_) = this;
    uv_poll_start(handle_, uv_readable, [](void* handle, int, int) { of(handle)->receive(); });
    uv_unref(handle_);
    // Prevents garbage collection, because the event loop points to this object.
    Ref();
    const auto on_end = [](napi_async_cleanup_hook_handle, void* self) {
      static_cast<QuerySockets*>(self)->stop();
    };
    napi_add_async_cleanup_hook(Env(), on_end, this, &cleanup_);
    return true;
  }

  // The handle is closed in a later iteration of the loop, when this object may be gone. So its user
  // pointer then holds the hook, for which the ending thread waits.
  void stop() noexcept {
    *static_cast<napi_async_cleanup_hook_handle*>(handle_) = cleanup_;
    uv_close(handle_, [](void* handle) {
      napi_remove_async_cleanup_hook(*static_cast<napi_async_cleanup_hook_handle*>(handle));
      std::free(handle);
    });
    for (const int fd : open_) ::close(fd);
    open_.clear();
    ::close(poll_fd_);
  }

  void receive() noexcept {
    std::array<epoll_event, events_max> events;
    const int count = epoll_wait(poll_fd_, events.data(), events_max, 0);
    for (int i = 0; i < count; i += 1) {
      const int fd = events[static_cast<size_t>(i)].data.fd;
      // An earlier callback may have closed it, or opened another with its number.
      if (!open_.contains(fd)) continue;
      const ssize_t size = recv(fd, buffer_.data(), buffer_.size(), 0);
      if (size >= 0 || (errno != EAGAIN && errno != EINTR)) report(fd, static_cast<int>(size));
    }
  }

  // Uses plain Node-API, because node-addon-api aborts the process if the thread is terminating.
  void report(int fd, int size) noexcept {
    const napi_env env = Env();
    const Napi::HandleScope scope(env);
    napi_value function = nullptr;
    napi_value arguments[2] = {};
    napi_get_reference_value(env, on_datagram_, &function);
    napi_create_int32(env, fd, &arguments[0]);
    napi_create_int32(env, size, &arguments[1]);
    if (napi_make_callback(env, nullptr, function, function, 2, arguments, nullptr) == napi_ok)
      return;

    bool is_thrown = false;
    napi_value error = nullptr;
    napi_is_exception_pending(env, &is_thrown);
    if (is_thrown && napi_get_and_clear_last_exception(env, &error) == napi_ok) {
      napi_fatal_exception(env, error);
    }
  }

  std::span<uint8_t> buffer_;
  Napi::ObjectReference buffer_owner_;
  Napi::FunctionReference on_datagram_;
  std::set<int> open_;
  int poll_fd_ = -1;
  void* handle_ = nullptr;
  napi_async_cleanup_hook_handle cleanup_ = nullptr;
};

}  // namespace

Napi::Function define_query_sockets(Napi::Env env) {
  return QuerySockets::DefineClass(env, "QuerySockets",
                                   {
                                       QuerySockets::InstanceMethod<&QuerySockets::Open>("open"),
                                       QuerySockets::InstanceMethod<&QuerySockets::Send>("send"),
                                       QuerySockets::InstanceMethod<&QuerySockets::Close>("close"),
                                   });
}

}  // namespace azimuth
