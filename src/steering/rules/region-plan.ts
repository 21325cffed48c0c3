// SPDX-License-Identifier: Apache-2.0
/**
 * The type of the plan of one region: the groups that serve it, its TTL, and what it depends on.
 * plans.ts computes it, and absent.ts and overlay.ts adjust it.
 */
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
  /** The id of the branch's derived policy (src/steering/resource/shares.ts). */
  readonly id: string;
  /** Its part of the clients in the configuration, 0..1. */
  readonly share: number;
  /** Its present weight among the branches that serve the same family, 1..BRANCH_WEIGHT_MAX. */
  readonly weight: number;
  /** endpointFlags that it serves; 0: it has no clients. */
  readonly families: number;
  /** The health of its own pools. */
  readonly state: "up" | "partial" | "ramping" | "thin" | "out" | "empty";
  readonly plan: RegionPlan;
}

export interface RegionPlan {
  readonly ttlSecs: number;
  /**
   * The limit that host names put on the TTL, even without trouble (lease.ts). Absent if the policy
   * alone decides.
   */
  readonly ttlLimitSecs?: number;
  /** One of planStates. */
  readonly state: number;
  /** The serving groups, the preferred first. */
  readonly entries: readonly RegionEntry[];
  /** Groups that a few clients try. `part` is their bucket (trials.ts). */
  readonly trials?: readonly RegionEntry[];
  /** endpointFlags that some of its clients are denied, while other clients get them (denials.ts). */
  readonly withheld?: number;
  /** Address families that a serving pool lacks, and that later pools must not serve in its place. */
  readonly closed?: number;
  /**
   * The groups that serve, or would if they were healthy. Any change of their strength makes the
   * plan stale.
   */
  readonly considered: readonly number[];
  /**
   * Whole-pool groups that make the plan stale only if the families that they serve change
   * (plans.ts W2).
   */
  readonly gates: readonly number[];
  /** When time alone changes the plan. Infinity if it never does. */
  readonly nextChangeAt: number;
  /** If the policy refers to others: the one whose options apply to the answer (`Section.by`). */
  readonly by?: Policy;
  /** If the policy refers to others: those whose pools were tried. */
  readonly asked?: readonly Policy[];
  /**
   * How many of the best POPs are left out, and (`left`) their groups in this region (skips.ts).
   */
  readonly skip?: number;
  readonly left?: ReadonlySet<number>;
  /**
   * Families that may be served by groups that are down for this region, for lack of others
   * (absent.ts A2).
   */
  readonly despite?: number;
  /** Families that are served by groups that are down in them, while another family is live. */
  readonly failed?: number;
  /**
   * Present if the region's line has shares. Then the branches decide, and `entries` lists the
   * groups of all that serve (forks.ts).
   */
  readonly branches?: readonly RegionBranch[];
}
