// SPDX-License-Identifier: Apache-2.0
/**
 * The types of the state that `stepSteering` (core.ts) keeps between two events. `SteeringCore` is
 * the whole of it.
 */

import type { Region } from "../geo/types.ts";
import type { AgreedTrack } from "../health/agree.ts";
import type { Beliefs } from "../health/beliefs.ts";
import type { EndpointDelays } from "../health/delay.ts";
import type { LoadFact } from "../health/load.ts";
import type { RecentLists } from "../health/recent-lists.ts";
import type { PlaceStatuses } from "../health/speakers.ts";
import type { TargetPlan } from "../health/targets.ts";
import type { Track } from "../health/track.ts";
import type { PlacedLatencies, ProbeTarget, Vantages } from "../health/types.ts";
import type { EndpointVerdict, ForcedState, Leaving } from "../health/verdict.ts";
import type { DesiredState, PlainState } from "../resource/types.ts";
import type { Balance } from "../rules/balance.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import type { Group } from "../rules/groups.ts";
import type { LearnedBalance } from "../rules/learned.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import type { Sharing } from "../rules/overlay.ts";
import type { RegionPlans } from "../rules/plan-vectors.ts";
import { type BalanceInput } from "../rules/rows.ts";
import type { Strength } from "../rules/strength.ts";
import type { LoadTable } from "./loads.ts";
import type { Unreached } from "./unreached.ts";

/** One policy with the rows that are in force. */
export interface PolicyRecord {
  readonly structure: PolicyStructure;
  /** The plans before load sharing. */
  readonly plans: RegionPlans;
  /** The plans that the table has. Each is that of `plans`, unless load or scores have moved clients. */
  readonly rows: RegionPlans;
  /** By line and region: how the moved regions are shared. Null if there are none. */
  readonly moved: readonly (ReadonlyMap<number, Sharing> | undefined)[] | null;
  /** When time alone changes a row. Infinity if it never does. */
  readonly nextChangeAt: number;
}

/**
 * The inputs of the plans in force: their endpoints, and the last verdict on each. While a new
 * configuration waits for its maps, its endpoints have other indices than these.
 */
export interface PlannedWith {
  readonly endpoints: EndpointIndex;
  readonly verdicts: readonly EndpointVerdict[];
  /** The groups that the plans in force refer to, and the strength of each. */
  readonly groups: readonly Group[];
  readonly strengths: readonly Strength[];
  /**
   * By endpoint index: the steps of its weight that its load allows. Null while there are no load
   * reports.
   */
  readonly relief: Uint8Array | null;
  /** How clients are shared by load and scores. Null while neither applies. */
  readonly balance: Balance | null;
  /** See SteeringCore. */
  readonly overloadedSince: number | null;
  /** The earliest `nextChangeAt` of all policies; undefined until a tick has looked for it. */
  readonly nextChangeAt?: number | undefined;
}

/**
 * The configuration and regions of the saved table that serves after a start, before anything is
 * compiled.
 */
export interface SavedSteering {
  readonly state: DesiredState;
  /** By map. */
  readonly regions: ReadonlyMap<string, readonly Region[]>;
}

/** The policies of one configuration with their rows. */
export interface PlanSet {
  readonly policies: Map<string, PolicyRecord>;
  readonly planned: PlannedWith;
}

/** What plans need of a compiled map. */
export interface MapFacts {
  readonly regions: readonly Region[];
  /** Milliseconds by region and POP, as `EU/DE fra`. */
  readonly latencies: ReadonlyMap<string, number>;
}

/** A configuration, with the verdicts on its endpoints. */
export interface Judged {
  /** The configuration. */
  desired: DesiredState;
  endpoints: EndpointIndex;
  /** Its probe targets, and which endpoints depend on each. */
  targets: TargetPlan;
  /**
   * The verdicts by endpoint index, in three stages: `byProbes`, then `judged` with the delays of
   * pools, then `verdicts` with forced states.
   */
  byProbes: readonly EndpointVerdict[];
  judged: readonly EndpointVerdict[];
  verdicts: readonly EndpointVerdict[];
  /**
   * By endpoint id: when it came back from a forced state (forced.ts X3). `at` is null while it is
   * still forced out. `leaving` is the gradual drain that it had.
   */
  returns: Map<string, { readonly at: number | null; readonly leaving: Leaving | undefined }>;
  /**
   * By endpoint id: the state of its pool's delays. The map is immutable, and replaced when it
   * changes (delays.ts).
   */
  delays: ReadonlyMap<string, EndpointDelays>;
  /**
   * By endpoint id: when it leaves service by its schedule. Endpoints without a schedule are
   * missing.
   */
  ends: ReadonlyMap<string, number>;
  /** Endpoints that want no new clients, as their agents report. Always the same set. */
  readonly drains: ReadonlySet<string>;
}

