// SPDX-License-Identifier: Apache-2.0
#include "src/addon/xdp_handle.hh"

namespace azimuth {

namespace {

std::span<uint8_t> octets(const Napi::Value& value) {
  auto array = value.As<Napi::Uint8Array>();
  return {array.Data(), array.ElementLength()};
}

uint32_t number(const Napi::Value& value) { return value.As<Napi::Number>().Uint32Value(); }
int descriptor(const Napi::Value& value) { return value.As<Napi::Number>().Int32Value(); }

XdpLink link_from_arguments(const Napi::CallbackInfo& info) {
  return {descriptor(info[0]), descriptor(info[1]), number(info[2])};
}

Napi::Value link_or_error(Napi::Env env, const XdpLink& link, int error) {
  if (error != 0) return Napi::Number::New(env, error);

  Napi::Array result = Napi::Array::New(env, 3);
  result.Set(0u, Napi::Number::New(env, link.descriptor));
  result.Set(1u, Napi::Number::New(env, link.array));
  result.Set(2u, Napi::Number::New(env, link.dispatcher_id));
  return result;
}

}  // namespace

Napi::Value lay_memory_call(const Napi::CallbackInfo& info) {
  const std::string name = info[1].As<Napi::String>().Utf8Value();
  return Napi::Number::New(info.Env(), lay_memory(octets(info[0]), name.c_str(), number(info[2])));
}

Napi::Value wait_for_runs_call(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), wait_for_runs());
}

Napi::Value empty_link_call(const Napi::CallbackInfo& info) {
  XdpLink link = link_from_arguments(info);
  const int error = direct_link(link, no_program);
  return link_or_error(info.Env(), link, error);
}

Napi::Value detach_link_call(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), release_link(link_from_arguments(info)));
}

Napi::Function XdpHandle::define(Napi::Env env) {
  return DefineClass(env, "Xdp",
                     {
                         InstanceMethod<&XdpHandle::Load>("load"),
                         InstanceMethod<&XdpHandle::Log>("log"),
                         InstanceMethod<&XdpHandle::ChangeEntry>("changeEntry"),
                         InstanceMethod<&XdpHandle::AskNetlink>("askNetlink"),
                         InstanceMethod<&XdpHandle::HasNetworkChanged>("hasNetworkChanged"),
                         InstanceMethod<&XdpHandle::Attach>("attach"),
                         InstanceMethod<&XdpHandle::EnterLink>("enterLink"),
                         InstanceMethod<&XdpHandle::RenewLease>("renewLease"),
                         InstanceMethod<&XdpHandle::Leave>("leave"),
                         InstanceMethod<&XdpHandle::AddCounters>("addCounters"),
                         InstanceMethod<&XdpHandle::SetTime>("setTime"),
                         InstanceMethod<&XdpHandle::TakeBusiest>("takeBusiest"),
                         InstanceMethod<&XdpHandle::Run>("run"),
                         InstanceMethod<&XdpHandle::Cursor>("cursor"),
                     });
}

Napi::Value XdpHandle::Load(const Napi::CallbackInfo& info) {
  const XdpMemory memory = {descriptor(info[0]), descriptor(info[1]), descriptor(info[2]),
                            descriptor(info[3]), descriptor(info[4]), descriptor(info[5]),
                            number(info[6]),     number(info[7])};
  const std::string refusal = program_.load(memory, number(info[8]), number(info[9]));
  return Napi::String::New(info.Env(), refusal);
}

Napi::Value XdpHandle::TakeBusiest(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), program_.take_busiest());
}

Napi::Value XdpHandle::Log(const Napi::CallbackInfo& info) {
  return Napi::String::New(info.Env(), program_.log());
}

Napi::Value XdpHandle::ChangeEntry(const Napi::CallbackInfo& info) {
  const auto map =
      info[0].As<Napi::Boolean>().Value() ? xdp::MapNumber::routes : xdp::MapNumber::doors;
  const uint8_t* value = info[2].IsNull() ? nullptr : octets(info[2]).data();
  return Napi::Number::New(info.Env(), program_.change_entry(map, octets(info[1]).data(), value));
}

Napi::Value XdpHandle::AskNetlink(const Napi::CallbackInfo& info) {
  std::vector<uint8_t> reply;
  const int error =
      ask_netlink(static_cast<int>(number(info[0])), octets(info[1]), number(info[2]), reply);
  if (error != 0) return Napi::Number::New(info.Env(), error);
  return Napi::Buffer<uint8_t>::Copy(info.Env(), reply.data(), reply.size());
}

Napi::Value XdpHandle::HasNetworkChanged(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), watch_.has_changed());
}

Napi::Value XdpHandle::Attach(const Napi::CallbackInfo& info) {
  const bool native = info[1].As<Napi::Boolean>().Value();
  XdpLink link;
  const int error = program_.attach(number(info[0]), native, link);
  return link_or_error(info.Env(), link, error);
}

Napi::Value XdpHandle::EnterLink(const Napi::CallbackInfo& info) {
  XdpLink link = link_from_arguments(info);
  const int error = program_.enter_link(link);
  return link_or_error(info.Env(), link, error);
}

void XdpHandle::RenewLease(const Napi::CallbackInfo& info) {
  program_.renew_lease(number(info[0]));
}

void XdpHandle::AddCounters(const Napi::CallbackInfo& info) {
  auto counters = info[0].As<Napi::Float64Array>();
  auto outcomes = info[1].As<Napi::Float64Array>();
  program_.add_counters({counters.Data(), counters.ElementLength()},
                        {outcomes.Data(), outcomes.ElementLength()});
}

void XdpHandle::SetTime(const Napi::CallbackInfo& info) { program_.set_time(number(info[0])); }

Napi::Value XdpHandle::Run(const Napi::CallbackInfo& info) {
  TestRun result = {};
  const int error = program_.run(octets(info[0]), octets(info[1]), number(info[2]), number(info[3]),
                                 number(info[4]), result);
  if (error != 0) return Napi::Number::New(info.Env(), error);

  Napi::Array outcome = Napi::Array::New(info.Env(), 3);
  outcome.Set(0u, Napi::Number::New(info.Env(), result.action));
  outcome.Set(1u, Napi::Number::New(info.Env(), result.size));
  outcome.Set(2u, Napi::Number::New(info.Env(), result.nanoseconds));
  return outcome;
}

Napi::Value XdpHandle::Cursor(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), program_.cursor(number(info[0])));
}

}  // namespace azimuth
