// SPDX-License-Identifier: Apache-2.0
//
// A StreamPump as JavaScript holds it. The pump waits in place of the event loop of the thread, until
// that has an event or a timer (docs/internals/decisions/0022-stream-pump.md).
// src/runtime/dataplane/stream/native-pump.ts has the methods and hooks, and checks the arguments.
#pragma once
#include <napi.h>

#include <optional>

#include "src/addon/sessions_handle.hh"
#include "src/stream/stream_pump.hh"

namespace azimuth {

class StreamHandle : public Napi::ObjectWrap<StreamHandle>, private StreamHooks {
 public:
  static Napi::Function define(Napi::Env env);

  // new StreamPump(kernel: Kernel, hooks, slab: Uint8Array, memory: Uint8Array, control: Int32Array,
  // nodeSettings: Int32Array, balancers: Uint8Array, sessions: Sessions, settings)
  explicit StreamHandle(const Napi::CallbackInfo& info);

 private:
  struct Watch;

  static Napi::Value MemoryFor(const Napi::CallbackInfo& info);
  static Napi::Value Unacknowledged(const Napi::CallbackInfo& info);
  Napi::Value Start(const Napi::CallbackInfo& info);
  Napi::Value Listen(const Napi::CallbackInfo& info);
  void Unlisten(const Napi::CallbackInfo& info);
  void Run(const Napi::CallbackInfo& info);
  Napi::Value Size(const Napi::CallbackInfo& info);
  Napi::Value Elsewhere(const Napi::CallbackInfo& info);
  Napi::Value Enter(const Napi::CallbackInfo& info);
  void Leave(const Napi::CallbackInfo& info);
  Napi::Value IdleMs(const Napi::CallbackInfo& info);
  void CloseIdlest(const Napi::CallbackInfo& info);
  Napi::Value ExpireIdlest(const Napi::CallbackInfo& info);
  Napi::Value Sweep(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& info);

  void follow() noexcept override;
  void answer(uint32_t root) noexcept override;
  bool is_secondary(const Address& client, uint32_t of_network) noexcept override;
  void make_room() noexcept override;
  Session* open_session(Role role) noexcept override;
  void hand_over(const Handover& handover) noexcept override;

  Napi::Value call(const char* hook, std::initializer_list<napi_value> arguments) noexcept;
  void take_turn() noexcept;
  bool is_in_loop(int fd) noexcept;
  void stop() noexcept;

  // The arguments of the constructor but the last.
  Napi::ObjectReference given_[10];
  Kernel* kernel_;
  SessionsHandle* sessions_;
  uv_loop_s* loop_ = nullptr;
  std::span<uint8_t> slab_;
  bool answers_in_script_;
  std::optional<StreamPump> pump_;
  Watch* watch_ = nullptr;
};

}  // namespace azimuth
