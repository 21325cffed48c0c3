// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the names that are the keys of `steer` and `aliases`. They may be relative to the zone,
 * absolute, or absolute without their final dot.
 */

import {
  isSubdomain,
  labelCount,
  lowerName,
  nameFromText,
  nameToText,
} from "../../../dns/protocol/names.ts";

/**
 * Parses the owner of a steered name. In the zone example.org, `www.example.org` is taken as
 * absolute although its final dot is missing. The unlikely www.example.org.example.org can be
 * written out in full.
 */
export function parseOwner(written: string, origin: Uint8Array): Uint8Array | null {
  const absolute = written.endsWith(".") ? null : nameFromText(`${written}.`);
  const isInZone = absolute !== null && isSubdomain(absolute, origin);
  // The exception is the apex of a zone with a single label: in the zone `lan`, the name `lan` is
  // relative.
  if (isInZone && (absolute.length > origin.length || labelCount(origin) > 1)) return absolute;
  return nameFromText(written, origin);
}

/** Returns the canonical owner for a valid key of `steer`. */
export function steeredOwnerText(written: string, origin: Uint8Array): string {
  return nameToText(lowerName(parseOwner(written, origin)!));
}

/**
 * Whether a relative name was probably meant as absolute: its last or second-last label equals that
 * of the zone. Examples in example.org are `www.exmaple.org` and `www.example.com`.
 */
function looksAbsolute(written: string, apex: string): boolean {
  const [top, next] = written.toLowerCase().split(".").toReversed();
  const [apexTop, apexNext] = apex.split(".").slice(0, -1).toReversed();
  if (next === undefined || apexNext === undefined) return false;
  return top === apexTop || next === apexNext;
}

/**
 * Whether the name was read as relative, although it looks like an absolute one without its final
 * dot.
 */
export function lacksDot(written: string, owner: string, apex: string): boolean {
  return owner === `${written.toLowerCase()}.${apex}` && looksAbsolute(written, apex);
}

/** Labels in lower case, and without a character that is escaped. */
const PLAIN_NAME = /^[a-z0-9_*-]{1,63}(?:\.[a-z0-9_*-]{1,63})*\.?$/;
/**
 * The limit for the characters of a name plus its zone, which ensures that they fit into 255
 * octets.
 */
const PLAIN_SIZE_MAX = 250;

export interface KeyReader {
  /** Returns the owner for a key of `steer`; null if it is not a name in the zone. */
  ownerOf(written: string): string | null;
  /** Whether the key would get the warning about a missing final dot. */
  hasWarning(written: string, owner: string): boolean;
}

/** Reads many keys of `steer` for one zone quickly: plain keys are not converted to wire form. */
export function createKeyReader(origin: Uint8Array): KeyReader {
  const apex = nameToText(lowerName(origin));
  const [end, endWithoutDot] = [`.${apex}`, `.${apex.slice(0, -1)}`];
  return {
    ownerOf(written) {
      const isPlain = written.length + apex.length < PLAIN_SIZE_MAX && PLAIN_NAME.test(written);
      // The fast cases: absolute and below the apex; the same without its final dot; relative. A
      // key as long as the apex without its dot might be the apex, and is left to `parseOwner`.
      if (isPlain && apex !== ".") {
        if (written.endsWith(end)) return written;
        if (written.endsWith(endWithoutDot)) return `${written}.`;
        if (!written.endsWith(".") && written.length !== apex.length - 1) return written + end;
      }
      const owner = parseOwner(written, origin);
      return owner !== null && isSubdomain(owner, origin) ? nameToText(lowerName(owner)) : null;
    },
    hasWarning: (written, owner) => written.includes(".") && lacksDot(written, owner, apex),
  };
}
