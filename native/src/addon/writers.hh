// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether a program has a file open for writing, which Node.js cannot ask.
//
// Linux refuses a read lease on such a file (fcntl(2)), whoever the writer is and whenever it began.
// But only the file's owner, or a process with CAP_LEASE, may ask. Any other relies on inotify(7): a
// file has a writer from a write until the next close, as far as these come while its folder is
// watched. The threads of the process share that record.
//
// Other side: src/base/system/writers.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// `is_watched`: the caller knows that `watch_writers_call` had the file's folder. Otherwise it is
// watched from now on. False on a network file system, which knows nothing of other machines.
bool has_writer(int file, bool is_watched) noexcept;

// hasWriter(descriptor): a boolean.
Napi::Value has_writer_call(const Napi::CallbackInfo& info);

// watchWriters(folder): watches it, and takes in the events so far, whose queue is limited.
Napi::Value watch_writers_call(const Napi::CallbackInfo& info);

}  // namespace azimuth
