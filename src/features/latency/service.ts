// SPDX-License-Identifier: Apache-2.0
/**
 * Receives the measurements of browsers and agents, finds the region of each, and updates the plans
 * with the results (src/steering/planning/latencies.ts). The address of a user is discarded as soon as its
 * region is known.
 */

import { isDeepStrictEqual } from "node:util";
import { addressText } from "../../base/common/address.ts";
import { hashText } from "../../base/common/hash.ts";
import { getCluster } from "../../cluster/access.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { leaseHost } from "../../reconciler/service-host/leases.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { healthRole } from "../../runtime/failover/cluster-health.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { LocatedReport } from "../../runtime/threads/messages.ts";
import { serverPlace } from "../../state/config/site.ts";
import type { RelearnRequest } from "../../state/documents/schema-learning.ts";
import { warned } from "../../state/documents/symptom.ts";
import { logProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import type { LoadReading, PlacedLatencies } from "../../steering/health/types.ts";
import type { TrialProgress } from "../../steering/learn/comparisons.ts";
import type { Selection } from "../../steering/learn/forgetting.ts";
import { chooseBrowserTargets } from "../../steering/planning/browser-targets.ts";
import { measuredPairs, type ReportOutcome } from "../../steering/planning/latencies.ts";
import { probeDocuments, probeLatencies } from "../../steering/planning/probe-latencies.ts";
import type { LatencyDocument } from "../../steering/planning/report-shapes.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { TRIAL_ROUND_MS } from "../../steering/rules/trials.ts";
import { createEstimator, type Estimator } from "./estimator.ts";
import { LATENCIES_FILE_NAME, readLatencies, writeLatencies } from "./file.ts";
import { createForgetOrders } from "./forget-orders.ts";
import { listGainMetrics, listGains } from "./gains.ts";
import { checkedReport, createOutbox, REPORT_AGE_MAX_MS } from "./passing.ts";
import { createReachability } from "./reachability.ts";
import { relearn } from "./relearn.ts";
import { createResolverService } from "./resolvers.ts";
import { createSharedLatencies, type SharedLatencies } from "./shared.ts";
import { createUserLocator, type User, type UserLocator } from "./users.ts";

/** Between two checks for new measurements. Milliseconds. */
const SETTLE_MS = 5000;
/** From one writing of the file to the next. Milliseconds. */
const WRITE_MS = 60_000;
/** Between two checks of the probes. Milliseconds. */
const PROBES_MS = 60_000;
/** Of one list. An agent sends no more, and a longer one over the API would hold up this thread. */
const NETWORKS_MAX = 256;

/** The measurement of one POP by a browser. */
export interface Measurement {
  readonly pop: string;
  readonly ms: number;
}

export interface BrowserReport {
  readonly latencies: readonly Measurement[];
  /** The name that it asked its resolver for. */
  readonly name?: string | undefined;
  /** What it could not reach; not given if it does not report that. */
  readonly failed?: readonly string[] | undefined;
}

export interface LatencyService {
  /** `client` is a valid address. */
  measured(client: string, list: readonly Measurement[]): ReportOutcome;
  /** The same for a user that is located already. */
  readonly measuredBy: Estimator["take"];
  /** Passes the figures on to the plans. */
  publish(): void;
  /** Agents have sent their load, and what they know of clients. */
  reported(readings: readonly LoadReading[]): void;
  latencies(): readonly LatencyDocument[];
  progress(): TrialProgress;
  /** It gets all orders of the store, by id, and carries out the new ones. */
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
  /** Not given: this server goes by its own figures. */
  readonly cluster?: LatencyCluster | undefined;
}

interface LatencyCluster {
  readonly shared: SharedLatencies;
  isLeader(): boolean;
  passOn(report: LocatedReport): void;
}

export const service = defineService("latency", (host) => {
  const userAt = createUserLocator(host.loop.publisher);
  const judging = healthRole(host.data.node);
  const role = () => getCluster(host.services).role();
  const shared =
    judging === "alone" ? null : createSharedLatencies(leaseHost(host), () => latencies.publish());
  const outbox = createOutbox(host.post);
  const isLeader = (): boolean => role() === "leader";
  const cluster = shared ? { shared, isLeader, passOn: outbox.add } : undefined;
  const orders = createForgetOrders(leaseHost(host), () => latencies.forget(orders.list()));
  const latencies: LatencyService = createLatencyService({
    ...host,
    userAt,
    cluster,
    orders: orders.list(),
  });
  const resolvers = createResolverService(host);
  const reachability = createReachability({ ...leaseHost(host), loop: host.loop });
  const take = ({ latencies: list, failed, ...located }: LocatedReport): ReportOutcome => {
    const user = userAt.of(located);
    const outcome = latencies.measuredBy(user, list, located.isOfAgent && (located.agent ?? 0));
    // A report without `failed` has successes only, whatever has happened.
    if (outcome === "impossible" || failed === undefined) return outcome;
    const reached = list.map(({ pop }) => pop);
    const isPassedOn = shared !== null && role() === "follower";
    return reachability.reported(user, reached, failed, isPassedOn) ? "taken" : outcome;
  };
  const gains = (policy?: string) =>
    listGains(
      host.loop.core,
      host.services.get(impactService).traffic,
      latencies.progress(),
      policy,
    );
  const hooks: Service = {
    onStore(changes) {
      reachability.onStore(changes);
      orders.onStore(changes);
      shared?.onStore(changes);
    },
    onCommand(command) {
      reachability.onCommand(command);
      orders.onCommand(command);
      shared?.onCommand(command);
      if (command.kind !== "load-news" || shared === null) return;
      const reports = command.reports?.flatMap((one) => checkedReport(host.loop.core, one) ?? []);
      for (const report of reports ?? []) take(report);
    },
    metrics: () => [...reachability.metrics(), ...listGainMetrics(gains()!)],
    warnings: reachability.warnings,
    symptoms: () => warned("browsers", reachability.warnings()),
    configured(loaded, state) {
      latencies.configured(loaded.node.location ?? null, state);
      reachability.configured(loaded, state);
    },
    onProbes(report) {
      if (report.kind === "loads") latencies.reported(report.readings);
    },
    onTransfer(report) {
      if (report.kind === "name-asked") resolvers.asked(report.name, report.client);
    },
    tick() {
      resolvers.tick();
      latencies.tick();
      reachability.tick();
      orders.tick();
      shared?.tick();
      outbox.tick();
    },
    stopping: latencies.close,
  };
  return {
    ...hooks,
    latencies: latencies.latencies,
    reachability: reachability.list,
    gains,
    relearn: (request: RelearnRequest) =>
      relearn({ core: host.loop.core, store: host.store, orders, shared }, request),
    /** Null if there is no such policy. */
    targets(client: string, policy: string): readonly string[] | null {
      const { core } = host.loop;
      const structure = core.policies.get(policy)?.structure;
      if (structure === undefined) return null;

      const { regions, tag } = userAt(client);
      const place = regions.find(({ map }) => map === structure.policy.map);
      const region = structure.regions.findIndex(({ name }) => name === place?.region);
      return region < 0 ? [] : chooseBrowserTargets(core, policy, region, tag);
    },
    /** The report of the browser with this address. */
    measured(client: string, { latencies: list, name, failed }: BrowserReport): ReportOutcome {
      if (name !== undefined) resolvers.reported(name, client);
      if (name !== undefined && list.length === 0) return "taken";
      const { tag, regions } = userAt(client);
      const report = { tag, regions, latencies: list, ...(failed && { failed }) };
      const outcome = take(report);
      if (outcome === "taken" && shared !== null) outbox.add(report);
      return outcome;
    },
  };
});

export function createLatencyService({
  loop,
  stateFolder,
  log,
  now,
  userAt = createUserLocator(loop.publisher),
  orders = new Map(),
  cluster,
}: LatencyServiceOptions): LatencyService {
  const offsetMs = (): number => Date.now() - now();
  const saved = readLatencies(stateFolder, offsetMs(), now());
  logProblem(log, LATENCIES_FILE_NAME, saved);
  const estimator = createEstimator(loop, saved, now);
  const { table, comparisons } = estimator;
  let settledAt = now();
  let unwritten = estimator.forget(orders);
  const probes = createOwnProbes(loop, now());

  const publish = (): void => {
    const own = estimator.summarize();
    const { trials, ...figures } = cluster?.shared.over(own) ?? own;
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
    isNeeded: () => unwritten,
    write() {
      writeLatencies(stateFolder, estimator.save(), offsetMs());
      unwritten = false;
    },
  });
  const settle = (): void => {
    settledAt = now();
    unwritten ||= table.changed.size > 0;
    estimator.settle();
    probes.check(settledAt);
    publish();
  };
  const listed = () => {
    const own = measuredPairs(table, now());
    return cluster?.shared.listed(own) ?? own;
  };
  const readOwn = () => ({ ...estimator.summarize(), progress: comparisons.listProgress() });
  if (listed().length > 0) publish();
  const measuredBy = estimator.take;
  return {
    publish,
    measuredBy,
    measured: (address, list) => measuredBy(userAt(address), list),
    reported: takeReports(loop, (address, one, agent, isPushed) => {
      const user = address === null ? NOBODY : userAt(address);
      measuredBy(user, [one], agent);
      // The other servers ask the other agents themselves.
      if (!isPushed) return;
      const { tag, checksum, regions } = user;
      cluster?.passOn({ isOfAgent: true, agent, tag, checksum, regions, latencies: [one] });
    }),
    configured: probes.configured,
    latencies: () => [...listed(), ...probeDocuments(loop.core)],
    progress: () => cluster?.shared.progress() ?? comparisons.listProgress(),
    forget(all) {
      if (!estimator.forget(all)) return;
      unwritten = true;
      publish();
    },
    tick() {
      if (now() >= settledAt + SETTLE_MS) {
        settle();
        if (cluster?.isLeader()) void cluster.shared.write(readOwn);
      }
      writes.tick();
    },
    close() {
      settle();
      void writes.close();
    },
  };
}

