// SPDX-License-Identifier: Apache-2.0
#include "src/stream_handle.hh"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>

#include "src/kernel_handle.hh"

// Of libuv, which Node exports and keeps stable. A handle begins with a pointer for its user.
extern "C" {
size_t uv_handle_size(int type);
int uv_poll_init(uv_loop_s* loop, void* handle, int fd);
int uv_poll_start(void* handle, int events, void (*on_ready)(void* handle, int status, int events));
void uv_close(void* handle, void (*on_closed)(void* handle));
}

namespace azimuth {

namespace {

constexpr int uv_poll_type = 8;
constexpr int uv_readable = 1;
constexpr uint32_t given_hooks = 1;

uint32_t number(const Napi::Value& value) { return value.As<Napi::Number>().Uint32Value(); }

std::span<uint8_t> octets_of(const Napi::Value& value) {
  auto array = value.As<Napi::Uint8Array>();
  return {array.Data(), array.ElementLength()};
}

// From 16 octets and a family.
Address client_of(const Napi::CallbackInfo& info) {
  Address client;
  std::copy_n(octets_of(info[0]).begin(), sizeof client.octets, client.octets);
  client.family = static_cast<uint8_t>(number(info[1]));
  return client;
}

// Null if the thread is being ended. Then no hook is called either.
napi_value copy_of(Napi::Env env, std::span<const uint8_t> octets) {
  napi_value copy = nullptr;
  const void* data = octets.empty() ? static_cast<const void*>("") : octets.data();
  napi_create_buffer_copy(env, octets.size(), data, nullptr, &copy);
  return copy;
}

}  // namespace

// Outlives the handle: libuv closes in a later turn, and a thread that is ended waits for that.
struct StreamHandle::Watch {
  StreamHandle* owner;
  void* poll;
  napi_async_cleanup_hook_handle cleanup;

  static Watch*& of(void* poll) noexcept { return *static_cast<Watch**>(poll); }
};

Napi::Function StreamHandle::define(Napi::Env env) {
  return DefineClass(env, "StreamPump",
                     {StaticMethod<&StreamHandle::MemoryFor>("memoryFor"),
                      InstanceMethod<&StreamHandle::Start>("start"),
                      InstanceMethod<&StreamHandle::Listen>("listen"),
                      InstanceMethod<&StreamHandle::Unlisten>("unlisten"),
                      InstanceMethod<&StreamHandle::Run>("run"),
                      InstanceMethod<&StreamHandle::Size>("size"),
                      InstanceMethod<&StreamHandle::Enter>("enter"),
                      InstanceMethod<&StreamHandle::Leave>("leave"),
                      InstanceMethod<&StreamHandle::IdleMs>("idleMs"),
                      InstanceMethod<&StreamHandle::CloseIdlest>("closeIdlest"),
                      InstanceMethod<&StreamHandle::Sweep>("sweep"),
                      InstanceMethod<&StreamHandle::Close>("close")});
}

StreamHandle::StreamHandle(const Napi::CallbackInfo& info)
    : Napi::ObjectWrap<StreamHandle>(info),
      kernel_(&KernelHandle::Unwrap(info[0].As<Napi::Object>())->kernel()),
      slab_(octets_of(info[2])),
      answers_in_script_(info[1].As<Napi::Object>().Get("answer").IsFunction()) {
  for (uint32_t i = 0; i < 5; i += 1) given_[i] = Napi::Persistent(info[i].As<Napi::Object>());
  auto control = info[4].As<Napi::Int32Array>();
  const auto given = info[5].As<Napi::Object>();
  const StreamSettings settings = {
      .reader = number(given.Get("reader")),
      .connections_max = number(given.Get("connectionsMax")),
      .admission = {.per_client_max = number(given.Get("connectionsPerClientMax")),
                    .per_prefix_max = number(given.Get("connectionsPerPrefixMax")),
                    .prefix_v4 = number(given.Get("prefixV4")),
                    .prefix_v6 = number(given.Get("prefixV6")),
                    .seed = number(given.Get("seed"))},
  };
  const ControlWords words(reinterpret_cast<uint32_t*>(control.Data()), control.ElementLength());
  pump_.emplace(*kernel_, static_cast<StreamHooks&>(*this), slab_, octets_of(info[3]), words,
                settings);
}

Napi::Value StreamHandle::MemoryFor(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(StreamPump::memory_for(number(info[0]))));
}

Napi::Value StreamHandle::Start(const Napi::CallbackInfo& info) {
  uv_loop_s* loop = nullptr;
  napi_get_uv_event_loop(info.Env(), &loop);
  void* poll = std::calloc(1, uv_handle_size(uv_poll_type));
  if (poll == nullptr || pump_->fd() < 0 || uv_poll_init(loop, poll, pump_->fd()) != 0) {
    std::free(poll);
    return Napi::Boolean::New(info.Env(), false);
  }
  watch_ = Watch::of(poll) = new Watch{this, poll, nullptr};
  const auto on_end = [](napi_async_cleanup_hook_handle, void* watch) {
    if (StreamHandle* owner = static_cast<Watch*>(watch)->owner; owner != nullptr) owner->stop();
  };
  napi_add_async_cleanup_hook(info.Env(), on_end, watch_, &watch_->cleanup);
  uv_poll_start(poll, uv_readable, [](void* ready, int, int) { Watch::of(ready)->owner->on_ready(); });
  // The event loop points to it.
  Ref();
  return Napi::Boolean::New(info.Env(), true);
}

