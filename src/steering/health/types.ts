// SPDX-License-Identifier: Apache-2.0
/**
 * The types of health checks: targets that are probed, outcomes of probes, and the resulting
 * statuses. The prober is the part that sends probes. A round is one probe of a target, and
 * consists of a first attempt and its retries. The prober "abstains" if it cannot send a probe, so
 * that the round says nothing about the target.
 *
 * This folder does not import pools and policies. `ProbedPool` defines the parts of a
 * configuration that it needs, and the resources of src/steering/resource have matching shapes. So
 * neither folder imports the other, and a prober needs only this file.
 *
 * All times are milliseconds on the monotonic clock of this process.
 */
import type { LatencyProblem } from "../../base/common/latency-problem.ts";
import type { EndpointProbe, ProbeChoice, ProbeSettings } from "../../base/common/probe.ts";

export type { ProbeSettings, Thresholds } from "../../base/common/probe.ts";

export const healthStatuses = ["unknown", "up", "degraded", "down", "draining"] as const;

/**
 * `unknown`: no outcome yet, or no recent one. `degraded`: one address family is down, another is
 * not. `draining`: it is being taken out of service, whatever its health.
 */
export type HealthStatus = (typeof healthStatuses)[number];

/** One thing that is probed, however many endpoints depend on it. */
export interface ProbeTarget {
  /** The normalised address, port and settings. Equal keys mean equal requests. */
  readonly key: string;
  readonly probe: ProbeSettings;
  /** Canonical text (RFC 5952). */
  readonly address: string;
  readonly port: number;
  readonly family: 4 | 6;
  /**
   * Only API users with limited rights have configured it, so it is not probed at an address of
   * this machine.
   */
  readonly isLimited?: true;
  /** Set if the target is asked for its load, instead of whether it works. */
  readonly load?: LoadQuery;
  /** For the kinds `push` and `file`: the subjects whose verdicts apply to it (outside.ts). */
  readonly subjects?: readonly string[];
}

/** An address in another network, which a server with a healthy connection always reaches. */
export type ControlTarget = Pick<ProbeTarget, "address" | "port" | "family">;

/** The last result of probing a control target. */
export interface ControlStatus {
  /** `192.0.2.1:443` */
  readonly address: string;
  readonly family: ProbeTarget["family"];
  readonly passed: boolean;
  readonly reason: string;
}

/** What is read out of the answer of an endpoint that is asked for its load. */
export interface LoadQuery {
  /** With `push` the endpoint sends its load, and is not polled. */
  readonly format: "agent" | "json" | "prometheus" | "push";
  /**
   * Where the load is in the answer: the name of a number of the agent, a path in JSON, or a
   * metric.
   */
  readonly load: string;
  /** It is a counter: its growth per second is the load. */
  readonly rate: boolean;
  /** The name of the capacity, in the same form. "" if the endpoint does not report it. */
  readonly capacity: string;
  /**
   * Further resources such as memory, by name, each with a load and a capacity. Absent if there are
   * none.
   */
  readonly resources?: Readonly<Record<string, Pick<LoadQuery, "load" | "rate" | "capacity">>>;
  /** Path of the bearer token; "" for none. */
  readonly tokenFile: string;
  /** TLS: paths of the certificate that is shown to the endpoint, and of its key; "" for none. */
  readonly certificate?: string;
  readonly key?: string;
}

/**
 * A number as an endpoint sent it. It is a string if the endpoint sent something else, and null if
 * it sent nothing.
 */
export type Figure = number | string | null;

/** The numbers in one report of an endpoint, not yet checked. */
export interface LoadFigures {
  readonly load: Figure;
  readonly capacity: Figure;
  readonly resources?: Readonly<Record<string, Pick<LoadFigures, "load" | "capacity">>>;
  /** Their age according to the endpoint, milliseconds; null if it gives none. */
  readonly ageMs: number | null;
  /** The endpoint wants no new clients. */
  readonly draining: boolean;
  /** The round trips to its clients that an agent measures, and why it cannot measure them. */
  readonly latencies?: ClientLatencies;
  readonly latencyProblem?: LatencyProblem;
}

/** Round trips between an endpoint and its clients. */
export interface ClientLatencies {
  /** When they were measured: UNIX time by the clock of the endpoint, milliseconds. */
  readonly at: number;
  /** Pairs of a network, not yet validated, and its round trip in milliseconds. */
  readonly networks: readonly (readonly [string, number])[];
}

/** The result of asking an endpoint for its load once. */
export interface LoadReading {
  /** The key of the load target. */
  readonly key: string;
  readonly at: number;
  /** Null: there was no readable answer, see `reason`. */
  readonly figures: LoadFigures | null;
  readonly reason: string;
  /**
   * Set if a follower has passed the report on, and the report begins or ends a drain of this
   * endpoint.
   */
  readonly passedDrain?: { readonly follower: string; readonly endpoint: string };
}

/** From when to when a certificate is valid: UNIX time, seconds. */
export interface CertificateDates {
  readonly fromSecs: number;
  readonly toSecs: number;
}

