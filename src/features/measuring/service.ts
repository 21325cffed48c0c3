// SPDX-License-Identifier: Apache-2.0
/**
 * Reports sources of latency measurements (browsers and agents) that are switched on but yield
 * nothing. This would otherwise go unnoticed: browsers ignore the reply to a report, and a policy
 * without measurements steers by the map.
 *
 * Each server checks the requests and agents that it sees itself, so a follower reports its own.
 */

import { impactService } from "../../reconciler/impact/service.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { healthRole } from "../../runtime/failover/cluster-health.ts";
import type { BrowserRequest } from "../../runtime/http/browser-request.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import type { ReportOutcome } from "../../steering/planning/latencies.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { indexDestinations } from "../../steering/planning/unreached.ts";
import { type BrowserReport, service as latencyService } from "../latency/service.ts";
import { createUserLocator } from "../latency/users.ts";
import { AgentWatch } from "./agents.ts";
import { ArrivalWatch } from "./arrivals.ts";
import { BrowserWatch } from "./browsers.ts";
import { findLatencyUses, NO_USES } from "./uses.ts";

/**
 * Interval of the checks. Rates of queries cover half a minute, so they are read that often.
 * Milliseconds.
 */
const CHECK_MS = 30_000;
/**
 * Delay from a change of the configuration to the next check, so that many changes in a row share
 * one.
 */
const SETTLE_MS = 2000;

export interface Receipt {
  readonly outcome: ReportOutcome;
  /** Names in the report that are neither POPs nor CDNs. */
  readonly unknown: readonly string[];
}

export interface MeasuringService extends Service {
  /** Passes on the report of the browser with this address. */
  takeReport(client: string, report: BrowserReport): Receipt;
  /**
   * Records that a page's Content Security Policy has kept the browser from measuring these POPs.
   */
  takeBlocked(pops: readonly string[]): void;
  noteRequest(request: BrowserRequest): void;
  symptoms(): readonly Symptom[];
}

export interface MeasuringOptions {
  readonly loop: Pick<Host["loop"], "core" | "publisher">;
  /** Milliseconds of the monotonic clock. */
  readonly now: () => number;
  /** The rates of queries that this server answers. */
  readonly traffic: () => Traffic;
  /** Passes a browser's report to the latency service. */
  readonly measured: (client: string, report: BrowserReport) => ReportOutcome;
  /** The POPs that a browser should measure; null if there is no such policy. */
  readonly targets: (client: string, policy: string) => readonly string[] | null;
  /** False for a follower: it does not see the reports that other servers get. */
  readonly seesAllReports: boolean;
}

export const service = defineService("measuring", ({ loop, now, services, data }) =>
  createMeasuringService({
    loop,
    now,
    traffic: services.get(impactService).traffic,
    measured: services.get(latencyService).measured,
    targets: services.get(latencyService).targets,
    seesAllReports: healthRole(data.node) !== "follows",
  }),
);

export function createMeasuringService(options: MeasuringOptions): MeasuringService {
  const { loop, now, traffic, measured, targets, seesAllReports } = options;
  const { core } = loop;
  const locateUser = createUserLocator(loop.publisher);
  const browsers = new BrowserWatch(now);
  const agents = new AgentWatch(core, locateUser, now);
  const arrivals = new ArrivalWatch(core, now);
  // The policies and endpoints that use measured latencies, as of the last check.
  let uses = NO_USES;
  let nextCheckAt = 0;

  const isPop = (name: string): boolean => core.desired.pops.some(({ id }) => id === name);
  const isKnown = (name: string): boolean =>
    isPop(name) || indexDestinations(core.endpoints).has(name);

  return {
    takeReport(client, report) {
      const outcome = measured(client, report);
      const reached = report.latencies.map(({ pop }) => pop);
      const names = [...new Set([...reached, ...(report.failed ?? [])])];
      const unknown = names.filter((name) => !isKnown(name));
      // A page without measurements only identifies the browser's resolver.
      if (reached.length === 0) return { outcome, unknown };

      // "taken" means that the latency service could use the report.
      if (outcome === "taken") arrivals.hearBrowser(reached.filter(isPop));
      browsers.noteReport({
        network: locateUser(client).network,
        names,
        unknown,
        isImpossible: outcome === "impossible",
        lacksFailures: report.failed === undefined,
      });
      return { outcome, unknown };
    },
    takeBlocked: (pops) => browsers.noteBlocked(pops),
    noteRequest(request) {
      const { part, status, client = "", policy = "" } = request;
      const hasNoTargets =
        part === "targets" && status === 200 && targets(client, policy)?.length === 0;
      browsers.noteRequest(request, hasNoTargets);
    },

    onProbes(report) {
      // Without maps, no network can be located.
      if (report.kind !== "loads" || loop.publisher.image.maps.length === 0) return;
      for (const reading of report.readings) {
        const pop = agents.noteReading(reading);
        if (pop !== null) arrivals.noteAgentReport(pop);
      }
    },
    onCommand(command) {
      // "load-news" brings the reports that other servers of the cluster have received.
      if (command.kind !== "load-news") return;
      for (const { isOfAgent, latencies } of command.reports ?? []) {
        const pops = latencies.map(({ pop }) => pop).filter(isPop);
        if (!isOfAgent) arrivals.hearBrowser(pops);
        else for (const pop of pops) arrivals.noteAgentReport(pop);
      }
    },
    configured() {
      nextCheckAt = Math.min(nextCheckAt, now() + SETTLE_MS);
    },
    tick() {
      if (now() < nextCheckAt) return;
      nextCheckAt = now() + CHECK_MS;

      uses = findLatencyUses(core, traffic);
      // `look` is the periodic check of each watch.
      agents.look(uses);
      arrivals.look(uses);
    },
    symptoms: () => [
      ...browsers.listSymptoms(core.desired),
      ...agents.listSymptoms(uses),
      ...(seesAllReports ? arrivals.listSymptoms(uses, browsers.describeLastSign()) : []),
    ],
  };
}
