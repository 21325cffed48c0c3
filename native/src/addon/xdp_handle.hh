// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `Xdp`, which loads and controls the XDP program (xdp_program.hh). Arguments
// are checked in src/runtime/dataplane/xdp/program.ts and trusted here.
#pragma once
#include <napi.h>

#include "src/addon/netlink.hh"
#include "src/addon/xdp_program.hh"

namespace azimuth {

// layMemory(memory: Uint8Array, name, octets): a descriptor, or a negative errno.
Napi::Value lay_memory_call(const Napi::CallbackInfo& info);
// waitForRuns(): 0 or an errno.
Napi::Value wait_for_runs_call(const Napi::CallbackInfo& info);
// emptyLink(...link): the link, or an errno. A link is [descriptor, array, dispatcherId].
Napi::Value empty_link_call(const Napi::CallbackInfo& info);
// detachLink(...link): 0 or an errno.
Napi::Value detach_link_call(const Napi::CallbackInfo& info);

class XdpHandle : public Napi::ObjectWrap<XdpHandle> {
 public:
  static Napi::Function define(Napi::Env env);

  // new Xdp()
  explicit XdpHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<XdpHandle>(info) {}

 private:
  // load(table, plans, control, settings, limits, overload, tableOctets, plansOctets, answerSizeMax,
  // worker): an error message, or "" on success.
  Napi::Value Load(const Napi::CallbackInfo& info);
  // log(): the end of the BPF verifier's log.
  Napi::Value Log(const Napi::CallbackInfo& info);
  // changeEntry(isRoute, key: Uint8Array, value: Uint8Array | null): 0 or an errno.
  Napi::Value ChangeEntry(const Napi::CallbackInfo& info);
  // askNetlink(protocol, request: Uint8Array, sizeMax): the reply, or an errno.
  Napi::Value AskNetlink(const Napi::CallbackInfo& info);
  // hasNetworkChanged(): whether interfaces, neighbours or routes changed since the last call.
  Napi::Value HasNetworkChanged(const Napi::CallbackInfo& info);
  // attach(interface, native): the link, or an errno.
  Napi::Value Attach(const Napi::CallbackInfo& info);
  // enterLink(...link): the link, or an errno.
  Napi::Value EnterLink(const Napi::CallbackInfo& info);
  // renewLease(ms)
  void RenewLease(const Napi::CallbackInfo& info);
  void Leave(const Napi::CallbackInfo&) { program_.leave(); }
  // addCounters(counters: Float64Array, outcomes: Float64Array)
  void AddCounters(const Napi::CallbackInfo& info);
  // takeBusiest(): queries of the busiest processor since the last call.
  Napi::Value TakeBusiest(const Napi::CallbackInfo& info);
  // setTime(unixSecs)
  void SetTime(const Napi::CallbackInfo& info);
  // run(frame: Uint8Array, out: Uint8Array, repeat, chance, clockMs): [action, size, nanoseconds], or
  // an errno.
  Napi::Value Run(const Napi::CallbackInfo& info);
  // cursor(row): the rotation counter of that plan row.
  Napi::Value Cursor(const Napi::CallbackInfo& info);

  XdpProgram program_;
  NetworkWatch watch_;
};

}  // namespace azimuth
