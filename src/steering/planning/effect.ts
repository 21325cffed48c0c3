// SPDX-License-Identifier: Apache-2.0
/**
 * The effects that `stepSteering` (core.ts) returns: targets to probe, plans to write into the
 * table, and notes to log.
 */

import type { ProbeTarget } from "../health/types.ts";
import type { Policy } from "../resource/types.ts";
import type { MemberShare } from "../rules/members.ts";
import type { RegionPlans } from "../rules/plan-vectors.ts";
import type { RegionBranch, RegionEntry } from "../rules/region-plan.ts";
import type { GroupMember, PlanRule } from "../rules/row-values.ts";

/** The current row of one region. */
export interface RowContent {
  readonly ttlSecs: number;
  readonly state: number;
  readonly entries: readonly RegionEntry[];
  readonly trials?: readonly RegionEntry[];
  readonly withheld?: number;
  /** The policy whose picker and number of answers apply. By default the policy of the row. */
  readonly by?: Policy;
  /** For a row with shares: its branches, which replace its entries. */
  readonly branches?: readonly Pick<RegionBranch, "id" | "families" | "weight">[];
}

/** The plans of one policy. */
export interface PolicyPlans {
  readonly policy: string;
  readonly rule: Omit<PlanRule, "tally" | "stage"> & Pick<Policy, "staged">;
  readonly rows: RegionPlans;
  readonly copyOf?: string;
  /** The picker `wrr` counts its turns by row, so such a policy cannot share rows. */
  readonly hasTurns?: true;
}

/** The rows of one policy whose content changed. */
export interface RowChange {
  readonly policy: string;
  readonly regions: readonly number[];
  /** Also the unchanged ones. */
  readonly rows: RegionPlans;
}

/** One group: its members, and their current weights. */
export interface GroupContent {
  readonly members: readonly Omit<GroupMember, "seed">[];
  /** As in GroupForm. */
  readonly seed?: number;
  readonly shares: readonly MemberShare[];
}

/** One group in which the weight of a member has changed. */
export interface GroupChange {
  readonly group: number;
  readonly shares: readonly MemberShare[];
}

/** All plans to be put in force, and the groups that they refer to by number. */
export interface PlansChange {
  readonly groups: readonly GroupContent[];
  readonly policies: readonly PolicyPlans[];
}

/** One line of the log of state transitions. */
export interface TransitionNote {
  readonly subject:
    | "endpoint"
    | "pop"
    | "load"
    | "forced"
    | "policy"
    | "zone"
    | "map"
    | "configuration"
    | "table";
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly reason: string;
}

export type SteeringEffect =
  | { readonly kind: "probe"; readonly targets: readonly ProbeTarget[] }
  | {
      readonly kind: "write-plans";
      readonly groups: readonly GroupChange[];
      readonly rows: readonly RowChange[];
    }
  | NoteEffect;

export interface NoteEffect {
  readonly kind: "note";
  readonly notes: readonly TransitionNote[];
  /** When it happened, on the clock of events. By default now. */
  readonly at?: number;
}

export function noteEffect(notes: readonly TransitionNote[]): NoteEffect[] {
  return notes.length === 0 ? [] : [{ kind: "note", notes }];
}
