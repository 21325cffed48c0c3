// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the latencies that browsers, agents and probes measure, and updates the plans with the
 * results (src/steering/planning/latencies.ts). The address of a user is discarded as soon as its
 * region is known.
 */
import { isDeepStrictEqual } from "node:util";
import { addressText } from "../../base/common/address.ts";
import { hashText } from "../../base/common/hash.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LocatedReport } from "../../runtime/threads/cluster-messages.ts";
import { resolveServerPlace } from "../../state/config/site.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import type { LoadReading, PlacedLatencies } from "../../steering/health/types.ts";
import type { TrialProgress } from "../../steering/learn/comparisons.ts";
import type { Selection } from "../../steering/learn/forgetting.ts";
import { listMeasuredPairs, type ReportOutcome } from "../../steering/planning/latencies.ts";
import {
  listProbeLatencyDocuments,
  measureProbeLatencies,
} from "../../steering/planning/probe-latencies.ts";
import type { LatencyDocument } from "../../steering/planning/report-shapes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { TRIAL_ROUND_MS } from "../../steering/rules/trials.ts";
import { createEstimator, type Estimator } from "./estimator.ts";
import { LATENCIES_FILE_NAME, readLatencies, writeLatencies } from "./file.ts";
import { REPORT_AGE_MAX_MS } from "./passing.ts";
import type { SharedLatencies } from "./shared.ts";
import { createUserLocator, type User, type UserLocator } from "./users.ts";

/** Time between two evaluations of new measurements. Milliseconds. */
const SETTLE_MS = 5000;
/** Time between two writes of the file. Milliseconds. */
const WRITE_MS = 60_000;
/** Time between two evaluations of this server's probes. Milliseconds. */
const PROBES_MS = 60_000;
/**
 * The most networks that are read from one report. An agent sends no more, and a longer list over
 * the API would block this thread.
 */
const NETWORKS_MAX = 256;

export interface Measurement {
  readonly pop: string;
  readonly ms: number;
}

export interface LatencyService {
  /** Records the measurements of a browser. `client` is a valid address. */
  measured(client: string, list: readonly Measurement[]): ReportOutcome;
  readonly measuredBy: Estimator["take"];
  publish(): void;
  /** Records the latencies to client networks that agents send along with their load. */
  reported(readings: readonly LoadReading[]): void;
  latencies(): readonly LatencyDocument[];
  progress(): TrialProgress;
  /** Takes all of the store's orders to forget results, by id, and carries out the new ones. */
  forget(orders: ReadonlyMap<string, Selection>): void;
  /** `location` is that of this server, null if it is not configured. */
  configured(location: string | null, state: Pick<DesiredState, "pops">): void;
  tick(): void;
  close(): void;
}

export interface LatencyServiceOptions {
  readonly loop: Pick<Loop, "core" | "feed" | "publisher">;
  readonly stateFolder: string;
  readonly log: Log;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
  readonly userAt?: UserLocator;
  /** The orders to forget at the start. The file may have been written before them. */
  readonly orders?: ReadonlyMap<string, Selection>;
  /** Absent on a single server, which uses its own measurements. */
  readonly cluster?: LatencyCluster | undefined;
}

interface LatencyCluster {
  readonly shared: SharedLatencies;
  isLeader(): boolean;
  passOn(report: LocatedReport): void;
}

export function createLatencyService({
  loop,
  stateFolder,
  log,
  now,
  userAt = createUserLocator(loop.publisher),
  orders = new Map(),
  cluster,
}: LatencyServiceOptions): LatencyService {
  // Converts between the monotonic clock and the UNIX times in the file.
  const offsetMs = (): number => Date.now() - now();
  const saved = readLatencies(stateFolder, offsetMs(), now());
  logReadProblem(log, LATENCIES_FILE_NAME, saved);
  const estimator = createEstimator(loop, saved, now);
  const { table, comparisons } = estimator;

  let settledAt = now();
  let hasUnsavedChanges = estimator.forget(orders);
  const probes = createProbeLatencyTracker(loop, now());

  const publish = (): void => {
    const localFigures = estimator.summarize();
    // In a cluster, the results that the leader has stored replace the local ones.
    const { trials, ...figures } = cluster?.shared.over(localFigures) ?? localFigures;
    const round = Math.floor(Date.now() / TRIAL_ROUND_MS);
    const latencies = {
      ...figures,
      ...(trials && { trials: { ...trials, round } }),
      probes: probes.last(),
    };

    if (isDeepStrictEqual(latencies, { probes: null, ...loop.core.measured })) return;
    loop.feed({ kind: "latencies-measured", now: now(), latencies });
  };

  const writes = scheduleWrites({
    name: LATENCIES_FILE_NAME,
    log,
    now,
    intervalMs: () => WRITE_MS,
    delaysFirst: true,
    isNeeded: () => hasUnsavedChanges,
    write() {
      writeLatencies(stateFolder, estimator.save(), offsetMs());
      hasUnsavedChanges = false;
    },
  });

  const settle = (): void => {
    settledAt = now();
    hasUnsavedChanges ||= table.changed.size > 0;
    estimator.settle();
    probes.check(settledAt);
    publish();
  };

  const listLatencies = () => {
    const localPairs = listMeasuredPairs(table, now());
    return cluster?.shared.listed(localPairs) ?? localPairs;
  };
  const readLocalFigures = () => ({
    ...estimator.summarize(),
    progress: comparisons.listProgress(),
  });

  if (listLatencies().length > 0) publish();
  const measuredBy = estimator.take;

  return {
    publish,
    measuredBy,
    measured: (address, list) => measuredBy(userAt(address), list),
    reported: createAgentReportHandler(loop, (address, measurement, agent, isPushed) => {
      const user = address === null ? NOBODY : userAt(address);
      measuredBy(user, [measurement], agent);
      // Only pushed reports are forwarded. The other servers poll the other agents themselves.
      if (!isPushed) return;
      const { tag, checksum, regions } = user;
      cluster?.passOn({ isOfAgent: true, agent, tag, checksum, regions, latencies: [measurement] });
    }),
    configured: probes.configured,
    latencies: () => [...listLatencies(), ...listProbeLatencyDocuments(loop.core)],
    progress: () => cluster?.shared.progress() ?? comparisons.listProgress(),
    forget(allOrders) {
      if (!estimator.forget(allOrders)) return;
      hasUnsavedChanges = true;
      publish();
    },
    tick() {
      if (now() >= settledAt + SETTLE_MS) {
        settle();
        if (cluster?.isLeader()) void cluster.shared.write(readLocalFigures);
      }
      writes.tick();
    },
    close() {
      settle();
      void writes.close();
    },
  };
}

