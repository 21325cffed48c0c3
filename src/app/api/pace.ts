// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how often one network may do something, with a token bucket for each network.
 *
 * An IPv6 client can use any address of a /64, so a /64 counts as one network. When there are too
 * many buckets, the least recently used ones are removed; by then they are usually full.
 */
import { parseAddress } from "../../steering/geo/prefix.ts";

export interface Pace {
  /** Seconds until there is something in the bucket; 0 if there is. Takes nothing. */
  wait(peer: string): number;
  take(peer: string): void;
}

export interface PaceOptions {
  /** What comes in each second. */
  readonly rate: () => number;
  /** What a full bucket holds. */
  readonly size: () => number;
  /** Seconds, of any clock that only goes forward. */
  readonly now?: () => number;
}

/** Networks that are remembered. */
const NETWORKS_MAX = 10_000;

export function createPace({ rate, size, now = seconds }: PaceOptions): Pace {
  const buckets = new Map<string, { left: number; at: number }>();
  const leftOf = (network: string): number => {
    const found = buckets.get(network);
    return found === undefined
      ? size()
      : Math.min(size(), found.left + (now() - found.at) * rate());
  };
  return {
    wait(peer) {
      const left = leftOf(networkOf(peer));
      return left >= 1 ? 0 : (1 - left) / rate();
    },
    take(peer) {
      const network = networkOf(peer);
      const left = Math.max(0, leftOf(network) - 1);
      // The last one in is the last one out.
      buckets.delete(network);
      buckets.set(network, { left, at: now() });
      if (buckets.size <= NETWORKS_MAX) return;
      for (const [oldest] of buckets) {
        buckets.delete(oldest);
        return;
      }
    },
  };
}

/** Without the form in which a socket for both families gives IPv4 addresses. */
export function plainAddress(peer: string): string {
  return peer.replace(/^::ffff:(?=[\d.]+$)/i, "");
}

function networkOf(peer: string): string {
  const address = parseAddress(plainAddress(peer));
  if (address === null || address.family === 4) return plainAddress(peer);
  return Buffer.from(address.octets.subarray(0, 8)).toString("hex");
}

const seconds = (): number => performance.now() / 1000;
