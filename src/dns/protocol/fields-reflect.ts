// SPDX-License-Identifier: Apache-2.0
/**
 * The RDATA codec of REFLECT, Azimuth's own record type. A name with such a record is answered with
 * the address of the client, its resolver or its subnet. The text is a mode and optional types,
 * such as `client` or `both A TXT`.
 *
 * On the wire it is two octets: the mode, and a bit for each type that is answered. src/serving/answer/reflect.ts reads them.
 */
import { expectToken, type Field, tokenText } from "./fields.ts";
import { put8, refuse } from "./sink.ts";

export const REFLECT_MODES = { CLIENT: 1, RESOLVER: 2, SUBNET: 3, BOTH: 4 } as const;
export const REFLECT_TYPES = { A: 1, AAAA: 2, TXT: 4 } as const;

const modes = new Map<string, number>(Object.entries(REFLECT_MODES));
const typeBits = new Map<string, number>(Object.entries(REFLECT_TYPES));

const DEFAULT_TYPES = REFLECT_TYPES.A | REFLECT_TYPES.AAAA;
const ALL_TYPES = DEFAULT_TYPES | REFLECT_TYPES.TXT;
const MODE_WORDS = "client, resolver, subnet or both";

export const reflection: Field = {
  kind: "reflection",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, `the mode (${MODE_WORDS})`)) return -1;
    const mode = modes.get(tokenText(tokens, index).toUpperCase());
    if (mode === undefined) return refuse(sink, index, `not a mode: write ${MODE_WORDS}`);

    let types = 0;
    for (let i = index + 1; i < tokens.count; i += 1) {
      const bit = typeBits.get(tokenText(tokens, i).toUpperCase());
      if (bit === undefined) return refuse(sink, i, "only A, AAAA and TXT can show an address");
      types |= bit;
    }

    put8(sink, mode);
    put8(sink, types || DEFAULT_TYPES);
    return tokens.count;
  },
  size: (octets, at, end) => (readReflectedTypes(octets.subarray(at, end)).length > 0 ? 2 : -1),
  text(octets, at) {
    const mode = modes.keys().find((word) => modes.get(word) === octets[at])!;
    const isDefault = octets[at + 1] === DEFAULT_TYPES;
    const types = isDefault ? [] : readReflectedTypes(octets.subarray(at, at + 2));
    return [mode.toLowerCase(), ...types].join(" ");
  },
};

/**
 * Lists the types that a REFLECT record answers. Empty if the RDATA is something else, which is
 * allowed because the type number is for private use.
 */
export function readReflectedTypes(rdata: Uint8Array): readonly string[] {
  const [mode, types = 0] = rdata;
  const hasMode = modes.values().some((known) => known === mode);
  if (rdata.length !== 2 || !hasMode || types > ALL_TYPES) return [];
  return [...typeBits].flatMap(([type, bit]) => ((types & bit) === 0 ? [] : type));
}
