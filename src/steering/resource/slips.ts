// SPDX-License-Identifier: Apache-2.0
/**
 * Explains typing errors (*slips*) that YAML reads as something else: a missing space, a character
 * that only looks like a space, a decimal comma. The messages of the YAML library and of the schema
 * do not name these causes.
 */

/** Characters that look like a space, but are not one for YAML or DNS. */
const ODD_SPACE = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000\ufeff]/;
/**
 * A key without a space after its colon, at the start of a line or of an entry in a flow mapping.
 */
const KEY_WITHOUT_SPACE = /(?:^|[{,])\s*([A-Za-z][\w.-]*):(?=[^\s:/])/;
/** Quoted text is taken as intended, and not searched. */
const QUOTED = /(?<=^|[\s,[{])(?:"[^"]*"|'[^']*')/g;
/** An IPv6 address has colons without being a key: `fe80::1`, `2001:db8::/32`. */
const ADDRESS = /^[\da-f]*:[\da-f]*:[\da-f:./]*$/i;

export interface Slip {
  /** The offset of the error in the text. */
  readonly at: number;
  readonly text: string;
}

/** Looks for a slip in a line or key that is known to be wrong. Null if it finds none. */
export function findSlip(line: string): Slip | null {
  const code = line.replace(QUOTED, (text) => "_".repeat(text.length)).replace(/(?:^|\s)#.*$/, "");

  const space = ODD_SPACE.exec(code);
  if (space !== null) {
    const codePoint = space[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
    const name = codePoint === "00A0" ? "a no-break space" : "a special space";
    return {
      at: space.index,
      text: `${name} (U+${codePoint}) is not allowed here: type an ordinary space`,
    };
  }

  const joined = KEY_WITHOUT_SPACE.exec(code);
  if (joined === null) return null;

  const [whole, key] = joined;
  const keyStart = joined.index + whole.length - key!.length - 1;
  if (ADDRESS.test(/^[^\s,}]*/.exec(code.slice(keyStart))![0])) return null;

  return {
    at: joined.index + whole.length,
    text: `a space is missing after the colon: write "${key}: …"`,
  };
}

/**
 * Looks for a slip in a key; null for most keys. `isAlone` means that neither a colon nor a value
 * follows.
 */
export function findMisspeltKey(key: string, isAlone: boolean): Slip | null {
  // If a key contains a colon, the text after it was probably meant as its value.
  const isOdd = ODD_SPACE.test(key) || /:[[{]/.test(key) || (isAlone && key.includes(":"));
  return isOdd ? findSlip(key) : null;
}

/** Detects a decimal comma: in a flow mapping, `50,11` is the value 50 followed by the key 11. */
export function findCommaSlip(before: string, key: string): string | null {
  if (!/^[-+]?\d+$/.test(before) || !/^\d+$/.test(key)) return null;
  return `a number has a decimal point and no comma: write ${before}.${key}`;
}

/** Returns a hint to append to the message about a value of the wrong type; "" if there is none. */
export function suggestValueFix(value: unknown, expected: string): string {
  const isScalar = typeof value === "number" || typeof value === "boolean";
  if (expected === "string" && isScalar) return "; write it in quotes";
  if (typeof value !== "string") return "";

  const comma = /^([-+]?\d+),(\d+)$/.exec(value);
  if (expected === "number" && comma !== null) return `; write ${comma[1]}.${comma[2]}`;
  const slip = /^(?:number|int|object|record|boolean)$/.test(expected) ? findSlip(value) : null;
  return slip === null ? "" : `; ${slip.text}`;
}
