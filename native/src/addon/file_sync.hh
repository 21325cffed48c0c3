// SPDX-License-Identifier: Apache-2.0
//
// Forces many files to disk with one syncfs call. Node.js can only fsync them one by one.
//
// Other side: src/runtime/dataplane/sync-files.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// syncFiles(descriptors: Int32Array): a promise of 0 or an errno. The files must be on one file
// system, and stay open until the promise resolves. ENOSYS means that the caller must fsync each
// file itself.
Napi::Value sync_files(const Napi::CallbackInfo& info);

}  // namespace azimuth
