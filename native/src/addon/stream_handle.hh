// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `StreamPump`, which wraps the loop that serves TCP, TLS and HTTPS
// connections (src/stream/stream_pump.hh). The pump does the waiting for the thread's event loop,
// and returns when that loop has an event or a timer is due
// (docs/internals/decisions/0022-stream-pump.md). src/runtime/dataplane/stream/native-pump.ts
// declares the methods and hooks, and checks the arguments.
#pragma once
#include <napi.h>

#include <optional>

#include "src/addon/sessions_handle.hh"
#include "src/stream/stream_pump.hh"

namespace azimuth {

class StreamHandle : public Napi::ObjectWrap<StreamHandle>, private StreamHooks {
 public:
  static Napi::Function define(Napi::Env env);

  // new StreamPump(kernel: Kernel, hooks, slab: Uint8Array, memory: Uint8Array, control:
  // Int32Array, nodeSettings: Int32Array, balancers: Uint8Array, sessions: Sessions, overload:
  // Uint32Array, admitted: Uint8Array, settings)
  explicit StreamHandle(const Napi::CallbackInfo& info);

 private:
  struct Watch;

  static Napi::Value MemoryFor(const Napi::CallbackInfo& info);
  static Napi::Value Unacknowledged(const Napi::CallbackInfo& info);
  Napi::Value Start(const Napi::CallbackInfo& info);
  Napi::Value Listen(const Napi::CallbackInfo& info);
  void Unlisten(const Napi::CallbackInfo& info);
  void Run(const Napi::CallbackInfo& info);
  void Reply(const Napi::CallbackInfo& info);
  void GiveUp(const Napi::CallbackInfo& info);
  Napi::Value Size(const Napi::CallbackInfo& info);
  Napi::Value Elsewhere(const Napi::CallbackInfo& info);
  Napi::Value Enter(const Napi::CallbackInfo& info);
  void Leave(const Napi::CallbackInfo& info);
  Napi::Value IdleMs(const Napi::CallbackInfo& info);
  void CloseIdlest(const Napi::CallbackInfo& info);
  Napi::Value ExpireIdlest(const Napi::CallbackInfo& info);
  Napi::Value Sweep(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& info);

  // StreamHooks, which the pump calls.
  void follow() noexcept override;
  void answer(uint32_t root) noexcept override;
  bool is_secondary(const Address& client, uint32_t of_network) noexcept override;
  void make_room() noexcept override;
  Session* open_session(Role role) noexcept override;
  uint32_t pass_slow(uint32_t number) noexcept override;
  void hand_over(const Handover& handover) noexcept override;

  Napi::Value call(const char* hook, std::initializer_list<napi_value> arguments) noexcept;
  void take_turn() noexcept;
  bool is_in_loop(int fd) noexcept;
  void stop() noexcept;

  // Keeps the constructor's arguments alive, except the last.
  Napi::ObjectReference arguments_[10];
  Kernel* kernel_;
  SessionsHandle* sessions_;
  uv_loop_s* loop_ = nullptr;
  std::span<uint8_t> slab_;
  bool answers_in_script_;
  std::optional<StreamPump> pump_;
  Watch* watch_ = nullptr;
};

}  // namespace azimuth
