// SPDX-License-Identifier: Apache-2.0
/**
 * Limits how often one network may do something, with a token bucket for each network.
 *
 * An IPv6 client can use any address of a /64, so a /64 counts as one network. When there are too
 * many buckets, the least recently used ones are removed; by then they are usually full.
 */
import { createCache } from "../../base/common/cache.ts";
import { parseAddress } from "../../steering/geo/prefix.ts";

export interface Pace {
  /** Returns the seconds until the bucket has a token; 0 if it has one. It takes none. */
  wait(peer: string): number;
  take(peer: string): void;
}

export interface PaceOptions {
  /** Tokens that are added each second. */
  readonly rate: () => number;
  /** Tokens in a full bucket. */
  readonly size: () => number;
  /** Seconds, of any clock that only goes forward. */
  readonly now?: () => number;
}

/** Networks that are remembered. */
const NETWORKS_MAX = 10_000;

export function createPace({ rate, size, now = seconds }: PaceOptions): Pace {
  const buckets = createCache<{ left: number; at: number }>(NETWORKS_MAX);
  const countTokens = (network: string): number => {
    const bucket = buckets.peek(network);
    return bucket === undefined
      ? size()
      : Math.min(size(), bucket.left + (now() - bucket.at) * rate());
  };

  return {
    wait(peer) {
      const left = countTokens(networkOf(peer));
      return left >= 1 ? 0 : (1 - left) / rate();
    },
    take(peer) {
      const network = networkOf(peer);
      const left = Math.max(0, countTokens(network) - 1);
      buckets.set(network, { left, at: now() });
    },
  };
}

/**
 * Turns an IPv4-mapped address (`::ffff:192.0.2.1`), as a dual-stack socket reports it, into plain
 * IPv4.
 */
export function plainAddress(peer: string): string {
  return peer.startsWith("::") ? peer.replace(/^::ffff:(?=[\d.]+$)/i, "") : peer;
}

function networkOf(peer: string): string {
  const address = parseAddress(plainAddress(peer));
  if (address === null || address.family === 4) return plainAddress(peer);
  return Buffer.from(address.octets.subarray(0, 8)).toString("hex");
}

const seconds = (): number => performance.now() / 1000;
