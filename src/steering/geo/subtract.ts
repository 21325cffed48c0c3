// SPDX-License-Identifier: Apache-2.0
/** Subtracts networks from a larger network, for lists that cannot express exceptions. */
import { covers, type Prefix } from "./prefix.ts";

/** Returns the fewest networks that cover `whole` without `holes`, in ascending order. */
export function subtractPrefixes(whole: Prefix, holes: readonly Prefix[]): readonly Prefix[] {
  if (holes.some((hole) => covers(hole, whole))) return [];
  const inside = holes.filter((hole) => covers(whole, hole));
  if (inside.length === 0) return [whole];

  // Split the network into its two halves, and subtract from each.
  const { family, octets, length } = whole;
  const octetIndex = length >>> 3;
  const upper = octets.with(octetIndex, octets[octetIndex]! | (0x80 >>> (length & 7)));
  return [octets, upper].flatMap((half) =>
    subtractPrefixes({ family, octets: half, length: length + 1 }, inside),
  );
}