/** The result of one round: the last attempt's, if there were several. */
export interface Outcome {
  /** The key of the target. */
  readonly key: string;
  readonly passed: boolean;
  /** Milliseconds from request to answer. For a failed attempt, the time until it failed. */
  readonly rttMs: number;
  /** For people: "200", "connection refused", "no answer within 500 ms". */
  readonly reason: string;
  readonly at: number;
  /** The prober could not probe: see `reason`; `passed` has no meaning. */
  readonly abstained?: boolean;
  /** No external verdict exists for it, so it is unknown. `passed` has no meaning. */
  readonly noVerdict?: boolean;
  /**
   * With `abstained`: the last status stays until the prober can judge again. Without this flag it
   * expires.
   */
  readonly holds?: boolean;
  /** The probe was not sent because this server lacks something for it, such as a secret. */
  readonly blocked?: true;
  /** The validity of the endpoint's certificate, if it sent one. */
  readonly certificate?: CertificateDates | null;
}

/** The prober's own statistics: gauges, and totals since its start. */
export interface ProberStats {
  /** Rounds that are running now. */
  readonly inFlight: number;
  /** Rounds skipped because they could not start in time. */
  readonly late: number;
  /** Attempts made, retries included. */
  readonly probes: number;
  readonly failures: number;
  /** Attempts without a result for the target, because the prober itself failed. */
  readonly abstained: number;
  /**
   * The address families in which it judges no endpoint (abstain.ts,
   * src/features/probes/controls.ts).
   */
  readonly cutFamilies: readonly ProbeTarget["family"][];
  /** Why some probes cannot be sent until the operator acts. Absent if all can. */
  readonly obstacles?: readonly string[];
  /** The results of the control targets. Absent if there are none. */
  readonly controls?: readonly ControlStatus[];
}

/** The messages that a prober sends to the control thread. */
export type ProberReport =
  | { readonly kind: "outcomes"; readonly outcomes: readonly Outcome[] }
  | { readonly kind: "loads"; readonly readings: readonly LoadReading[] }
  | ({ readonly kind: "stats" } & ProberStats);

/** The parts of a configuration that this folder needs. `DesiredState` has this shape. */
export interface ProbedConfiguration {
  readonly pools: readonly ProbedPool[];
  readonly probes: readonly (ProbeSettings & { readonly id: string })[];
  readonly loads?: readonly (LoadSettings & { readonly id: string })[];
}

/** How to ask for load. The resource `LoadSource` without its id. */
export interface LoadSettings extends LoadQuery {
  readonly port: number;
  readonly path: string;
  readonly tls: boolean;
  readonly verify: boolean;
  readonly ca: string;
  readonly host: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** `ProbeChoice` says which probes apply, and how many of them must be up. */
export interface ProbedPool extends ProbeChoice {
  readonly id: string;
  readonly endpoints: readonly ProbedEndpoint[];
  readonly probes: readonly string[];
  /** The id of the load source for its endpoints. Absent if they report no load. */
  readonly load?: string | null;
}

export interface ProbedEndpoint extends ProbeChoice {
  readonly id: string;
  readonly pop?: string;
  readonly v4: string | null;
  readonly v6: string | null;
  /** The CNAME target; null if it has none. */
  readonly target: string | null;
  /** The host name that its addresses came from. */
  readonly host?: string;
  /** An address that is probed in place of its own; null if there is none. */
  readonly probeAddress: string | null;
  /** Why its host name has given no address. Absent if it has some, or needs none. */
  readonly unresolved?: "pending" | "missing" | "empty" | "refused";
  /**
   * For an endpoint that was not configured directly: the host endpoint or discovery source that it
   * came from.
   */
  readonly from?: { readonly endpoint: string } | { readonly source: string };
  /** The addresses of `target`. */
  readonly probeAddresses?: readonly string[];
  /** Settings that adapt the probes to this endpoint. */
  readonly probe?: EndpointProbe;
  /** The port for probes. With 0, that of each probe is used. */
  readonly probePort: number;
  /** The port for load requests. If it is 0 or absent, that of the load source is used. */
  readonly loadPort?: number;
  /** Its configured capacity. 0 if none is set. */
  readonly capacity?: number;
  /** The same for further resources, by name. */
  readonly capacities?: Readonly<Record<string, number>>;
}

/** The votes of one server: a letter for each target, in the order of their keys. */
export interface VantageReport {
  /**
   * The digest of the list of targets that the letters refer to. Votes about an unknown list do not
   * count.
   */
  readonly digest: string;
  /** `u` up, `d` down, `n` without a verdict, `-` not judged. */
  readonly statuses: string;
  /** Absent if the server does not know its location. */
  readonly latencies?: PlacedLatencies;
  /**
   * The location paths of the regions for which its votes decide (speakers.ts). Absent means all
   * regions.
   */
  readonly speaksFor?: readonly string[];
  readonly machines?: MachineMarks;
  /** The reporting server. Added by the receiver. */
  readonly name?: string;
}

/** Which machines count for `minUpRatio` (src/steering/planning/newcomers.ts). */
export interface MachineMarks {
  /** The digest of the sorted list of machines. */
  readonly digest: string;
  /** For each machine: `p` it has been in service, `n` it is new, `-` not known. */
  readonly marks: string;
}

/** The round trips that the probes of one server measure. */
export interface PlacedLatencies {
  /** Location path of the server. */
  readonly location: string;
  /** Milliseconds by POP. */
  readonly ms: Readonly<Record<string, number>>;
}

/** The sorted keys of all targets, and a digest by which servers recognize the same list. */
export interface TargetList {
  readonly keys: readonly string[];
  readonly digest: string;
}

/** The reports of the other servers of the cluster. Each server is one vantage point. */
export interface Vantages {
  /** The number of servers in the cluster, including this one. */
  readonly servers: number;
  readonly reports: readonly VantageReport[];
  /** The name of this server, and the regions for which its votes decide, as in its own report. */
  readonly name?: string;
  readonly speaksFor?: readonly string[];
}
