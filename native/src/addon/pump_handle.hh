// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `Pump`, which wraps the loop that receives and answers UDP queries
// (src/udp/pump.hh). Arguments are checked in src/runtime/dataplane/native-pump.ts and
// trusted here.
#pragma once
#include <napi.h>

#include <optional>
#include <vector>

#include "src/addon/pacer.hh"
#include "src/udp/pump.hh"

namespace azimuth {

// Keeps the JavaScript arrays alive for as long as the pump points into them.
class PumpHandle : public Napi::ObjectWrap<PumpHandle> {
 public:
  static Napi::Function define(Napi::Env env);

  // new Pump(slab: Uint8Array, control: Int32Array, counters: Float64Array, overload: Uint32Array,
  // nodeSettings: Int32Array, settings)
  explicit PumpHandle(const Napi::CallbackInfo& info);
  ~PumpHandle() override { unshare(); }

 private:
  // add(octets: Uint8Array, family, port): binds a socket. Returns its port, or [errno,
  // description].
  Napi::Value Add(const Napi::CallbackInfo& info);
  // adopt(fd): the same for a socket that another process has bound.
  Napi::Value Adopt(const Napi::CallbackInfo& info);
  // descriptor(socket): the socket's file descriptor, to hand to a process that takes over.
  Napi::Value Descriptor(const Napi::CallbackInfo& info);
  // openPipe(words: Int32Array, waitingMax): opens the pipe for slow requests (slow_pipe.hh).
  // Returns its reading end and its capacity, or null.
  Napi::Value OpenPipe(const Napi::CallbackInfo& info);
  void ClosePipe(const Napi::CallbackInfo&) { pump_->pipe().close(); }
  // run(answer, waitMs, requests): runs one turn of the pump, and returns the number of received
  // requests. `answer` is a Kernel, or a function (count, root, first) whose exceptions propagate.
  // `requests` goes to Pump::expect.
  Napi::Value Run(const Napi::CallbackInfo& info);
  // keepSlow(first, count): queues the slow requests of a batch. An `answer` function calls it.
  void KeepSlow(const Napi::CallbackInfo& info);
  // takeSlow(sockets: Uint8Array): the number of slow requests in the slots from slowAt on.
  Napi::Value TakeSlow(const Napi::CallbackInfo& info);
  // send(socket, octets: Uint8Array, family, port, message: Uint8Array): 0 or an errno.
  Napi::Value Send(const Napi::CallbackInfo& info);
  void Finish(const Napi::CallbackInfo&) { pump_->finish(); }
  // sentAgo(): milliseconds since the responses of the last batch were sent.
  Napi::Value SentAgo(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo&);
  // Lets any thread send from the newest socket while it is open.
  void share();
  void unshare();

  Napi::ObjectReference memories_[5];
  Napi::ObjectReference pipe_words_;
  std::span<uint8_t> slab_;
  Pacer pacer_;
  std::optional<Pump> pump_;
  std::vector<uint32_t> keys_;
};

// sendDatagram(key, slot: Uint8Array): sends the response in a packet slot to its client, from a
// shared socket. Returns 0 or an errno: EBADF if the socket was closed.
Napi::Value send_datagram(const Napi::CallbackInfo& info);

}  // namespace azimuth
