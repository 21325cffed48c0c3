// SPDX-License-Identifier: Apache-2.0
/**
 * The addon's compiler of small, usual zones. It declines every zone that could get a finding, so all
 * messages come from src/dns/zone.
 *
 * Other side: native/src/addon/zone_handle.hh.
 */
import type { NativeAddon } from "../../runtime/dataplane/native.ts";
import { currentAddon } from "../../runtime/dataplane/native-sources.ts";
import { reserve, type Writer } from "../../serving/table/build/writer.ts";

/** Each appends a zone in the form of PackedZones, or leaves the writer as it was. */
export interface NativeZones {
  /** Octets of the largest zone that is compiled. */
  readonly zoneSizeMax: number;
  /** Null if the zone is declined. */
  putFile(w: Writer, apex: string, file: string): { stamp: string; endsLine: boolean } | null;
  /** `text` has one character for each octet. False if the zone is declined. */
  putText(w: Writer, apex: string, text: string): boolean;
}

let own: NativeZones | null | undefined;

/** The compiler of this thread; null without the addon. */
export function loadNativeZones(): NativeZones | null {
  if (own !== undefined) return own;
  const addon = currentAddon();
  own = addon && createNativeZones(addon);
  return own;
}

export function createNativeZones({ ZoneCompiler }: NativeAddon): NativeZones {
  const compiler = new ZoneCompiler();
  const { zoneSizeMax } = ZoneCompiler;
  const place = new Uint32Array(2);
  const begin = (w: Writer): void => {
    reserve(w, zoneSizeMax);
    place[0] = w.at;
  };
  return {
    zoneSizeMax,
    putFile(w, apex, file) {
      begin(w);
      const stamp = compiler.compileFile(apex, file, w.octets, place);
      w.at = place[0]!;
      return stamp === undefined ? null : { stamp, endsLine: place[1] === 1 };
    },
    putText(w, apex, text) {
      begin(w);
      compiler.compileText(apex, text, w.octets, place);
      const isCompiled = place[0]! > w.at;
      w.at = place[0]!;
      return isCompiled;
    },
  };
}
