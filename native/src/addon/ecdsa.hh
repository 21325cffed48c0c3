// SPDX-License-Identifier: Apache-2.0
//
// Makes deterministic ECDSA signatures (RFC 6979) with the OpenSSL inside Node.js, because
// node:crypto has no such option. OpenSSL before 3.2 ignores the option, so the caller first signs
// a known test vector.
//
// Other side: src/runtime/keys/ecdsa.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// signEcdsa(pkcs8: Uint8Array, hashBits: 256 or 384, octets: Uint8Array, ends: Uint32Array, out:
// Uint8Array): whether every message was signed. Message i is octets[ends[i], ends[i + 1]). `out`
// is divided into equal parts, and part i receives signature i in DER.
Napi::Value sign_ecdsa(const Napi::CallbackInfo& info);

}  // namespace azimuth
