// SPDX-License-Identifier: Apache-2.0
//
// Exposes the table verifier (src/image/image.hh) to JavaScript. Arguments are checked in
// JavaScript and trusted here.
#pragma once
#include <napi.h>

namespace azimuth {

// verifyImage(table: Uint8Array, plans: Int32Array, root, planRows): [fault, segment, offset], the
// fields of Opened. Fault 0 means that the table may be published. It allocates, and is meant to
// run once at start.
Napi::Value verify_image(const Napi::CallbackInfo& info);

}  // namespace azimuth
