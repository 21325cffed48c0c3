// SPDX-License-Identifier: Apache-2.0
/** The state of health and plans between two events. */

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
import type { RegionPlan } from "../rules/region-plan.ts";
import { type BalanceInput } from "../rules/rows.ts";
import type { Strength } from "../rules/strength.ts";
import type { LoadTable } from "./loads.ts";
import type { Unreached } from "./unreached.ts";

/** One policy with the rows that are in force. */
export interface PolicyRecord {
  readonly structure: PolicyStructure;
  /** By region: what it gets while there is room everywhere. */
  readonly plans: readonly RegionPlan[];
  /** By region: what it gets. The same objects, but for regions that are shared by load or scores. */
  readonly rows: readonly RegionPlan[];
  /** By line and region: how those are shared; null if there are none. */
  readonly moved: readonly (ReadonlyMap<number, Sharing> | undefined)[] | null;
  /** Until then the same facts give the same rows; infinity: forever. */
  readonly nextChangeAt: number;
}

/**
 * The endpoints that the policies in force number, and what was last thought of each. While a new
 * configuration waits for its maps, its endpoints have other numbers than the plans in force.
 */
export interface PlannedWith {
  readonly endpoints: EndpointIndex;
  readonly verdicts: readonly EndpointVerdict[];
  /** The groups that the plans in force name, and what each can carry. */
  readonly groups: readonly Group[];
  readonly strengths: readonly Strength[];
  /** By endpoint index: steps of its weight that its load allows; null while nobody reports any. */
  readonly relief: Uint8Array | null;
  /** How clients are shared by load; null while nobody reports any. */
  readonly balance: Balance | null;
  /** See SteeringCore. */
  readonly overloadedSince: number | null;
  /** The earliest `nextChangeAt` of all policies; undefined until a tick has looked for it. */
  readonly nextChangeAt?: number | undefined;
}

/** What the table of a start steers by, before anything is compiled. */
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

/** A configuration, and what is thought of its endpoints. */
export interface Judged {
  desired: DesiredState;
  endpoints: EndpointIndex;
  targets: TargetPlan;
  /** By endpoint index: verdicts of the probes, then with the delays of pools, then with forced states. */
  byProbes: readonly EndpointVerdict[];
  judged: readonly EndpointVerdict[];
  verdicts: readonly EndpointVerdict[];
  /**
   * When endpoints came back from a forced state by id; null: they are out of service (forced.ts
   * X3). `leaving`: how far a gradual drain had come.
   */
  returns: Map<string, { readonly at: number | null; readonly leaving: Leaving | undefined }>;
  /** By id: endpoints of pools with delays. Each map is a value (delays.ts). */
  delays: ReadonlyMap<string, EndpointDelays>;
  /** When endpoints go out of service by their schedules, by id; of others there is nothing. */
  ends: ReadonlyMap<string, number>;
  /** Endpoints that want no new clients, as their agents report. Always the same set. */
  readonly drains: ReadonlySet<string>;
}

/**
 * Mutable on purpose: one owner, the step function. Everything inside is a value. What it extends is
 * the configuration that is wanted.
 */
