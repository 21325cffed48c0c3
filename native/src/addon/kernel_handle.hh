// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `Kernel`, which wraps the native kernel (the code that answers queries).
// Arguments are checked in src/runtime/dataplane/native-kernel.ts and trusted here.
#pragma once
#include <napi.h>

#include <optional>

#include "src/kernel/kernel.hh"

namespace azimuth {

// Keeps the JavaScript arrays alive for as long as the kernel points into them.
class KernelHandle : public Napi::ObjectWrap<KernelHandle> {
 public:
  static Napi::Function define(Napi::Env env);

  // new Kernel(table: Uint8Array, plans: Int32Array, counters: Float64Array, cursors: Uint32Array,
  // settings: Int32Array, limits: Int32Array, forwarded: Uint8Array, udpSizeMax, worker)
  explicit KernelHandle(const Napi::CallbackInfo& info);

  // Lets a native pump call the same kernel without going through JavaScript.
  Kernel& kernel() noexcept { return *kernel_; }

 private:
  // answerBatch(root, slab: Uint8Array, first, stride, count)
  void AnswerBatch(const Napi::CallbackInfo& info);
  // answerTimed(root, slab: Uint8Array, at, times: Float64Array)
  void AnswerTimed(const Napi::CallbackInfo& info);

  Napi::ObjectReference memories_[7];
  std::optional<Kernel> kernel_;
};

}  // namespace azimuth
