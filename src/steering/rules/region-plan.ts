// SPDX-License-Identifier: Apache-2.0
/** The plan of one region. plans.ts computes it, and absent.ts and overlay.ts adjust it. */
import type { Policy } from "../resource/types.ts";

/** A group that serves a region. */
export interface RegionEntry {
  /** Number of the group in its GroupTable. */
  readonly group: number;
  /** endpointFlags that it serves here. */
  readonly families: number;
  /** The part of its weight that counts, 1..PLAN_PART_ALL. */
  readonly part: number;
}

/** A branch of a step with shares, for one region. */
export interface RegionBranch {
  /** Of the branch as a policy (src/steering/resource/shares.ts). */
  readonly id: string;
  /** Its part of the clients in the configuration, 0..1. */
  readonly share: number;
  /** What it takes now, 1..BRANCH_WEIGHT_MAX, beside the others that serve the same family. */
  readonly weight: number;
  /** endpointFlags that it serves; 0: it has no clients. */
  readonly families: number;
  /** How its own pools are. */
  readonly state: "up" | "partial" | "ramping" | "thin" | "out" | "empty";
  readonly plan: RegionPlan;
}

export interface RegionPlan {
  readonly ttlSecs: number;
  /** The TTL is at most this without any trouble (lease.ts); not given: the policy alone decides. */
  readonly ttlLimitSecs?: number;
  /** One of planStates. */
  readonly state: number;
  /** The preferred first. */
  readonly entries: readonly RegionEntry[];
  /** Groups that a few clients try. `part` is their bucket (trials.ts). */
  readonly trials?: readonly RegionEntry[];
  /** endpointFlags that some of its clients are denied, while other clients get them (denials.ts). */
  readonly withheld?: number;
  /** Groups that serve, or would if they could. */
  readonly considered: readonly number[];
  /** Groups of all POPs of a pool, of which something was missing. */
  readonly gates: readonly number[];
  /** Infinity: forever. */
  readonly nextChangeAt: number;
  /** Of a policy that names others: whose options the answer has (Section.by). */
  readonly by?: Policy;
  /** Of such a policy: those whose pools were tried. */
  readonly asked?: readonly Policy[];
  /** How many of the best POPs are left out, and the groups that they have here (skips.ts). */
  readonly skip?: number;
  readonly left?: ReadonlySet<number>;
  /** endpointFlags that it has also from groups that are down for it (absent.ts A2); not given: none. */
  readonly despite?: number;
  /** endpointFlags that groups serve although they are down, while another family lives; not given: none. */
  readonly failed?: number;
  /** If the region's line has shares: they decide, and `entries` are those of all that serve (forks.ts). */
  readonly branches?: readonly RegionBranch[];
}
