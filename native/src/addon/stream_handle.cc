// SPDX-License-Identifier: Apache-2.0
#include "src/addon/stream_handle.hh"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "src/addon/kernel_handle.hh"

// Stable functions of libuv, which Node.js exports. The first field of a handle is a user pointer.
extern "C" {
size_t uv_handle_size(int type);
int uv_prepare_init(uv_loop_s* loop, void* handle);
int uv_prepare_start(void* handle, void (*before_wait)(void* handle));
int uv_idle_init(uv_loop_s* loop, void* handle);
int uv_idle_start(void* handle, void (*on_turn)(void* handle));
int uv_idle_stop(void* handle);
void uv_close(void* handle, void (*on_closed)(void* handle));
int uv_backend_fd(const uv_loop_s* loop);
int uv_backend_timeout(const uv_loop_s* loop);
void uv_update_time(uv_loop_s* loop);
void uv_walk(uv_loop_s* loop, void (*visit)(void* handle, void* argument), void* argument);
int uv_fileno(const void* handle, int* fd);
}

namespace azimuth {

namespace {

// UV_IDLE and UV_PREPARE of uv_handle_type.
constexpr int uv_idle_type = 6;
constexpr int uv_prepare_type = 9;
// The position of `hooks`, the object with the JavaScript callbacks, among the constructor's
// arguments.
constexpr uint32_t hooks_argument_index = 1;
// The longest wait, which applies if the event loop has no timer.
constexpr uint32_t wait_ms_max = 60'000;

// Reads a client address from the first two arguments: 16 octets and a family.
Address client_of(const Napi::CallbackInfo& info) {
  Address client;
  std::copy_n(octets_of(info[0]).begin(), sizeof client.octets, client.octets);
  client.family = static_cast<uint8_t>(uint32_of(info[1]));
  return client;
}

}  // namespace

// The libuv handles that tie the pump to the event loop. A Watch outlives its StreamHandle, because
// libuv closes handles in a later iteration, and a terminating thread waits for that.
struct StreamHandle::Watch {
  // Null after `stop`.
  StreamHandle* owner;
  // Calls the pump where the event loop would wait.
  void* prepare = std::malloc(uv_handle_size(uv_prepare_type));
  // While an idle handle is active, the event loop does not block. The pump blocks in its place.
  void* idle = std::malloc(uv_handle_size(uv_idle_type));
  uint32_t open_handles = 2;
  napi_async_cleanup_hook_handle cleanup = nullptr;

  ~Watch() {
    std::free(prepare);
    std::free(idle);
  }

