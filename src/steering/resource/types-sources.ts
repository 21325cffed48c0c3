// SPDX-License-Identifier: Apache-2.0
/** A row of `sources` after decoding. */
import type { Listing } from "./listings.ts";

/** `key`: the id of the source and a hash of its text. Unlike its paths, it is the same on all servers. */
export type ListLookup = Listing & { readonly key: string };

/** Lists endpoints for the pools that name it in `discover`. */
export interface DiscoverySource {
  readonly id: string;
  readonly lookup: ListLookup;
  /** Of targets without the label; null: such targets are left out. */
  readonly pop: string | null;
  readonly weight: number;
  readonly capacity: number;
  /** Names of the labels that give these values. */
  readonly labels: Readonly<Record<"pop" | "weight" | "capacity", string>>;
  /** `address`, or the label that gives the ids of endpoints; not given: they have those of the targets. */
  readonly identity?: string;
  /** POPs by the value of the label. Other values are ids of POPs themselves. */
  readonly pops: Readonly<Record<string, string>>;
  /** Probes go to the port of each target. */
  readonly probeTargetPort: boolean;
  /** A list that falls below this part of its recent size removes nobody; 0: no limit. */
  readonly holdBelowRatio: number;
  /** How long such a list is doubted. */
  readonly holdSecs: number;
}
