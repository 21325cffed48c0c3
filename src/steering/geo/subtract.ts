// SPDX-License-Identifier: Apache-2.0
/** Takes networks out of a network, for lists that cannot have exceptions. */
import { covers, type Prefix } from "./prefix.ts";

/** The fewest networks that have all of `whole` except `holes`, in ascending order. */
export function subtractPrefixes(whole: Prefix, holes: readonly Prefix[]): readonly Prefix[] {
  if (holes.some((hole) => covers(hole, whole))) return [];
  const inside = holes.filter((hole) => covers(whole, hole));
  if (inside.length === 0) return [whole];
  const { family, octets, length } = whole;
  const at = length >>> 3;
  const upper = octets.with(at, octets[at]! | (0x80 >>> (length & 7)));
  return [octets, upper].flatMap((half) =>
    subtractPrefixes({ family, octets: half, length: length + 1 }, inside),
  );
}
