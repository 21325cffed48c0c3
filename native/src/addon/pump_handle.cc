// SPDX-License-Identifier: Apache-2.0
#include "src/addon/pump_handle.hh"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <map>
#include <mutex>
#include <span>

#include "src/udp/cpus.hh"
#include "src/addon/kernel_handle.hh"

// A stable function of libuv, which Node.js exports. Declaring it here saves the libuv headers.
extern "C" int uv_backend_fd(const struct uv_loop_s* loop);

namespace azimuth {

namespace {

// Returns a descriptor that is readable when the thread's event loop has work, such as a message.
int loop_descriptor(Napi::Env env) {
  uv_loop_s* loop = nullptr;
  return napi_get_uv_event_loop(env, &loop) == napi_ok ? uv_backend_fd(loop) : -1;
}

template <typename T>
T read_setting(const Napi::Object& settings, const char* name) {
  return static_cast<T>(settings.Get(name).As<Napi::Number>().Int64Value());
}

// The JavaScript function that answers a batch, and its `this`.
struct ScriptCall {
  napi_env env;
  napi_value self;
  napi_value function;
};

// Answers `count` slots from slot `first` on, from the table at `root`, by calling JavaScript.
// Returns false if the call throws.
bool answer_in_script(void* context, uint32_t root, uint32_t first, uint32_t count) noexcept {
  const auto& call = *static_cast<ScriptCall*>(context);
  // One scope per batch, or handles would pile up until the pump returns.
  Napi::HandleScope scope(call.env);
  const napi_value arguments[] = {Napi::Number::New(call.env, count),
                                  Napi::Number::New(call.env, root),
                                  Napi::Number::New(call.env, first)};
  napi_value result = nullptr;
  return napi_call_function(call.env, call.self, call.function, 3, arguments, &result) == napi_ok;
}

// The context of `answer_in_kernel`.
struct KernelCall {
  Kernel& kernel;
  Pump& pump;
  std::span<uint8_t> slab;
};

// Answers a batch natively. Requests for the slow path are queued.
bool answer_in_kernel(void* context, uint32_t root, uint32_t first, uint32_t count) noexcept {
  const auto& call = *static_cast<KernelCall*>(context);
  const size_t at = size_t{first} * slot_stride;
  answer_batch(call.kernel, root, call.slab, at, slot_stride, count);
  call.pump.keep_slow(first, count);
  return true;
}

Address address_of(Napi::Value octets, Napi::Value family, Napi::Value port) {
  const auto bytes = octets.As<Napi::Uint8Array>();
  Address address;
  address.family = static_cast<uint8_t>(family.As<Napi::Number>().Uint32Value());
  address.port = static_cast<uint16_t>(port.As<Napi::Number>().Uint32Value());
  for (size_t i = 0; i < bytes.ElementLength(); i += 1) address.octets[i] = bytes[i];
  return address;
}

// Returns the bound port, or [errno, description] after a failure.
Napi::Value outcome_of(Napi::Env env, const OpenFailure& failure, uint16_t bound) {
  if (failure.error == 0) return Napi::Number::New(env, bound);
  Napi::Array refusal = Napi::Array::New(env, 2);
  refusal.Set(0u, Napi::Number::New(env, failure.error));
  refusal.Set(1u, Napi::String::New(env, failure.what));
  return refusal;
}

// The open sockets of all pumps, by key. A descriptor would not do as a key, since its number is
// used again. Nor would a duplicate, which would receive queries after its pump has ended.
struct SharedSockets {
  std::mutex mutex;
  std::map<uint32_t, const Socket*> by_key;
  uint32_t last_key = 0;
};

// It is never destroyed, because threads may still run while the process exits.
SharedSockets& shared_sockets() {
  static auto* sockets = new SharedSockets;
  return *sockets;
}

}  // namespace

Napi::Value send_datagram(const Napi::CallbackInfo& info) {
  const uint32_t key = info[0].As<Napi::Number>().Uint32Value();
  const uint8_t* octets = info[1].As<Napi::Uint8Array>().Data();
  const auto& slot = *reinterpret_cast<const PacketSlot*>(octets);
  Address to = {.port = slot.port, .family = slot.family};
  std::copy_n(octets + offsetof(PacketSlot, client), sizeof to.octets, to.octets);

  SharedSockets& shared = shared_sockets();
  const std::lock_guard lock(shared.mutex);
  const auto found = shared.by_key.find(key);
  if (found == shared.by_key.end()) return Napi::Number::New(info.Env(), EBADF);
  const int error = found->second->send(to, {octets + sizeof(PacketSlot), slot.size_out});
  return Napi::Number::New(info.Env(), error);
}

Napi::Function PumpHandle::define(Napi::Env env) {
  return DefineClass(env, "Pump",
                     {
                         InstanceMethod<&PumpHandle::Add>("add"),
                         InstanceMethod<&PumpHandle::Adopt>("adopt"),
                         InstanceMethod<&PumpHandle::Descriptor>("descriptor"),
                         InstanceMethod<&PumpHandle::OpenPipe>("openPipe"),
                         InstanceMethod<&PumpHandle::ClosePipe>("closePipe"),
                         InstanceMethod<&PumpHandle::Run>("run"),
                         InstanceMethod<&PumpHandle::KeepSlow>("keepSlow"),
                         InstanceMethod<&PumpHandle::TakeSlow>("takeSlow"),
                         InstanceMethod<&PumpHandle::Send>("send"),
                         InstanceMethod<&PumpHandle::Finish>("finish"),
                         InstanceMethod<&PumpHandle::SentAgo>("sentAgo"),
                         InstanceMethod<&PumpHandle::Close>("close"),
                     });
}

PumpHandle::PumpHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<PumpHandle>(info) {
  auto slab = info[0].As<Napi::Uint8Array>();
  auto control = info[1].As<Napi::Int32Array>();
  auto counters = info[2].As<Napi::Float64Array>();
  auto overload = info[3].As<Napi::Uint32Array>();
  auto node_settings = info[4].As<Napi::Int32Array>();
  const auto options = info[5].As<Napi::Object>();
  // Keeps the five arrays alive, because the pump points into them.
  for (uint32_t i = 0; i < 5; i += 1) memories_[i] = Napi::Persistent(info[i].As<Napi::Object>());
  slab_ = std::span(slab.Data(), slab.ElementLength());

  PumpSettings settings;
  settings.reader = read_setting<uint32_t>(options, "reader");
  settings.seed = read_setting<uint32_t>(options, "seed");
  settings.spin_us = read_setting<uint32_t>(options, "spinMicros");
  settings.loop_fd = loop_descriptor(info.Env());
  settings.socket.buffer_octets = read_setting<int>(options, "bufferOctets");
  settings.socket.incoming_cpu = read_setting<int>(options, "incomingCpu");
  settings.socket.spread_workers = read_setting<uint32_t>(options, "spreadWorkers");
  settings.socket.busy_poll_us = read_setting<int>(options, "busyPollMicros");
  settings.triage = {{overload.Data(), overload.ElementLength()},
                     {node_settings.Data(), node_settings.ElementLength()}};
  // After each batch, the pump passes the time to the pacer (pacer.hh).
  settings.observer = {
      [](void* pacer, uint64_t now) noexcept { static_cast<Pacer*>(pacer)->note(now); }, &pacer_};

  // JavaScript passes the control words as signed, and the pump reads them as unsigned.
  auto* words = reinterpret_cast<uint32_t*>(control.Data());
  pump_.emplace(slab_, ControlWords(words, control.ElementLength()),
                std::span(counters.Data(), counters.ElementLength()), settings);
  // Asks for short time slices for the pump's thread, on which this constructor runs. If the system
  // refuses, some answers are merely delayed.
  shorten_slice();
}

Napi::Value PumpHandle::Add(const Napi::CallbackInfo& info) {
  const Address address = address_of(info[0], info[1], info[2]);
  uint16_t bound = 0;
  const OpenFailure failure = pump_->add(address, bound);
  if (failure.error == 0) share();
  return outcome_of(info.Env(), failure, bound);
}

Napi::Value PumpHandle::Adopt(const Napi::CallbackInfo& info) {
  uint16_t bound = 0;
  const int fd = info[0].As<Napi::Number>().Int32Value();
  const OpenFailure failure = pump_->adopt(fd, bound);
  if (failure.error == 0) share();
  return outcome_of(info.Env(), failure, bound);
}

Napi::Value PumpHandle::Descriptor(const Napi::CallbackInfo& info) {
  const uint32_t socket = info[0].As<Napi::Number>().Uint32Value();
  return Napi::Number::New(info.Env(), pump_->descriptor(socket));
}

Napi::Value PumpHandle::OpenPipe(const Napi::CallbackInfo& info) {
  auto& words = *reinterpret_cast<PipeWords*>(info[0].As<Napi::Int32Array>().Data());
  const int descriptor = pump_->pipe().open(words, info[1].As<Napi::Number>().Uint32Value());
  pipe_words_ = Napi::Persistent(info[0].As<Napi::Object>());
  if (descriptor < 0) return info.Env().Null();

  Napi::Array pipe = Napi::Array::New(info.Env(), 2);
  pipe.Set(0u, Napi::Number::New(info.Env(), descriptor));
  pipe.Set(1u, Napi::Number::New(info.Env(), pump_->pipe().capacity()));
  return pipe;
}

void PumpHandle::share() {
  const auto index = static_cast<uint32_t>(keys_.size());
  SharedSockets& shared = shared_sockets();
  const std::lock_guard lock(shared.mutex);
  shared.last_key += 1;
  shared.by_key[shared.last_key] = &pump_->socket(index);
  keys_.push_back(shared.last_key);
  pump_->set_key(index, shared.last_key);
}

void PumpHandle::unshare() {
  SharedSockets& shared = shared_sockets();
  const std::lock_guard lock(shared.mutex);
  for (const uint32_t key : keys_) shared.by_key.erase(key);
  keys_.clear();
}

void PumpHandle::Close(const Napi::CallbackInfo&) {
  unshare();
  pump_->close();
}

// run(answer, waitMs, requests): runs one turn, and returns the number of received requests.
// `answer` is a Kernel or a JavaScript function. `requests` is the number of slow requests whose
// replies are still due.
Napi::Value PumpHandle::Run(const Napi::CallbackInfo& info) {
  const uint32_t wait_ms = info[1].As<Napi::Number>().Uint32Value();
  pump_->expect(info[2].As<Napi::Number>().Uint32Value());

  if (!info[0].IsFunction()) {
    auto* handle = KernelHandle::Unwrap(info[0].As<Napi::Object>());
    KernelCall call = {handle->kernel(), *pump_, slab_};
    return Napi::Number::New(info.Env(), pump_->run({answer_in_kernel, &call}, wait_ms).received);
  }

  ScriptCall call = {info.Env(), info.This(), info[0]};
  const Turn turn = pump_->run({answer_in_script, &call}, wait_ms);
  // The function has thrown. Its exception propagates when this call returns.
  if (turn.breach) return info.Env().Undefined();
  return Napi::Number::New(info.Env(), turn.received);
}

void PumpHandle::KeepSlow(const Napi::CallbackInfo& info) {
  pump_->keep_slow(info[0].As<Napi::Number>().Uint32Value(),
                   info[1].As<Napi::Number>().Uint32Value());
}

Napi::Value PumpHandle::TakeSlow(const Napi::CallbackInfo& info) {
  auto sockets = info[0].As<Napi::Uint8Array>();
  const uint32_t count = pump_->take_slow({sockets.Data(), sockets.ElementLength()});
  return Napi::Number::New(info.Env(), count);
}

Napi::Value PumpHandle::SentAgo(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(),
                           static_cast<double>(monotonic_ns() - pump_->sent_ns()) / 1e6);
}

Napi::Value PumpHandle::Send(const Napi::CallbackInfo& info) {
  const Address to = address_of(info[1], info[2], info[3]);
  const auto message = info[4].As<Napi::Uint8Array>();
  const int error = pump_->send(info[0].As<Napi::Number>().Uint32Value(), to,
                                {message.Data(), message.ElementLength()});
  return Napi::Number::New(info.Env(), error);
}

}  // namespace azimuth