  // The user pointer of a libuv handle, which points to its Watch.
  static Watch*& of(void* handle) noexcept { return *static_cast<Watch**>(handle); }
};

Napi::Function StreamHandle::define(Napi::Env env) {
  return DefineClass(env, "StreamPump",
                     {
                         StaticMethod<&StreamHandle::MemoryFor>("memoryFor"),
                         StaticMethod<&StreamHandle::Unacknowledged>("unacknowledged"),
                         InstanceMethod<&StreamHandle::Start>("start"),
                         InstanceMethod<&StreamHandle::Listen>("listen"),
                         InstanceMethod<&StreamHandle::Unlisten>("unlisten"),
                         InstanceMethod<&StreamHandle::Run>("run"),
                         InstanceMethod<&StreamHandle::Reply>("reply"),
                         InstanceMethod<&StreamHandle::GiveUp>("giveUp"),
                         InstanceMethod<&StreamHandle::Size>("size"),
                         InstanceMethod<&StreamHandle::Elsewhere>("elsewhere"),
                         InstanceMethod<&StreamHandle::Enter>("enter"),
                         InstanceMethod<&StreamHandle::Leave>("leave"),
                         InstanceMethod<&StreamHandle::IdleMs>("idleMs"),
                         InstanceMethod<&StreamHandle::CloseIdlest>("closeIdlest"),
                         InstanceMethod<&StreamHandle::ExpireIdlest>("expireIdlest"),
                         InstanceMethod<&StreamHandle::Sweep>("sweep"),
                         InstanceMethod<&StreamHandle::Close>("close"),
                     });
}

// Arguments: 0 kernel, 1 hooks, 2 slab, 3 memory for connections, 4 control words, 5 node settings,
// 6 networks of balancers, 7 sessions, 8 overload memory, 9 connection counts by client, 10
// options.
StreamHandle::StreamHandle(const Napi::CallbackInfo& info)
    : Napi::ObjectWrap<StreamHandle>(info),
      kernel_(&KernelHandle::Unwrap(info[0].As<Napi::Object>())->kernel()),
      sessions_(SessionsHandle::Unwrap(info[7].As<Napi::Object>())),
      slab_(octets_of(info[2])),
      answers_in_script_(info[1].As<Napi::Object>().Get("answer").IsFunction()) {
  for (size_t i = 0; i < std::size(arguments_); i += 1) {
    arguments_[i] = Napi::Persistent(info[i].As<Napi::Object>());
  }
  napi_get_uv_event_loop(info.Env(), &loop_);

  auto control = info[4].As<Napi::Int32Array>();
  const std::span<uint8_t> balancers = octets_of(info[6]);
  auto overload = info[8].As<Napi::Uint32Array>();
  const std::span<uint8_t> admitted = octets_of(info[9]);

  const auto options = info[10].As<Napi::Object>();
  const StreamSettings settings = {
      .reader = uint32_of(options.Get("reader")),
      .connections_max = uint32_of(options.Get("connectionsMax")),
      .queued_octets_max = uint32_of(options.Get("queuedOctetsMax")),
      .admission = {.per_client_max = uint32_of(options.Get("connectionsPerClientMax")),
                    .per_prefix_max = uint32_of(options.Get("connectionsPerPrefixMax")),
                    .prefix_v4 = uint32_of(options.Get("prefixV4")),
                    .prefix_v6 = uint32_of(options.Get("prefixV6")),
                    .seed = uint32_of(options.Get("seed")),
                    .threads = uint32_of(options.Get("threads")),
                    .thread = uint32_of(options.Get("thread"))},
      .admitted = {reinterpret_cast<Admission::Entry*>(admitted.data()),
                   admitted.size() / sizeof(Admission::Entry)},
      .balancers = {reinterpret_cast<const AllowRow*>(balancers.data()),
                    balancers.size() / sizeof(AllowRow)},
      .settings_sequence = info[5].As<Napi::Int32Array>().Data(),
      .overload = {overload.Data(), overload.ElementLength()},
  };

  const ControlWords words(reinterpret_cast<uint32_t*>(control.Data()), control.ElementLength());
  pump_.emplace(*kernel_, static_cast<StreamHooks&>(*this), slab_, octets_of(info[3]), words,
                settings);
}

Napi::Value StreamHandle::MemoryFor(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(),
                           static_cast<double>(StreamPump::memory_for(uint32_of(info[0]))));
}

// unacknowledged(fd): the octets in a socket's send queue that the client has not acknowledged.
Napi::Value StreamHandle::Unacknowledged(const Napi::CallbackInfo& info) {
  int octets = 0;
  ioctl(info[0].As<Napi::Number>().Int32Value(), SIOCOUTQ, &octets);
  return Napi::Number::New(info.Env(), octets);
}

// start(): ties the pump to the event loop; false on failure. In each iteration the loop then calls
// `take_turn`, which calls the JavaScript hook `turn`, which calls `Run`.
Napi::Value StreamHandle::Start(const Napi::CallbackInfo& info) {
  watch_ = new Watch{this};
  if (watch_->prepare == nullptr || watch_->idle == nullptr ||
      !pump_->yield_to(uv_backend_fd(loop_))) {
    delete std::exchange(watch_, nullptr);
    return Napi::Boolean::New(info.Env(), false);
  }

  uv_prepare_init(loop_, watch_->prepare);
  uv_idle_init(loop_, watch_->idle);
  Watch::of(watch_->prepare) = Watch::of(watch_->idle) = watch_;

  // Stops the pump when the thread ends.
  const auto on_end = [](napi_async_cleanup_hook_handle, void* watch) {
    if (StreamHandle* owner = static_cast<Watch*>(watch)->owner; owner != nullptr) owner->stop();
  };
  napi_add_async_cleanup_hook(info.Env(), on_end, watch_, &watch_->cleanup);
  uv_prepare_start(watch_->prepare, [](void* prepare) { Watch::of(prepare)->owner->take_turn(); });
  // Prevents garbage collection, because the event loop points to this object.
  Ref();
  return Napi::Boolean::New(info.Env(), true);
}

