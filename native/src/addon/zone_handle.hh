// SPDX-License-Identifier: Apache-2.0
//
// Zone files for JavaScript: their stamps, and small zones compiled (small_zone.hh).
//
// Other side: src/reconciler/compile/native-zones.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// stampFiles(files: string[]): the stamp of each, as src/reconciler/compile/stamps.ts makes it; "" if it is unknown.
Napi::Value stamp_files(const Napi::CallbackInfo& info);

// The class ZoneCompiler. Its methods write a zone to `octets` at place[0], where `zoneSizeMax` octets
// are free, and move place[0] behind it. They change nothing if they decline the zone.
//
//   compileText(apex, text: string of Latin-1, octets: Uint8Array, place: Uint32Array)
//   compileFile(apex, file, octets, place): the file's stamp; place[1] is 1 if it ends a line, else 0
Napi::Function define_zone_compiler(Napi::Env env);

// readRecords(message, apex, text, octets, records, place): see src/zones/record_run.hh.
Napi::Value read_records_call(const Napi::CallbackInfo& info);

}  // namespace azimuth
