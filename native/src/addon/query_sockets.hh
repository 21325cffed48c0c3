// SPDX-License-Identifier: Apache-2.0
//
// The JavaScript class `QuerySockets`: connected UDP sockets that live for one query. One of
// node:dgram costs more than its system calls. Other side: src/runtime/dataplane/query-sockets.ts.
#pragma once
#include <napi.h>

namespace azimuth {

Napi::Function define_query_sockets(Napi::Env env);

}  // namespace azimuth
