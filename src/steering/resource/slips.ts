// SPDX-License-Identifier: Apache-2.0
/**
 * Finds typing errors that YAML reads as something else: a missing space, a character that only
 * looks like a space, a decimal comma. The messages of the library and of the schema do not name
 * these causes.
 */

/** Looks like a space and is none, for YAML as for DNS. */
const ODD_SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000\ufeff]/;
/** A key whose colon has no space behind it. The name begins a line or a flow mapping. */
const JOINED = /(?:^|[{,])\s*([A-Za-z][\w.-]*):(?=[^\s:/])/;
/** In quotes everything is meant. */
const QUOTED = /(?<=^|[\s,[{])(?:"[^"]*"|'[^']*')/g;
/** Addresses may stand for themselves: `fe80::1`, `2001:db8::/32`. */
const ADDRESS = /^[\da-f]*:[\da-f]*:[\da-f:./]*$/i;

export interface Slip {
  /** Characters in front of it. */
  readonly at: number;
  readonly text: string;
}

/** The slip in a line, or in a key, of which something is known to be wrong; null if none is seen. */
export function slipIn(line: string): Slip | null {
  const code = line.replace(QUOTED, (text) => "_".repeat(text.length)).replace(/(?:^|\s)#.*$/, "");
  const space = ODD_SPACE.exec(code);
  if (space !== null) {
    const number = space[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
    const name = number === "00A0" ? "a no-break space" : "a special space";
    return {
      at: space.index,
      text: `${name} (U+${number}) is not allowed here: type an ordinary space`,
    };
  }
  const joined = JOINED.exec(code);
  if (joined === null) return null;
  const [whole, key] = joined;
  const from = joined.index + whole.length - key!.length - 1;
  if (ADDRESS.test(/^[^\s,}]*/.exec(code.slice(from))![0])) return null;
  return {
    at: joined.index + whole.length,
    text: `a space is missing after the colon: write "${key}: …"`,
  };
}

/** What is wrong with the text of a key; null for most. `isAlone`: neither colon nor value follow. */
export function keySlip(key: string, isAlone: boolean): Slip | null {
  // The rest of a key that has a colon was to be its value.
  const isOdd = ODD_SPACE.test(key) || /:[[{]/.test(key) || (isAlone && key.includes(":"));
  return isOdd ? slipIn(key) : null;
}

/** `50,11` in a flow mapping is the value 50 and the key 11. */
export function commaSlip(before: string, key: string): string | null {
  if (!/^[-+]?\d+$/.test(before) || !/^\d+$/.test(key)) return null;
  return `a number has a decimal point and no comma: write ${before}.${key}`;
}

/** What was probably meant by a value that should be something else; "" if nobody knows. */
export function meantBy(value: unknown, expected: string): string {
  const isScalar = typeof value === "number" || typeof value === "boolean";
  if (expected === "string" && isScalar) return "; write it in quotes";
  if (typeof value !== "string") return "";
  const comma = /^([-+]?\d+),(\d+)$/.exec(value);
  if (expected === "number" && comma !== null) return `; write ${comma[1]}.${comma[2]}`;
  const slip = /^(?:number|int|object|record|boolean)$/.test(expected) ? slipIn(value) : null;
  return slip === null ? "" : `; ${slip.text}`;
}
