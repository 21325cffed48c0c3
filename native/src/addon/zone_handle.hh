// SPDX-License-Identifier: Apache-2.0
//
// The zone functions that JavaScript calls: stamping zone files, compiling small zones
// (small_zone.hh) and reading transferred records. A stamp is a string of a file's times, size and
// inode, which changes when the file does.
//
// Other side: src/reconciler/compile/native-zones.ts.
#pragma once
#include <napi.h>

namespace azimuth {

// stampFiles(files: string[]): the stamp of each, as src/reconciler/compile/stamps.ts makes it; "" if it is unknown.
Napi::Value stamp_files(const Napi::CallbackInfo& info);

// Defines the class ZoneCompiler. Its methods write a compiled zone to `octets` at place[0], where
// `zoneSizeMax` octets must be free, and advance place[0] past it. They change nothing if they
// decline the zone.
//
//   compileText(apex, text: string of Latin-1, octets: Uint8Array, place: Uint32Array)
//   compileWire(apex, wire: Uint8Array, octets, place)
//   compileLarge(apex, wire, octets, place): for any size that fits into `octets`
//   compileFile(apex, file, octets, place): the file's stamp; place[1] is 1 if it ends a line, else 0
Napi::Function define_zone_compiler(Napi::Env env);

// readRecords(message, wire, place): see src/zones/record_run.hh.
Napi::Value read_records_call(const Napi::CallbackInfo& info);

}  // namespace azimuth