// Closes the pump and both libuv handles. The handle that closes last deletes the Watch.
void StreamHandle::stop() noexcept {
  if (Watch* watch = std::exchange(watch_, nullptr)) {
    watch->owner = nullptr;
    for (void* handle : {watch->prepare, watch->idle}) {
      uv_close(handle, [](void* closed) {
        if (--Watch::of(closed)->open_handles != 0) return;
        napi_remove_async_cleanup_hook(Watch::of(closed)->cleanup);
        delete Watch::of(closed);
      });
    }
  }
  pump_->close();
}

// Calls the hook `turn`. Uses plain Node-API, because node-addon-api aborts the process if the
// thread is terminating.
void StreamHandle::take_turn() noexcept {
  const napi_env env = Env();
  const Napi::HandleScope scope(env);
  napi_value hooks = nullptr;
  napi_value function = nullptr;
  napi_value error = nullptr;
  napi_get_reference_value(env, arguments_[hooks_argument_index], &hooks);
  if (napi_get_named_property(env, hooks, "turn", &function) != napi_ok) return;
  if (napi_make_callback(env, nullptr, hooks, function, 0, nullptr, nullptr) == napi_ok) return;

  bool is_thrown = false;
  napi_is_exception_pending(env, &is_thrown);
  if (is_thrown && napi_get_and_clear_last_exception(env, &error) == napi_ok) {
    napi_fatal_exception(env, error);
  }
}

// Calls a JavaScript hook. The result is empty if the thread is terminating, or after an exception,
// which `run` throws when it returns.
Napi::Value StreamHandle::call(const char* hook,
                               std::initializer_list<napi_value> arguments) noexcept {
  napi_value hooks = nullptr;
  napi_value function = nullptr;
  napi_value result = nullptr;
  napi_get_reference_value(Env(), arguments_[hooks_argument_index], &hooks);
  if (napi_get_named_property(Env(), hooks, hook, &function) == napi_ok &&
      napi_call_function(Env(), hooks, function, arguments.size(), arguments.begin(), &result) ==
          napi_ok) {
    return {Env(), result};
  }
  pump_->end_turn();
  return {};
}

// Has JavaScript refresh the kernel's settings.
void StreamHandle::follow() noexcept {
  const Napi::HandleScope scope(Env());
  call("follow", {});
}

void StreamHandle::answer(uint32_t root) noexcept {
  // The slab has a single slot, so offset and stride are 0.
  if (!answers_in_script_) return answer_batch(*kernel_, root, slab_, 0, 0, 1);
  const Napi::HandleScope scope(Env());
  call("answer", {Napi::Number::New(Env(), root)});
  // The event loop must run to finish and send a sample.
  pump_->end_turn();
}

// Whether a client over its limits may have another connection. `of_network` is the number of
// connections from its network.
bool StreamHandle::is_secondary(const Address& client, uint32_t of_network) noexcept {
  const Napi::HandleScope scope(Env());
  const Napi::Value result =
      call("isSecondary", {copy_of(Env(), client.octets), Napi::Number::New(Env(), client.family),
                           Napi::Number::New(Env(), of_network)});
  bool is_allowed = false;
  return !result.IsEmpty() && napi_get_value_bool(Env(), result, &is_allowed) == napi_ok &&
         is_allowed;
}

void StreamHandle::make_room() noexcept {
  const Napi::HandleScope scope(Env());
  call("makeRoom", {});
  // The hook may have closed a socket of the event loop.
  pump_->end_turn();
}

Session* StreamHandle::open_session(Role role) noexcept {
  return sessions_->create(role == Role::Https);
}

uint32_t StreamHandle::pass_slow(uint32_t number) noexcept {
  const Napi::HandleScope scope(Env());
  const Napi::Value result = call("passSlow", {Napi::Number::New(Env(), number)});
  // The hook may have set a timer.
  pump_->end_turn();
  uint32_t id = 0;
  if (!result.IsEmpty()) napi_get_value_uint32(Env(), result, &id);
  return id;
}

