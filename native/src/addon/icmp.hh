// SPDX-License-Identifier: Apache-2.0
//
// A socket for ICMP echo, which Node has none of. It only moves packets: src/steering/plugins/probe-icmp writes
// and reads them, and src/runtime/dataplane/icmp.ts has the methods.
#pragma once
#include <napi.h>

namespace azimuth {

Napi::Function define_icmp_socket(Napi::Env env);

}  // namespace azimuth