export interface SteeringCore extends Judged {
  /**
   * The configuration whose steering is in force, while the one that is wanted has another that is
   * not published yet or was refused; null if they do not differ.
   */
  serving: Judged | null;
  /** Null if no table was there at the start, or its rows have been planned or replaced. */
  saved: SavedSteering | null;
  /** By key: the targets of what is wanted and of what serves. */
  probed: ReadonlyMap<string, ProbeTarget>;
  /** In a cluster, and on its followers. */
  readonly recentLists: RecentLists;
  readonly tracks: Map<string, Track>;
  /** What the other servers of the cluster believe; null if this one judges alone. */
  vantages: Vantages | null;
  /** What all of them believe together; empty without others. */
  agreed: ReadonlyMap<string, AgreedTrack>;
  /** For which servers speak, `default` too; none if all speak for all (src/steering/health/speakers.ts). */
  places: readonly string[];
  /** Their statuses before the start, by target, until this server has its own (earlier.ts). */
  earlierPlaces: ReadonlyMap<string, PlaceStatuses>;
  /** How clients were shared before the start, until this server shares them (learned.ts). */
  earlierBalance: { readonly balance: LearnedBalance; readonly until: number } | null;
  /** What a cluster believes that this server follows; null if it probes by itself. */
  following: Following | null;
  /** By `pool/endpoint`: only endpoints whose load is known at the moment. In a server the map of `loadTable`. */
  loads: ReadonlyMap<string, LoadFact>;
  /** Written by the functions of loads.ts alone. */
  readonly loadTable: LoadTable;
  /** How often the regions of each policy ask. */
  answered: ReadonlyMap<string, AnswerCounts>;
  /** Null if no other server reports its answers. */
  gathered: GatheredAnswers | null;
  /** Null: this server estimates by itself. */
  sharedEstimate: SharedEstimate | null;
  /** Scores of the operator's own strategies, by scoreKey; null: the site is left out. */
  scores: ReadonlyMap<string, number | null>;
  /** Latencies that were measured. Those of the list of a map are with the map. */
  measured: MeasuredLatencies;
  /** By the id of an endpoint from a source: when its start ends or has ended (starts.ts). */
  starts: Map<string, number>;
  /** Machines that were added to a pool and have never been up (newcomers.ts). */
  newcomers: Set<string>;
  /** What the browsers of single regions cannot reach. */
  unreached: readonly Unreached[];
  /** Since when the server gets more queries than it can answer; null: it does not. */
  overloadedSince: number | null;
  /** What operators force by verbs; those of the configuration are in `desired`. */
  forced: readonly ForcedState[];
  /** From the clock of events to UNIX time, in which forced states are. Milliseconds. */
  unixOffsetMs: number;
  /** By id: the maps that plans were last prepared with. */
  mapFacts: ReadonlyMap<string, MapFacts>;
  /** The policies in force, as they were published. */
  policies: Map<string, PolicyRecord>;
  planned: PlannedWith;
  /** Plans of what is wanted, while their publication is under way. */
  prepared: PlanSet | null;
  /** Until then the first round of probes may last (core.ts, first-round); null: it is over. */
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

export const RULE_PARTS = ["pops", "pools", "probes", "loads", "maps", "policies"] as const;

/** The part of a state that health and plans depend on. */
export function steeringRules(state: DesiredState): PlainState {
  const { pops, pools, probes, loads = [], maps, policies, sources, allowAddresses } = state;
  const outside = { ...(sources && { sources }), ...(allowAddresses && { allowAddresses }) };
  return { ...NOTHING_DESIRED, pops, pools, probes, loads, maps, policies, ...outside };
}

/** The configuration by which clients are steered, and what is thought of its endpoints. */
export function served(core: SteeringCore): Judged {
  return core.serving ?? core;
}

export interface AnswerCounts {
  /** Since the words were taken, by run of neighbouring regions (src/runtime/dataplane/tallies.ts). Null after a restart. */
  readonly totals: Float64Array | null;
  readonly recent: Float64Array;
  /** Whether anything was asked of late. */
  readonly isAsked: boolean;
  /** Not given after a restart. */
  readonly flow?: AnswerFlow;
}

/** The answers of the last steps, by run of regions. */
interface AnswerFlow {
  readonly at: number;
  /** Of this server in the last step. */
  readonly own: Float64Array;
  /** Of all servers, the oldest first. */
  readonly steps: readonly Float64Array[];
  /** The most in a step before those. */
  readonly peak: Float64Array;
  /** Other servers that are counted, and steps since their number has grown. */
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
  /** Endpoints that take only so many steps of their weight (src/steering/rules/relief.ts). */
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

/** What has come from the cluster. */
export interface Followed {
  /** Of the configuration that the publisher had. */
  readonly revision: number;
  readonly beliefs: Beliefs;
  /** When it came, by the clock of events; before the start if it was kept on disk. Milliseconds. */
  readonly at: number;
  /** What this server believed last, for one that has just started; null if it never did. */
  readonly own: OwnBeliefs | null;
}

/** Of a server that follows: with the revision of the table that it has taken over. */
export interface OwnBeliefs extends Pick<Beliefs, "digest" | "statuses"> {
  readonly revision: number;
}

/** What a table is about. */
interface TakenTable {
  readonly revision: number;
  /** Of its list of targets. */
  readonly digest: string;
}

export interface Following {
  readonly latest: Followed | null;
  /** Targets for which `latest` was taken over; null: it was not. */
  readonly takenFor: SteeringCore["probed"] | null;
  /** Of the table that was taken over last; null before the first. */
  readonly taken: TakenTable | null;
  /** W2. */
  readonly doubted: ReadonlySet<string>;
  /** Those of them whose probe this server could not send since. */
  readonly unsent: Set<string> | null;
  /** Where single regions differ; null if they do not. */
  readonly regions: FollowedRegions | null;
  /** From when on the health is old, by the clock of events; null before the first configuration. */
  readonly oldAt: number | null;
  /** W5, W6: the address families in which own probes count; null while the cluster decides. */
  readonly alone: Set<ProbeTarget["family"]> | null;
}

export interface FollowedRegions {
  readonly places: readonly string[];
  /** By key of the target. */
  readonly divided: ReadonlyMap<string, PlaceStatuses>;
}
