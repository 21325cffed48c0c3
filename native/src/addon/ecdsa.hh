// SPDX-License-Identifier: Apache-2.0
//
// ECDSA signatures that depend on key and message alone (RFC 6979), by the OpenSSL of Node.js.
// node:crypto has no such option. OpenSSL before 3.2 ignores it, so the caller signs a known vector.
//
// Other side: src/runtime/keys/ecdsa.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// signEcdsa(pkcs8: Uint8Array, hashBits: 256 or 384, octets: Uint8Array, ends: Uint32Array,
// out: Uint8Array): whether all is signed. Message i is octets[ends[i], ends[i + 1]). `out` is cut
// into one equal part for each, and gets its signature in DER there.
Napi::Value sign_ecdsa(const Napi::CallbackInfo& info);

}  // namespace azimuth
