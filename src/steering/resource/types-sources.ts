// SPDX-License-Identifier: Apache-2.0
/**
 * The decoded form of a row of `sources`: a discovery source, which lists the endpoints of pools.
 */
import type { Listing } from "./listings.ts";

/**
 * `key` is the id of the source and a hash of its settings. Unlike its absolute paths, it is the
 * same on all servers.
 */
export type ListLookup = Listing & { readonly key: string };

/** Lists endpoints for the pools that name it in `discover`. */
export interface DiscoverySource {
  readonly id: string;
  readonly lookup: ListLookup;
  /** The POP of targets without a POP label. If null, such targets are left out. */
  readonly pop: string | null;
  readonly weight: number;
  readonly capacity: number;
  /** Names of the labels that give these values. */
  readonly labels: Readonly<Record<"pop" | "weight" | "capacity", string>>;
  /**
   * `address`, or the label that gives the ids of endpoints. By default they get the ids of the
   * targets.
   */
  readonly identity?: string;
  /** POPs by the value of the label. Other values are ids of POPs themselves. */
  readonly pops: Readonly<Record<string, string>>;
  /** Probes go to the port of each target. */
  readonly probeTargetPort: boolean;
  /**
   * If the list falls below this share of its recent size, the missing targets are kept. 0 turns
   * that off.
   */
  readonly holdBelowRatio: number;
  /** How long the missing targets are kept. */
  readonly holdSecs: number;
}
