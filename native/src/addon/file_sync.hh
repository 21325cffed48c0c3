// SPDX-License-Identifier: Apache-2.0
//
// Forces many files to disk at once. Node.js can only wait for each file by itself.
//
// Other side: src/runtime/dataplane/sync-files.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// syncFiles(descriptors: Int32Array): a promise of 0 or an errno. The files are on one file system, and
// stay open until then. ENOSYS means that nothing was done, and each has to be forced by itself.
Napi::Value sync_files(const Napi::CallbackInfo& info);

}  // namespace azimuth
