// SPDX-License-Identifier: Apache-2.0
/**
 * The latency service. It receives the measurements of browsers and agents, finds the region of
 * each client, and passes them to measurements.ts, which updates the plans. The address of a user
 * is discarded as soon as its region is known.
 */

import { getCluster } from "../../cluster/access.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import { createLeaseHost } from "../../reconciler/service-host/leases.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { healthRole } from "../../runtime/failover/cluster-health.ts";
import type { LocatedReport } from "../../runtime/threads/cluster-messages.ts";
import type { RelearnRequest } from "../../state/documents/schema-learning.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { chooseBrowserTargets } from "../../steering/planning/browser-targets.ts";
import type { ReportOutcome } from "../../steering/planning/latencies.ts";
import { createForgetOrders } from "./forget-orders.ts";
import { listGainMetrics, listGains } from "./gains.ts";
import { createLatencyService, type LatencyService, type Measurement } from "./measurements.ts";
import { createOutbox, validateForwardedReport } from "./passing.ts";
import { createReachability } from "./reachability.ts";
import { relearn } from "./relearn.ts";
import { createResolverService } from "./resolvers.ts";
import { createSharedLatencies } from "./shared.ts";
import { createUserLocator } from "./users.ts";

export interface BrowserReport {
  readonly latencies: readonly Measurement[];
  /** The unique name that the browser had its resolver look up (resolvers.ts). */
  readonly name?: string | undefined;
  /** The destinations that it could not reach; absent if it does not report failures. */
  readonly failed?: readonly string[] | undefined;
}

export const service = defineService("latency", (host) => {
  const userAt = createUserLocator(host.loop.publisher);
  const healthMode = healthRole(host.data.node);
  const role = () => getCluster(host.services).role();
  // Null on a single server.
  const shared =
    healthMode === "alone"
      ? null
      : createSharedLatencies(createLeaseHost(host), () => latencies.publish());

  const outbox = createOutbox(host.post);
  const isLeader = (): boolean => role() === "leader";
  const cluster = shared ? { shared, isLeader, passOn: outbox.add } : undefined;
  const orders = createForgetOrders(createLeaseHost(host), () => latencies.forget(orders.list()));
  const latencies: LatencyService = createLatencyService({
    ...host,
    userAt,
    cluster,
    orders: orders.list(),
  });

  const resolvers = createResolverService(host);
  const reachability = createReachability({ ...createLeaseHost(host), loop: host.loop });

  const recordReport = ({
    latencies: measurements,
    failed,
    ...located
  }: LocatedReport): ReportOutcome => {
    const user = userAt.of(located);
    // The last argument is the checksum of the reporting agent (0 if the report has none), or
    // undefined for a browser.
    const outcome = latencies.measuredBy(
      user,
      measurements,
      located.isOfAgent && (located.agent ?? 0),
    );
    // "impossible" means that the times are below the travel time of light.
    // A report without `failed` lists only successes, so it would distort the failure ratio.
    if (outcome === "impossible" || failed === undefined) return outcome;
    const reached = measurements.map(({ pop }) => pop);
    const isPassedOn = shared !== null && role() === "follower";
    return reachability.reported(user, reached, failed, isPassedOn) ? "taken" : outcome;
  };

  const getGains = (policy?: string) =>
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
      // "load-news" brings the reports that other servers have received.
      if (command.kind !== "load-news" || shared === null) return;
      const reports = command.reports?.flatMap(
        (report) => validateForwardedReport(host.loop.core, report) ?? [],
      );
      for (const report of reports ?? []) recordReport(report);
    },
    metrics: () => [...reachability.metrics(), ...listGainMetrics(getGains()!)],
    warnings: reachability.warnings,
    symptoms: () => symptomsFromWarnings("browsers", reachability.warnings()),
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
    gains: getGains,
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
    measured(client: string, { latencies: list, name, failed }: BrowserReport): ReportOutcome {
      if (name !== undefined) resolvers.reported(name, client);
      // A report with a name and no latencies only links the browser to its resolver.
      if (name !== undefined && list.length === 0) return "taken";

      const { tag, regions } = userAt(client);
      const report = { tag, regions, latencies: list, ...(failed && { failed }) };
      const outcome = recordReport(report);
      if (outcome === "taken" && shared !== null) outbox.add(report);
      return outcome;
    },
  };
});