void StreamHandle::hand_over(const Handover& handover) noexcept {
  const Napi::Env env = Env();
  const Napi::HandleScope scope(env);
  const auto to_number = [env](double value) -> napi_value {
    return Napi::Number::New(env, value);
  };
  const auto to_ms = [to_number](uint64_t ns) { return to_number(static_cast<double>(ns) / 1e6); };

  const uint32_t session = sessions_->adopt(handover.session);
  pump_->end_turn();
  // `socketOf` wraps the descriptor in a Node.js socket. It is a call of its own, which closes
  // nothing. So if it fails, the descriptor is still open, and must be closed here unless the event
  // loop has taken it.
  const Napi::Value socket = call("socketOf", {to_number(handover.fd)});
  if (socket.IsEmpty()) {
    if (!is_in_loop(handover.fd)) ::close(handover.fd);
    return;
  }

  call("handOver",
       {socket, to_number(static_cast<uint8_t>(handover.role)), to_number(session),
        copy_of(env, handover.client.octets), to_number(handover.client.family),
        to_number(handover.client.port), to_ms(handover.age_ns), to_ms(handover.idle_ns),
        copy_of(env, handover.unsent), copy_of(env, handover.unread),
        Napi::Boolean::New(env, handover.is_slow), to_number(handover.awaited)});
}

// Whether the event loop owns the descriptor. If so, it closes it when the thread ends.
bool StreamHandle::is_in_loop(int fd) noexcept {
  const auto clear_if_equal = [](void* handle, void* wanted) {
    int handle_fd = -1;
    if (uv_fileno(handle, &handle_fd) == 0 && handle_fd == *static_cast<int*>(wanted)) {
      *static_cast<int*>(wanted) = -1;
    }
  };
  uv_walk(loop_, clear_if_equal, &fd);
  return fd == -1;
}

Napi::Value StreamHandle::Listen(const Napi::CallbackInfo& info) {
  const int fd = info[0].As<Napi::Number>().Int32Value();
  return Napi::Number::New(info.Env(), pump_->listen(fd, static_cast<Role>(uint32_of(info[1]))));
}

void StreamHandle::Unlisten(const Napi::CallbackInfo& info) {
  pump_->unlisten(info[0].As<Napi::Number>().Int32Value());
}

// run(others): serves connections for as long as the event loop would have waited. `others` is the
// number of the thread's connections outside the pump.
void StreamHandle::Run(const Napi::CallbackInfo& info) {
  if (watch_ == nullptr) return;
  // With the idle handle active, the timeout below would always be 0.
  uv_idle_stop(watch_->idle);
  uv_update_time(loop_);
  // The timeout is 0 while the loop has work, or descriptors that it has yet to register. Without a
  // timer it is -1, which becomes the largest number here, so that wait_ms_max applies.
  const auto wait_ms = static_cast<uint32_t>(uv_backend_timeout(loop_));
  uv_idle_start(watch_->idle, [](void*) {});
  pump_->run(uint32_of(info[0]), std::min(wait_ms, wait_ms_max));
}

// reply(connection, id, message)
void StreamHandle::Reply(const Napi::CallbackInfo& info) {
  pump_->reply(uint32_of(info[0]), uint32_of(info[1]), octets_of(info[2]));
}

// giveUp(connection, id)
void StreamHandle::GiveUp(const Napi::CallbackInfo& info) {
  pump_->give_up(uint32_of(info[0]), uint32_of(info[1]));
}

Napi::Value StreamHandle::Size(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), pump_->size());
}

// elsewhere(): the number of connections of the other threads.
Napi::Value StreamHandle::Elsewhere(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), pump_->elsewhere());
}

// enter(octets, family): counts a connection of this client, if its limits allow another.
Napi::Value StreamHandle::Enter(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), pump_->enter(client_of(info)));
}

void StreamHandle::Leave(const Napi::CallbackInfo& info) { pump_->leave(client_of(info)); }

Napi::Value StreamHandle::IdleMs(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(pump_->idle_ns()) / 1e6);
}

void StreamHandle::CloseIdlest(const Napi::CallbackInfo&) { pump_->close_idlest(); }

Napi::Value StreamHandle::ExpireIdlest(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), pump_->expire_idlest());
}

// sweep(ageMs): closes the connections older than that, and returns their number.
Napi::Value StreamHandle::Sweep(const Napi::CallbackInfo& info) {
  const double age_ms = info[0].As<Napi::Number>().DoubleValue();
  return Napi::Number::New(info.Env(), pump_->sweep(static_cast<uint64_t>(age_ms * 1e6)));
}

void StreamHandle::Close(const Napi::CallbackInfo&) { stop(); }

}  // namespace azimuth