/**
 * The whole state. It is mutable on purpose, and the step function is its only owner. The fields
 * from `Judged` describe the wanted configuration, which is not always the one in service
 * (`serving`).
 */
export interface SteeringCore extends Judged {
  /**
   * The configuration in service, while the wanted one has different steering and is not yet
   * published or was refused. Null if the wanted one is in service.
   */
  serving: Judged | null;
  /** Null if no table was there at the start, or its rows have been planned or replaced. */
  saved: SavedSteering | null;
  /** By key: the probe targets of both the wanted and the serving configuration. */
  probed: ReadonlyMap<string, ProbeTarget>;
  /**
   * The recent lists of targets, for reading reports of other servers. Used in a cluster and on its
   * followers.
   */
  readonly recentLists: RecentLists;
  /** By target key: the state of this server's own probes. */
  readonly tracks: Map<string, Track>;
  /** The probe results of the other servers of the cluster. Null if this server judges alone. */
  vantages: Vantages | null;
  /** By target key: the status that all servers have agreed on. Empty without other servers. */
  agreed: ReadonlyMap<string, AgreedTrack>;
  /**
   * The places, such as continents, that servers report for, including `default`. Empty if all
   * report for everywhere (src/steering/health/speakers.ts).
   */
  places: readonly string[];
  /**
   * By target: its status in each place before the start, until this server has its own
   * (earlier.ts).
   */
  earlierPlaces: ReadonlyMap<string, PlaceStatuses>;
  /** How clients were shared before the start, until this server shares them (learned.ts). */
  earlierBalance: { readonly balance: LearnedBalance; readonly until: number } | null;
  /**
   * The health from the cluster that this server follows (following.ts). Null if it probes by
   * itself.
   */
  following: Following | null;
  /** By `pool/endpoint`: only endpoints whose load is known at the moment. In a server the map of `loadTable`. */
  loads: ReadonlyMap<string, LoadFact>;
  /** Written by the functions of loads.ts alone. */
  readonly loadTable: LoadTable;
  /** By policy: the query counts of its regions. */
  answered: ReadonlyMap<string, AnswerCounts>;
  /** Null if no other server reports its answers. */
  gathered: GatheredAnswers | null;
  /** The estimate of demand from another server. Null if this server estimates by itself. */
  sharedEstimate: SharedEstimate | null;
  /** Scores of the operator's own strategies, by scoreKey; null: the site is left out. */
  scores: ReadonlyMap<string, number | null>;
  /** The measured latencies. Those that a map lists in a file are in `mapFacts`. */
  measured: MeasuredLatencies;
  /** By the id of an endpoint from a source: when its start ends or has ended (starts.ts). */
  starts: Map<string, number>;
  /** Machines that were added to a pool and have never been up (newcomers.ts). */
  newcomers: Set<string>;
  /** Machines of pools with `minUpRatio` that some server has seen in service. */
  proven: Set<string>;
  /** What the browsers of single regions cannot reach. */
  unreached: readonly Unreached[];
  /** Since when the server gets more queries than it can answer. Null if it does not. */
  overloadedSince: number | null;
  /** The states that commands have forced. Those of the configuration are in `desired`. */
  forced: readonly ForcedState[];
  /** Converts the clock of events to UNIX time, which forced states use. Milliseconds. */
  unixOffsetMs: number;
  /** By id: the maps that plans were last prepared with. */
  mapFacts: ReadonlyMap<string, MapFacts>;
  /** The policies in force, as they were published. */
  policies: Map<string, PolicyRecord>;
  /** The inputs of these plans. */
  planned: PlannedWith;
  /** The plans of the wanted configuration, while their publication is under way. */
  prepared: PlanSet | null;
  /** The deadline of the first round of probes (first-round in core.ts). Null when it is over. */
  firstRoundBy: number | null;
}

export const NOTHING_DESIRED: PlainState = {
  pops: [],
  pools: [],
  probes: [],
  maps: [],
  policies: [],
  keys: [],
  remotes: [],
  zones: [],
};

/** The parts of a configuration that health and plans depend on. */
export const RULE_PARTS = ["pops", "pools", "probes", "loads", "maps", "policies"] as const;

