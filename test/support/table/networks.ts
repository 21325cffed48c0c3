// SPDX-License-Identifier: Apache-2.0
/** Looks up addresses in a folded map, as simply as possible: kernels have an index for it. */
import { v4Octets } from "../../../src/steering/geo/prefix.ts";

/** Index of the network that holds a key: the last start that is not above it. */
export function findNetwork(
  highs: Uint32Array,
  lows: Uint32Array | null,
  high: number,
  low: number,
): number {
  let below = 0;
  let above = highs.length;
  while (above - below > 1) {
    const middle = (below + above) >>> 1;
    const isAbove =
      highs[middle]! > high || (lows !== null && highs[middle]! === high && lows[middle]! > low);
    if (isAbove) above = middle;
    else below = middle;
  }
  return below;
}

/** The IPv6 address whose first 64 bits are given and whose others are zero. */
export function v6Octets(high: number, low: number): Uint8Array {
  const octets = new Uint8Array(16);
  octets.set(v4Octets(high), 0);
  octets.set(v4Octets(low), 4);
  return octets;
}
