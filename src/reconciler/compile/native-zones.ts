// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps the zone compiler of the native addon, which handles small, ordinary zones. It declines
 * every zone that could cause an error or a warning, so all messages come from src/dns/zone.
 *
 * Its twin in C++ is native/src/addon/zone_handle.hh.
 */
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import { reserve, type Writer } from "../../serving/table/build/writer.ts";

/**
 * Each method appends a zone in the format of `PackedZones.octets`, or leaves the writer unchanged.
 */
export interface NativeZones {
  /** Octets of the largest zone that is compiled. */
  readonly zoneSizeMax: number;
  /** Null if the zone is declined. `isOwn`: the server writes the file, and may keep it open. */
  putFile(
    w: Writer,
    apex: string,
    file: string,
    isOwn?: boolean,
  ): { stamp: string; endsLine: boolean } | null;
  /** `text` has one character for each octet. False if the zone is declined. */
  putText(w: Writer, apex: string, text: string): boolean;
}

let threadCompiler: NativeZones | null | undefined;

/** The compiler of this thread; null without the addon. */
export function loadNativeZones(): NativeZones | null {
  if (threadCompiler !== undefined) return threadCompiler;
  const addon = currentAddon();
  threadCompiler = addon && createNativeZones(addon);
  return threadCompiler;
}

export function createNativeZones({ ZoneCompiler }: NativeAddon): NativeZones {
  const compiler = new ZoneCompiler();
  const { zoneSizeMax } = ZoneCompiler;
  // Shared with the addon: the write offset, and whether the file ends with a line end.
  const cursor = new Uint32Array(2);
  const begin = (w: Writer): void => {
    reserve(w, zoneSizeMax);
    cursor[0] = w.at;
  };

  return {
    zoneSizeMax,
    putFile(w, apex, file, isOwn = false) {
      begin(w);
      const stamp = compiler.compileFile(apex, file, w.octets, cursor, isOwn);
      w.at = cursor[0]!;
      return stamp === undefined ? null : { stamp, endsLine: cursor[1] === 1 };
    },
    putText(w, apex, text) {
      begin(w);
      compiler.compileText(apex, text, w.octets, cursor);
      const isCompiled = cursor[0]! > w.at;
      w.at = cursor[0]!;
      return isCompiled;
    },
  };
}