/** Derives latencies from the round trips of this server's probes, if its location is known. */
function createProbeLatencyTracker({ core }: Pick<Loop, "core">, startedAt: number) {
  /** Location path; "" if unknown. */
  let place = "";
  /** Undefined before the first check: then the measurements from before a restart apply. */
  let last: PlacedLatencies | null | undefined;
  const latest = () => (last === undefined ? (core.measured.probes ?? null) : last);
  // The first check is delayed, since the first probes after a start are slower.
  let checkedAt = startedAt;
  return {
    last: latest,
    configured(location: string | null, { pops }: Pick<DesiredState, "pops">): void {
      const resolved = location === null ? "" : resolveServerPlace(location, pops);
      // A string is an error.
      place = typeof resolved === "string" ? "" : resolved.location;
    },
    check(now: number): void {
      if (now < checkedAt + PROBES_MS) return;
      checkedAt = now;
      last = place === "" ? null : measureProbeLatencies(core, place);
    },
  };
}

/**
 * A placeholder client for an agent that has none yet. It registers the agent, so that its POP can
 * be tried.
 */
const NOBODY: User = { network: 0, tag: 0, checksum: 0, slot: 0, regions: [] };

/**
 * Returns a handler that passes each agent's list of latencies to `onMeasurement`, once for each
 * list. The address is null for an empty list.
 */
function createAgentReportHandler(
  loop: Pick<Loop, "core" | "publisher">,
  onMeasurement: (
    address: string | null,
    measurement: Measurement,
    agent: number,
    isPushed: boolean,
  ) => void,
): LatencyService["reported"] {
  const findAgent = createAgentFinder(loop);
  /** The timestamp of each agent's last list. */
  const lastListAt = new Map<string, number>();
  return (readings) => {
    // An agent repeats its list until it has a new one, so skipping it while maps are compiled
    // loses nothing.
    if (loop.publisher.image.maps.length === 0) return;
    for (const { key, figures } of readings) {
      const { at = 0, networks = [] } = figures?.latencies ?? {};
      if (at === lastListAt.get(key) || Math.abs(Date.now() - at) > REPORT_AGE_MAX_MS) continue;

      const reporter = findAgent(key);
      if (reporter === null) continue;
      lastListAt.set(key, at);

      const { pop, agent } = reporter;
      const isPushed = loop.core.loadTable.plan.targets.get(key)?.load?.format === "push";
      // An empty list only registers the agent. The 1 ms is a placeholder.
      if (networks.length === 0) onMeasurement(null, { pop, ms: 1 }, agent, isPushed);
      for (const [text, ms] of networks.slice(0, NETWORKS_MAX)) {
        const prefix = parsePrefix(text);
        if (typeof prefix !== "string")
          onMeasurement(addressText(prefix.octets), { pop, ms }, agent, isPushed);
      }
    }
  };
}

/**
 * Returns a function that finds the POP and the checksum of the agent behind a load request. The
 * POP comes from the configuration, so an agent cannot report for another. Null if the endpoints at
 * its address are at several POPs.
 */
function createAgentFinder({ core }: Pick<Loop, "core">) {
  return (key: string): { readonly pop: string; readonly agent: number } | null => {
    const { at, endpoints } = core.endpoints;
    const agentEndpoints = (core.loadTable.users.get(key) ?? []).map(
      (id) => endpoints[at.get(id) ?? -1],
    );
    const [first] = agentEndpoints;
    if (first === undefined || agentEndpoints.some((user) => user?.pop.id !== first.pop.id))
      return null;

    // The address is hashed rather than the key, which changes with the request's settings and
    // would make one machine count as two agents.
    const { v4, v6 } = first.endpoint;
    // The shift cuts the hash to 30 bits.
    return { pop: first.pop.id, agent: hashText(0, v4 ?? v6 ?? first.id) >> 2 };
  };
}
