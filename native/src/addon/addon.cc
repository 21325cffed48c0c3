// SPDX-License-Identifier: Apache-2.0
//
// The entry point of the addon: it registers every function and class that JavaScript can call. The
// wrappers only convert arguments and results. Arguments are checked in
// src/runtime/dataplane, which can explain a wrong one, and are trusted here.
//
// Only writers.cc and pump_handle.cc have process-wide state. Every worker thread loads the addon
// separately, and its objects are destroyed with the thread's environment.
#include <napi.h>

#include <string>
#include <vector>

#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "gen/layout.hh"
#include "src/udp/cpus.hh"
#include "src/addon/ecdsa.hh"
#include "src/addon/icmp.hh"
#include "src/addon/image_handle.hh"
#include "src/addon/kernel_handle.hh"
#include "src/addon/notice.hh"
#include "src/addon/pump_handle.hh"
#include "src/addon/query_sockets.hh"
#include "src/addon/sessions_handle.hh"
#include "src/addon/spawn.hh"
#include "src/addon/stream_handle.hh"
#include "src/kernel/transfer.hh"
#include "src/addon/writers.hh"
#include "src/addon/xdp_handle.hh"
#include "src/addon/zone_handle.hh"

namespace azimuth {

namespace {

// layoutFingerprint(): the hash of the memory layout that this addon was built for.
Napi::Value LayoutFingerprint(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), layout_fingerprint);
}

// cpuAt(index): the number of the index-th processor that this thread may use, or -1.
Napi::Value CpuAt(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), cpu_at(info[0].As<Napi::Number>().Uint32Value()));
}

// pinThread(cpu): 0 or an errno.
Napi::Value PinThread(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), pin_thread(info[0].As<Napi::Number>().Int32Value()));
}

// trimMemory(): returns the C library's unused heap memory to the system; true if there was any.
// The library has a heap for each thread that ever ran, which keeps the memory used at its start.
Napi::Value TrimMemory(const Napi::CallbackInfo& info) {
#ifdef __GLIBC__
  // malloc_trim leaves the end of a thread's heap alone, and after one large buffer the library would
  // let that end grow to 64 MiB. Fixed thresholds prevent it.
  constexpr int kept_size_max = 2 << 20;
  mallopt(M_MMAP_THRESHOLD, kept_size_max);
  mallopt(M_TRIM_THRESHOLD, kept_size_max);
  return Napi::Boolean::New(info.Env(), malloc_trim(0) != 0);
#else
  return Napi::Boolean::New(info.Env(), false);
#endif
}

// packShard(table, message, place): packs records of a zone transfer into `message`, and advances
// `place` (src/kernel/transfer.hh). Returns why it stopped, as a PackStop.
Napi::Value PackShard(const Napi::CallbackInfo& info) {
  const Table table = {.octets = info[0].As<Napi::Uint8Array>().Data()};
  auto& place = *reinterpret_cast<PackPlace*>(info[2].As<Napi::Uint32Array>().Data());
  const PackStop stop = pack_shard(table, info[1].As<Napi::Uint8Array>().Data(), place);
  return Napi::Number::New(info.Env(), static_cast<uint32_t>(stop));
}

std::vector<std::string> array_to_strings(Napi::Value list) {
  const auto array = list.As<Napi::Array>();
  std::vector<std::string> texts;
  for (uint32_t i = 0; i < array.Length(); i += 1) {
    texts.push_back(Napi::Value(array[i]).As<Napi::String>().Utf8Value());
  }
  return texts;
}

// Returns pointers into `texts`, followed by a null pointer, as exec takes them.
std::vector<char*> to_c_string_array(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

// startProgram(arguments: string[], environment: string[], descriptors: Int32Array): the process id
// and the descriptor of the link to the process, or an errno alone.
Napi::Value StartProgram(const Napi::CallbackInfo& info) {
  std::vector<std::string> arguments = array_to_strings(info[0]);
  std::vector<std::string> environment = array_to_strings(info[1]);
  const auto descriptors = info[2].As<Napi::Int32Array>();
  const Started started =
      start_program(to_c_string_array(arguments).data(), to_c_string_array(environment).data(),
                    {descriptors.Data(), descriptors.ElementLength()});
  if (started.error != 0) return Napi::Number::New(info.Env(), started.error);

  Napi::Array pid_and_link = Napi::Array::New(info.Env(), 2);
  pid_and_link.Set(0u, Napi::Number::New(info.Env(), started.pid));
  pid_and_link.Set(1u, Napi::Number::New(info.Env(), started.link));
  return pid_and_link;
}

// sendNotice(path: string, text: string, descriptors: Int32Array): 0 or an errno.
Napi::Value SendNotice(const Napi::CallbackInfo& info) {
  const std::string path = info[0].As<Napi::String>();
  const std::string text = info[1].As<Napi::String>();
  const auto descriptors = info[2].As<Napi::Int32Array>();
  const int error = send_notice(path, text, {descriptors.Data(), descriptors.ElementLength()});
  return Napi::Number::New(info.Env(), error);
}

// createMemoryFile(): a descriptor, or a negative errno.
Napi::Value CreateMemoryFile(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), create_memory_file());
}

template <Napi::Value (*function)(const Napi::CallbackInfo&)>
void export_function(Napi::Object& exports, const char* name) {
  exports.Set(name, Napi::Function::New<function>(exports.Env(), name));
}

}  // namespace

}  // namespace azimuth

// Outside the namespace, because NODE_API_MODULE builds an identifier from this name.
static Napi::Object init_azimuth(Napi::Env env, Napi::Object exports) {
  using namespace azimuth;
  export_function<LayoutFingerprint>(exports, "layoutFingerprint");
  export_function<CpuAt>(exports, "cpuAt");
  export_function<PinThread>(exports, "pinThread");
  export_function<TrimMemory>(exports, "trimMemory");
  export_function<PackShard>(exports, "packShard");
  export_function<StartProgram>(exports, "startProgram");
  export_function<SendNotice>(exports, "sendNotice");
  export_function<CreateMemoryFile>(exports, "createMemoryFile");
  export_function<send_datagram>(exports, "sendDatagram");
  export_function<stamp_files>(exports, "stampFiles");
  export_function<has_writer_call>(exports, "hasWriter");
  export_function<watch_writers_call>(exports, "watchWriters");
  export_function<read_records_call>(exports, "readRecords");
  export_function<sign_ecdsa>(exports, "signEcdsa");
  export_function<verify_image>(exports, "verifyImage");
  export_function<lay_memory_call>(exports, "layMemory");
  export_function<wait_for_runs_call>(exports, "waitForRuns");
  export_function<empty_link_call>(exports, "emptyLink");
  export_function<detach_link_call>(exports, "detachLink");

  // The size of a UDP pump's buffer, and the offset and number of its slots for slow requests.
  exports.Set("slabSize", Napi::Number::New(env, slab_size));
  exports.Set("slowAt", Napi::Number::New(env, slow_at));
  exports.Set("slowMax", Napi::Number::New(env, slow_max));

  exports.Set("Pump", PumpHandle::define(env));
  exports.Set("StreamPump", StreamHandle::define(env));
  exports.Set("Sessions", SessionsHandle::define(env));
  exports.Set("Kernel", KernelHandle::define(env));
  exports.Set("IcmpSocket", define_icmp_socket(env));
  exports.Set("QuerySockets", define_query_sockets(env));
  exports.Set("Xdp", XdpHandle::define(env));
  exports.Set("ZoneCompiler", define_zone_compiler(env));
  return exports;
}

NODE_API_MODULE(azimuth, init_azimuth)
