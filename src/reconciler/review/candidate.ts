// SPDX-License-Identifier: Apache-2.0
/** What the review gets (review.ts), and what it returns. */

import type { ChainEnd } from "../../base/common/chain-end.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import type { PresentHealth } from "../../steering/planning/answer-sources.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { States } from "./changed-endpoints.ts";
import type { RecordHarms } from "./records.ts";
import type { FindRows } from "./steered-rows.ts";

/** The server whose answers would change. */
export interface Served {
  readonly state: DesiredState;
  /** UNIX time. */
  readonly nowMs: number;
  /** The table in force. The result is valid only in this turn of the event loop. */
  readTable(): { readonly views: TableViews; readonly root: number };
  readHealth(): PresentHealth;
  readonly forced: readonly ForcedState[];
  /** Each target of an ALIAS, with the apexes of the zones that point to it. */
  listAliasTargets(): ReadonlyMap<string, ReadonlySet<string>>;
  /** Undefined if the number is not known. */
  countMembers(catalog: string): number | undefined;
}

/** A change of the configuration. A part that is absent does not change. */
export interface Candidate {
  /** At least the zones that change. By default all that are served. */
  readonly before?: Pick<DesiredState, "zones">;
  /** `put` may include unchanged zones. */
  readonly zones?: ListChanges<Zone>;
  /** Pools, policies and steered names. The states need only the zones that have such names. */
  readonly steering?: States | null;
  readonly catalogs?: DesiredState["catalogs"];
  /** Secondary zones whose steered names change in the transfers that they send, while their serial stays. */
  readonly staleAtSecondaries?: readonly string[];
  /** For a change of files, which may hide records of the API. */
  readonly findRows?: FindRows;
  /** A request names what it removes, so a name that ceases to be steered is no `loss`. It may be a harm. */
  readonly isRequest?: boolean;
  /** Whether the findings may name this zone. */
  readonly isShown?: (apex: string) => boolean;
}

/** The records after the change, and what the comparison of each changed zone has found (records.ts, versions.ts). */
export interface CandidateRecords extends Partial<RecordHarms> {
  /** The record types of those of `Review.owners` that differ from the table. */
  readonly types?: ReadonlyMap<string, readonly number[]>;
  /** Where the chain of one of `Review.owners` ends. */
  readonly endOf?: (owner: string) => ChainEnd | undefined;
  /** The zones that get a new file which is not served yet. Their records in the table are not searched. */
  readonly outdated?: ReadonlySet<string>;
  /** The states in which `repointed` is evaluated, if the candidate has no steering. */
  readonly states?: States;
}

/** Lines for the operator. */
export interface Findings {
  /** Steered names that lose their own addresses. */
  readonly losses: readonly string[];
  /** All else that clients, secondaries or validators lose. With `node.requireForce`, both lists need force. */
  readonly harms: readonly string[];
  /** They never need force. */
  readonly warnings: readonly string[];
  /** Changes made at run time that are no longer served. */
  readonly overridden: readonly string[];
}

export const listFindings = ({ losses, harms, warnings, overridden }: Findings): string[] => [
  ...harms,
  ...losses,
  ...warnings,
  ...overridden,
];
