// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps the zone compiler of the native addon, which handles ordinary zones. It declines
 * every zone that could cause an error or a warning, so all messages come from src/dns/zone.
 *
 * Its twin in C++ is native/src/addon/zone_handle.hh.
 */
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import { reserve, type Writer } from "../../serving/table/build/writer.ts";

/**
 * Each method appends a zone in the format of `PackedZones.octets`, or leaves the writer unchanged.
 */
export interface NativeZones {
  /** Octets of the largest zone that is compiled. */
  readonly zoneSizeMax: number;
  /** Null if the zone is declined. */
  putFile(w: Writer, apex: string, file: string): { stamp: string; endsLine: boolean } | null;
  /** `text` has one character for each octet. False if the zone is declined. */
  putText(w: Writer, apex: string, text: string): boolean;
  /** The same for the wire form of a secondary zone. */
  putWire(w: Writer, apex: string, wire: Uint8Array): boolean;
  /**
   * Returns a pack with this zone alone, which may have any size. Null if it is declined, or may
   * take more than `sizeMax`.
   */
  packWire(apex: string, wire: Uint8Array, sizeMax: number): Uint8Array | null;
}

/** The addon's bound for the size of a zone is at most this multiple of its wire form, plus HEAD_ROOM. */
const LARGE_GROWTH = 7;
const HEAD_ROOM = 8192;
/** Offsets in a pack have 32 bits. */
const PACK_SIZE_MAX = 2 ** 31;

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
  const end = (w: Writer): boolean => {
    const isCompiled = cursor[0]! > w.at;
    w.at = cursor[0]!;
    return isCompiled;
  };

  return {
    zoneSizeMax,
    putFile(w, apex, file) {
      begin(w);
      const stamp = compiler.compileFile(apex, file, w.octets, cursor);
      w.at = cursor[0]!;
      return stamp === undefined ? null : { stamp, endsLine: cursor[1] === 1 };
    },
    putText(w, apex, text) {
      begin(w);
      compiler.compileText(apex, text, w.octets, cursor);
      return end(w);
    },
    packWire(apex, wire, sizeMax) {
      // Only the pages that are written take memory.
      const size = Math.min(sizeMax, PACK_SIZE_MAX, HEAD_ROOM + LARGE_GROWTH * wire.length);
      const octets = new Uint8Array(size - (size % SEGMENT_ALIGN));
      cursor[0] = SEGMENT_ALIGN;
      compiler.compileLarge(apex, wire, octets, cursor);
      return cursor[0] === SEGMENT_ALIGN ? null : octets.subarray(0, cursor[0]);
    },
    putWire(w, apex, wire) {
      begin(w);
      compiler.compileWire(apex, wire, w.octets, cursor);
      return end(w);
    },
  };
}
