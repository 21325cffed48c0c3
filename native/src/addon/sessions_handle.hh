// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `Sessions`, one per thread. It holds the current TLS certificate, and the
// TLS sessions of connections that the stream pump has handed over to JavaScript. JavaScript refers
// to a session by number. src/runtime/dataplane/stream/native-sessions.ts declares the methods.
#pragma once
#include <napi.h>

#include <memory>
#include <unordered_map>

#include "src/stream/tls.hh"

namespace azimuth {

inline uint32_t uint32_of(const Napi::Value& value) {
  return value.As<Napi::Number>().Uint32Value();
}

inline std::span<uint8_t> octets_of(const Napi::Value& value) {
  auto array = value.As<Napi::Uint8Array>();
  return {array.Data(), array.ElementLength()};
}

// Copies octets into a Buffer. Returns null if the thread is terminating, where node-addon-api
// would abort the process.
inline napi_value copy_of(napi_env env, Bytes octets) {
  napi_value copy = nullptr;
  const void* data = octets.empty() ? static_cast<const void*>("") : octets.data();
  napi_create_buffer_copy(env, octets.size(), data, nullptr, &copy);
  return copy;
}

class SessionsHandle : public Napi::ObjectWrap<SessionsHandle> {
 public:
  static Napi::Function define(Napi::Env env);

  explicit SessionsHandle(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<SessionsHandle>(info) {}

  // Returns a new session, or null if no certificate is loaded.
  Session* create(bool is_https);
  // Takes ownership of a session from `create`, and returns its number; 0 for null.
  uint32_t adopt(Session* session);

 private:
  Napi::Value Load(const Napi::CallbackInfo& info);
  Napi::Value HasHttp2(const Napi::CallbackInfo& info);
  Napi::Value Open(const Napi::CallbackInfo& info);
  Napi::Value Seal(const Napi::CallbackInfo& info);
  Napi::Value ShutDown(const Napi::CallbackInfo& info);
  Napi::Value ProtocolOf(const Napi::CallbackInfo& info);
  Napi::Value HasEnded(const Napi::CallbackInfo& info);
  Napi::Value IsTls13(const Napi::CallbackInfo& info);
  Napi::Value ClientCertificate(const Napi::CallbackInfo& info);
  Napi::Value TakeRequest(const Napi::CallbackInfo& info);
  Napi::Value LastTaken(const Napi::CallbackInfo& info);
  void Respond(const Napi::CallbackInfo& info);
  Napi::Value Held(const Napi::CallbackInfo& info);
  void RefuseMore(const Napi::CallbackInfo& info);
  void Release(const Napi::CallbackInfo& info);

  // Returns the session whose number is the first argument.
  TlsSession& session_of(const Napi::CallbackInfo& info);

  std::shared_ptr<TlsServer> server_;
  std::unordered_map<uint32_t, std::unique_ptr<TlsSession>> sessions_;
  uint32_t last_number_ = 0;
};

}  // namespace azimuth
