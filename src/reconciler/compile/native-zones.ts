// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps the zone compiler of the native addon, which handles ordinary zones. It declines
 * every zone that could cause an error or a warning, so all messages come from src/dns/zone.
 *
 * Its twin in C++ is native/src/addon/zone_handle.hh.
 */
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import { nameSize } from "../../dns/protocol/names.ts";
import type { NativeAddon } from "../../runtime/dataplane/native-addon.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import { reserve, type Writer } from "../../serving/table/build/writer.ts";
import type { TextFacts } from "./zone-source.ts";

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
  packLarge(apex: string, input: Uint8Array, form: Form, sizeMax: number): LargePack | null;
}

export type Form = "text" | "wire";

interface LargePack {
  readonly octets: Uint8Array;
  /** Null for the wire form. */
  readonly facts: TextFacts | null;
}

/** The output buffer of `packLarge` has this multiple of the input's size, plus HEAD_ROOM. */
const GROWTH = { wire: 7, text: 10 };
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
  // Word 0 is the write offset, which the addon advances unless it declines the zone. In word 1
  // `compileFile` returns 1 if the file ends with a newline, and `compileLarge` the size of the
  // `TextFacts` behind the zone, or 0 if they did not fit.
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
    packLarge(apex, input, form, sizeMax) {
      // Only the pages that are written take memory.
      const size = Math.min(sizeMax, PACK_SIZE_MAX, HEAD_ROOM + GROWTH[form] * input.length);
      const octets = new Uint8Array(size - (size % SEGMENT_ALIGN));
      cursor.set([SEGMENT_ALIGN, 0]);
      compiler.compileLarge(apex, input, octets, cursor, form === "text");

      const [end = 0, factsSize = 0] = cursor;
      if (end === SEGMENT_ALIGN || (form === "text" && factsSize === 0)) return null;
      const facts = form === "text" ? readTextFacts(octets.subarray(end, end + factsSize)) : null;
      return { octets: octets.subarray(0, end), facts };
    },
    putWire(w, apex, wire) {
      begin(w);
      compiler.compileWire(apex, wire, w.octets, cursor);
      return end(w);
    },
  };
}

const NO_TTL = 2 ** 32 - 1;
const CLASS_IN = 1;

/**
 * The format has the number of records and that of checkpoints, as words. Each checkpoint has three
 * words and two names. The names of the servers fill the rest.
 */
function readTextFacts(octets: Uint8Array): TextFacts {
  const view = new DataView(octets.buffer, octets.byteOffset, octets.length);
  let offset = 0;
  const readWord = (): number => view.getUint32((offset += 4) - 4, true);
  const readTtl = (ttl = readWord()): number | null => (ttl === NO_TTL ? null : ttl);
  const readName = () => octets.slice(offset, (offset += nameSize(octets, offset, octets.length)));

  const recordCount = readWord();
  const checkpoints = Array.from({ length: readWord() }, () => {
    const [at, ttlDefault, ttlLast] = [readWord(), readTtl(), readTtl()];
    const [origin, owner] = [readName(), readName()];
    return { at, context: { origin, ttlDefault, ttlLast, owner, class: CLASS_IN } };
  });

  const servers: Uint8Array[] = [];
  while (offset < octets.length) servers.push(readName());
  return { recordCount, checkpoints, servers };
}
