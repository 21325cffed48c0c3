// SPDX-License-Identifier: Apache-2.0
/**
 * The values that planning computes for the group rows and plan rows of the answer table.
 * src/serving/table/groups.ts and src/serving/table/plans.ts store them.
 */

/** One endpoint of a group, as configured. */
export interface GroupMember {
  /** Index into Steering.endpoints. */
  readonly endpoint: number;
  /** 1..WEIGHT_MAX. */
  readonly weight: number;
  /** The families (endpointFlags) for which the endpoint has an address or a target. */
  readonly own: number;
  /** Endpoint.hashSeed. */
  readonly seed: number;
  /** Index of the next member of its bundle (src/steering/rules/bundles.ts); not given: it is alone. */
  readonly next?: number;
}

/** The values that all rows of a policy share. */
export interface PlanRule {
  /** One of pickers. */
  readonly picker: number;
  /** Endpoints in one answer, 1..255. */
  readonly answers: number;
  /** One of allDownRules. */
  readonly allDown: number;
  /** A row without any group gives SERVFAIL, whatever `allDown` says. */
  readonly isPending?: true;
  /** Index of the counter for the policy's answers from the first POP; 0 turns counting off. */
  readonly tally: number;
  /** Some of the clients are answered by another policy; not given: none. */
  readonly stage?: PlanStage;
}

/** During a rollout: the policy of the new revision, and the share of clients that it answers. */
export interface PlanStage {
  /** Its number in the table. */
  readonly policy: number;
  /** 256ths of the clients, 1..255. */
  readonly share: number;
}