/** The part of a state that health and plans depend on. */
export function extractSteeringRules(state: DesiredState): PlainState {
  const { pops, pools, probes, loads = [], maps, policies, sources, allowAddresses } = state;
  const outside = { ...(sources && { sources }), ...(allowAddresses && { allowAddresses }) };
  return { ...NOTHING_DESIRED, pops, pools, probes, loads, maps, policies, ...outside };
}

/** The configuration in service, with the verdicts on its endpoints. */
export function servingConfiguration(core: SteeringCore): Judged {
  return core.serving ?? core;
}

export interface AnswerCounts {
  /**
   * The answers since the counters were allocated, by run of adjacent regions
   * (src/runtime/dataplane/tallies.ts). Null after a restart.
   */
  readonly totals: Float64Array | null;
  /** The same as a decaying sum, in which the last minute counts most. */
  readonly recent: Float64Array;
  /** Whether there were any recent queries. */
  readonly isAsked: boolean;
  /** Not given after a restart. */
  readonly flow?: AnswerFlow;
}

/** The answers of the last steps, by run of regions. */
interface AnswerFlow {
  /** When the last step was counted. */
  readonly at: number;
  /** Of this server in the last step. */
  readonly own: Float64Array;
  /** Of all servers, the oldest first. */
  readonly steps: readonly Float64Array[];
  /** The highest count of a step before those. It fades slowly. */
  readonly peak: Float64Array;
  /**
   * The number of other servers that are counted, and (`known`) the steps since that number last
   * grew.
   */
  readonly servers: number;
  readonly known: number;
}

/** What other servers and followers have answered in their last step. */
export interface GatheredAnswers {
  readonly servers: number;
  /** By policy and run of regions. */
  readonly answers: ReadonlyMap<string, Float32Array>;
}

/** The estimate of the server that estimates for a cluster. */
export interface SharedEstimate {
  readonly server: string;
  /** Servers and followers whose answers it has counted, itself too. */
  readonly servers: number;
  readonly balance: LearnedBalance;
  /**
   * The endpoints that take only this many steps of their weight (src/steering/rules/relief.ts).
   */
  readonly relief: readonly (readonly [endpoint: string, steps: number])[];
}

/** Milliseconds by map and `region pop`. */
export type LatencyMatrix = ReadonlyMap<string, ReadonlyMap<string, number>>;

/** By source. */
export interface MeasuredLatencies {
  readonly browsers: LatencyMatrix;
  readonly agents: LatencyMatrix;
  readonly trials?: BalanceInput["trials"];
  /** Those of this server; null if it has no location. */
  readonly probes?: PlacedLatencies | null;
}

/** A table of health that a follower has received from its cluster. */
export interface Followed {
  /** Of the configuration that the publisher had. */
  readonly revision: number;
  /** The statuses and loads that the cluster has agreed on. */
  readonly beliefs: Beliefs;
  /**
   * When it arrived, on the clock of events. That is before the start if it was read from disk.
   * Milliseconds.
   */
  readonly at: number;
  /** The statuses that this server had before its restart. Null if it had none. */
  readonly own: OwnBeliefs | null;
}

/** The statuses that a follower has saved, with the revision of the table that it had applied. */
export interface OwnBeliefs extends Pick<Beliefs, "digest" | "statuses"> {
  readonly revision: number;
}

/** Identifies a table that was applied. */
interface TakenTable {
  readonly revision: number;
  /** Of its list of targets. */
  readonly digest: string;
}

/** The state of a follower: a server that gets its health from a cluster. */
export interface Following {
  /** The last table that has arrived. Null before the first. */
  readonly latest: Followed | null;
  /** The targets for which `latest` was applied. Null if it has yet to be. */
  readonly takenFor: SteeringCore["probed"] | null;
  /** The table that was applied last. Null before the first. */
  readonly taken: TakenTable | null;
  /**
   * The targets whose reported failure this server does not believe, and probes itself
   * (following.ts W2).
   */
  readonly doubted: ReadonlySet<string>;
  /**
   * The doubted targets whose probe this server could not send, since the table was last applied.
   * Null if there are none.
   */
  readonly unsent: Set<string> | null;
  /** The statuses that differ by region. Null if none do. */
  readonly regions: FollowedRegions | null;
  /**
   * When the cluster's health counts as old, on the clock of events. Null before the first
   * configuration.
   */
  readonly oldAt: number | null;
  /**
   * Null while the cluster decides. While this server probes alone: the families in which its
   * failures count (following.ts W5, W6).
   */
  readonly alone: Set<ProbeTarget["family"]> | null;
}

export interface FollowedRegions {
  readonly places: readonly string[];
  /** By key of the target: its status in each place, for the targets that differ by place. */
  readonly divided: ReadonlyMap<string, PlaceStatuses>;
}
