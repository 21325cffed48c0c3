// SPDX-License-Identifier: Apache-2.0
#include "src/addon/sessions_handle.hh"

namespace azimuth {

namespace {

std::string text_of(const Napi::Value& value) { return value.As<Napi::String>().Utf8Value(); }

}  // namespace

Napi::Function SessionsHandle::define(Napi::Env env) {
  return DefineClass(env, "Sessions",
                     {
                         InstanceMethod<&SessionsHandle::Load>("load"),
                         InstanceMethod<&SessionsHandle::HasHttp2>("hasHttp2"),
                         InstanceMethod<&SessionsHandle::Open>("open"),
                         InstanceMethod<&SessionsHandle::Seal>("seal"),
                         InstanceMethod<&SessionsHandle::ShutDown>("shutDown"),
                         InstanceMethod<&SessionsHandle::ProtocolOf>("protocol"),
                         InstanceMethod<&SessionsHandle::HasEnded>("hasEnded"),
                         InstanceMethod<&SessionsHandle::IsTls13>("isTls13"),
                         InstanceMethod<&SessionsHandle::ClientCertificate>("clientCertificate"),
                         InstanceMethod<&SessionsHandle::TakeRequest>("takeRequest"),
                         InstanceMethod<&SessionsHandle::LastTaken>("lastTaken"),
                         InstanceMethod<&SessionsHandle::Respond>("respond"),
                         InstanceMethod<&SessionsHandle::Held>("held"),
                         InstanceMethod<&SessionsHandle::RefuseMore>("refuseMore"),
                         InstanceMethod<&SessionsHandle::Release>("release"),
                     });
}

Session* SessionsHandle::create(bool is_https) {
  return server_ == nullptr ? nullptr : new TlsSession(server_, is_https);
}

// Takes ownership of a session, and returns the number by which JavaScript refers to it.
uint32_t SessionsHandle::adopt(Session* session) {
  if (session == nullptr) return 0;
  // The counter may wrap, so this skips 0, which means no session, and numbers in use.
  do {
    last_number_ += 1;
  } while (last_number_ == 0 || sessions_.contains(last_number_));
  sessions_[last_number_].reset(static_cast<TlsSession*>(session));
  return last_number_;
}

TlsSession& SessionsHandle::session_of(const Napi::CallbackInfo& info) {
  return *sessions_.find(uint32_of(info[0]))->second;
}

// Arguments: certificate chain, key, cipher suites for TLS 1.3 and for 1.2, HTTPS path, ticket
// keys, client CA. If they are refused, the old certificate stays.
Napi::Value SessionsHandle::Load(const Napi::CallbackInfo& info) {
  const auto next =
      load_tls({octets_of(info[0]), octets_of(info[1]), text_of(info[2]), text_of(info[3]),
                text_of(info[4]), octets_of(info[5]), octets_of(info[6])});
  if (next != nullptr) server_ = next;
  return Napi::Boolean::New(info.Env(), next != nullptr);
}

Napi::Value SessionsHandle::HasHttp2(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), Http2::is_available());
}

// open(session, wire): decrypts octets from the socket.
Napi::Value SessionsHandle::Open(const Napi::CallbackInfo& info) {
  const Bytes wire = octets_of(info[1]);
  std::vector<uint8_t> plain(wire.size() + tls_record_max);
  const uint32_t size = session_of(info).open(wire, plain);
  return {info.Env(), copy_of(info.Env(), {plain.data(), size})};
}

// seal(session, plain): encrypts octets, and returns all output that is ready for the socket.
Napi::Value SessionsHandle::Seal(const Napi::CallbackInfo& info) {
  return {info.Env(), copy_of(info.Env(), session_of(info).seal(octets_of(info[1])))};
}

Napi::Value SessionsHandle::ShutDown(const Napi::CallbackInfo& info) {
  return {info.Env(), copy_of(info.Env(), session_of(info).shut_down())};
}

Napi::Value SessionsHandle::ProtocolOf(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<uint8_t>(session_of(info).protocol()));
}

Napi::Value SessionsHandle::HasEnded(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), session_of(info).has_ended());
}

Napi::Value SessionsHandle::IsTls13(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), session_of(info).is_tls13());
}

Napi::Value SessionsHandle::ClientCertificate(const Napi::CallbackInfo& info) {
  return {info.Env(), copy_of(info.Env(), session_of(info).client_certificate())};
}

// Uses plain Node-API, because node-addon-api aborts the process if the thread is terminating.
Napi::Value SessionsHandle::TakeRequest(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Http2& http2 = *session_of(info).http2();
  const HttpRequest* request = http2.first();
  if (request == nullptr) return env.Null();
  http2.take();

  napi_value result = Napi::Object::New(env);
  const auto set_text = [env, result](const char* name, const std::string& text) {
    napi_value value = nullptr;
    napi_create_string_latin1(env, text.data(), text.size(), &value);
    napi_set_named_property(env, result, name, value);
  };

  napi_set_named_property(env, result, "id", Napi::Number::New(env, request->id));
  set_text("method", request->method);
  set_text("target", request->target);
  set_text("contentType", request->content_type);
  // A request whose body is still arriving has no `body`. It is queued again when the body ends.
  if (request->is_whole) napi_set_named_property(env, result, "body", copy_of(env, request->body));
  return {env, result};
}

Napi::Value SessionsHandle::LastTaken(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), session_of(info).http2()->last_taken());
}

// Arguments: session, request id, body, and then the header names and values in turn.
void SessionsHandle::Respond(const Napi::CallbackInfo& info) {
  std::vector<std::string> texts;
  for (size_t i = 3; i < info.Length(); i += 1) texts.push_back(text_of(info[i]));
  std::vector<HttpField> fields;
  for (size_t i = 0; i + 1 < texts.size(); i += 2) fields.push_back({texts[i], texts[i + 1]});

  const auto id = static_cast<int32_t>(uint32_of(info[1]));
  session_of(info).http2()->respond(id, fields, octets_of(info[2]));
}

// held(session): the octets of HTTP/2 responses that wait to be sent.
Napi::Value SessionsHandle::Held(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), static_cast<double>(session_of(info).held()));
}

void SessionsHandle::RefuseMore(const Napi::CallbackInfo& info) {
  session_of(info).http2()->refuse_more();
}

void SessionsHandle::Release(const Napi::CallbackInfo& info) {
  sessions_.erase(uint32_of(info[0]));
}

}  // namespace azimuth