/** What the probes of this server measure, if it knows its place. */
function createOwnProbes({ core }: Pick<Loop, "core">, startedAt: number) {
  /** Location path; "" if unknown. */
  let place = "";
  /** Undefined before the first check: then the measurements from before a restart apply. */
  let last: PlacedLatencies | null | undefined;
  const latest = () => (last === undefined ? (core.measured.probes ?? null) : last);
  // The first probes after a start take longer.
  let checkedAt = startedAt;
  return {
    last: latest,
    configured(location: string | null, { pops }: Pick<DesiredState, "pops">): void {
      const found = location === null ? "" : serverPlace(location, pops);
      place = typeof found === "string" ? "" : found.location;
    },
    check(now: number): void {
      if (now < checkedAt + PROBES_MS) return;
      checkedAt = now;
      last = place === "" ? null : probeLatencies(core, place);
    },
  };
}

/** Stands for the clients of an agent that has none yet. Its POP can be tried all the same. */
const NOBODY: User = { network: 0, tag: 0, checksum: 0, slot: 0, regions: [] };

/** Passes on each list of an agent once. The address is null for an empty list. */
function takeReports(
  loop: Pick<Loop, "core" | "publisher">,
  note: (address: string | null, one: Measurement, agent: number, isPushed: boolean) => void,
): LatencyService["reported"] {
  const findAgent = createAgentFinder(loop);
  /** When the last list of each was made. */
  const seen = new Map<string, number>();
  return (readings) => {
    // A list comes until there is a new one: it is not lost while maps are compiled.
    if (loop.publisher.image.maps.length === 0) return;
    for (const { key, figures } of readings) {
      const { at = 0, networks = [] } = figures?.latencies ?? {};
      if (at === seen.get(key) || Math.abs(Date.now() - at) > REPORT_AGE_MAX_MS) continue;
      const found = findAgent(key);
      if (found === null) continue;
      seen.set(key, at);
      const { pop, agent } = found;
      const isPushed = loop.core.loadTable.plan.targets.get(key)?.load?.format === "push";
      if (networks.length === 0) note(null, { pop, ms: 1 }, agent, isPushed);
      for (const [text, ms] of networks.slice(0, NETWORKS_MAX)) {
        const prefix = parsePrefix(text);
        if (typeof prefix !== "string")
          note(addressText(prefix.octets), { pop, ms }, agent, isPushed);
      }
    }
  };
}

/**
 * Gives the POP and the checksum of the agent that answers a request for load. An agent cannot name a POP, so it
 * never reports for another. Null if the endpoints at its address are at several POPs.
 */
function createAgentFinder({ core }: Pick<Loop, "core">) {
  return (key: string): { readonly pop: string; readonly agent: number } | null => {
    const { at, endpoints } = core.endpoints;
    const users = (core.loadTable.users.get(key) ?? []).map((id) => endpoints[at.get(id) ?? -1]);
    const [first] = users;
    if (first === undefined || users.some((user) => user?.pop.id !== first.pop.id)) return null;

    // The key changes with the settings of the request. One machine would then count as two agents.
    const { v4, v6 } = first.endpoint;
    return { pop: first.pop.id, agent: hashText(0, v4 ?? v6 ?? first.id) >> 2 };
  };
}