void StreamHandle::stop() noexcept {
  if (watch_ != nullptr) {
    watch_->owner = nullptr;
    uv_close(watch_->poll, [](void* poll) {
      napi_remove_async_cleanup_hook(Watch::of(poll)->cleanup);
      delete Watch::of(poll);
      std::free(poll);
    });
    watch_ = nullptr;
  }
  pump_->close();
}

// Not by node-addon-api, which aborts the process if the thread is being ended.
void StreamHandle::on_ready() noexcept {
  const napi_env env = Env();
  const Napi::HandleScope scope(env);
  napi_value hooks = nullptr;
  napi_value function = nullptr;
  napi_value error = nullptr;
  napi_get_reference_value(env, given_[given_hooks], &hooks);
  if (napi_get_named_property(env, hooks, "ready", &function) != napi_ok) return;
  if (napi_make_callback(env, nullptr, hooks, function, 0, nullptr, nullptr) == napi_ok) return;
  bool is_thrown = false;
  napi_is_exception_pending(env, &is_thrown);
  if (is_thrown && napi_get_and_clear_last_exception(env, &error) == napi_ok) {
    napi_fatal_exception(env, error);
  }
}

// Empty after an exception, which `run` throws when it has ended.
Napi::Value StreamHandle::call(const char* hook,
                               std::initializer_list<napi_value> arguments) noexcept {
  napi_value hooks = nullptr;
  napi_value function = nullptr;
  napi_value result = nullptr;
  napi_get_reference_value(Env(), given_[given_hooks], &hooks);
  if (napi_get_named_property(Env(), hooks, hook, &function) != napi_ok) return {};
  const napi_status status =
      napi_call_function(Env(), hooks, function, arguments.size(), arguments.begin(), &result);
  return status == napi_ok ? Napi::Value(Env(), result) : Napi::Value();
}

void StreamHandle::answer(uint32_t root) noexcept {
  if (!answers_in_script_) return answer_batch(*kernel_, root, slab_, 0, 0, 1);
  const Napi::HandleScope scope(Env());
  call("answer", {Napi::Number::New(Env(), root)});
}

bool StreamHandle::is_secondary(const Address& client, uint32_t of_network) noexcept {
  const Napi::HandleScope scope(Env());
  const Napi::Value result =
      call("isSecondary", {copy_of(Env(), client.octets), Napi::Number::New(Env(), client.family),
                           Napi::Number::New(Env(), of_network)});
  bool is_so = false;
  return !result.IsEmpty() && napi_get_value_bool(Env(), result, &is_so) == napi_ok && is_so;
}

void StreamHandle::make_room() noexcept {
  const Napi::HandleScope scope(Env());
  call("makeRoom", {});
}

void StreamHandle::hand_over(const Handover& handover) noexcept {
  const Napi::Env env = Env();
  const Napi::HandleScope scope(env);
  const auto of = [env](double value) -> napi_value { return Napi::Number::New(env, value); };
  call("handOver", {of(handover.fd), copy_of(env, handover.client.octets),
                    of(handover.client.family), of(handover.client.port),
                    of(static_cast<double>(handover.age_ns) / 1e6), copy_of(env, handover.unsent),
                    copy_of(env, handover.unread), Napi::Boolean::New(env, handover.is_slow)});
}

Napi::Value StreamHandle::Listen(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), pump_->listen(info[0].As<Napi::Number>().Int32Value()));
}

void StreamHandle::Unlisten(const Napi::CallbackInfo& info) {
  pump_->unlisten(info[0].As<Napi::Number>().Int32Value());
}

void StreamHandle::Run(const Napi::CallbackInfo& info) { pump_->run(number(info[0])); }

Napi::Value StreamHandle::Size(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), pump_->size());
}

Napi::Value StreamHandle::Enter(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), pump_->enter(client_of(info)));
}

void StreamHandle::Leave(const Napi::CallbackInfo& info) { pump_->leave(client_of(info)); }

Napi::Value StreamHandle::IdleMs(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(pump_->idle_ns()) / 1e6);
}

void StreamHandle::CloseIdlest(const Napi::CallbackInfo&) { pump_->close_idlest(); }

Napi::Value StreamHandle::Sweep(const Napi::CallbackInfo& info) {
  const double age_ms = info[0].As<Napi::Number>().DoubleValue();
  return Napi::Number::New(info.Env(), pump_->sweep(static_cast<uint64_t>(age_ms * 1e6)));
}

void StreamHandle::Close(const Napi::CallbackInfo&) { stop(); }

}  // namespace azimuth
