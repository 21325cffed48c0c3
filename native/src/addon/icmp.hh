// SPDX-License-Identifier: Apache-2.0
//
// A socket for ICMP echo, which Node.js lacks. It only sends and receives packets.
// src/steering/plugins/probe-icmp builds and parses them, and src/runtime/dataplane/icmp.ts
// declares the methods.
#pragma once
#include <napi.h>

namespace azimuth {

Napi::Function define_icmp_socket(Napi::Env env);

}  // namespace azimuth
