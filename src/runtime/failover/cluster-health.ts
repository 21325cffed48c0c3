// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges the health of endpoints with the cluster thread directly, so that no other work delays
 * it. A voting server reports its own probe results (its vantage). Every server reports the
 * statuses and loads that it acts on (its beliefs), which followers take over.
 */

import { sameValue } from "../../base/common/same-value.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { buildVantageReport, findTargetList } from "../../steering/health/agree.ts";
import {
  encodeRegionBeliefs,
  encodeStatuses,
  packLatencies,
  packLoads,
} from "../../steering/health/beliefs.ts";
import type { Track } from "../../steering/health/track.ts";
import { TrackChanges } from "../../steering/health/track-changes.ts";
import type { TargetList, VantageReport } from "../../steering/health/types.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import { believedTracks } from "../../steering/planning/judge.ts";
import { encodeMachineMarks } from "../../steering/planning/newcomers.ts";
import { listProbeLatencies } from "../../steering/planning/probe-latencies.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";
import type { BeliefsReport, ClusterReport } from "../threads/cluster-messages.ts";
import type { ClusterHealth } from "../threads/messages.ts";

export type Membership = Pick<NodeConfig, "name" | "cluster">;

/**
 * Loads change all the time, so they are reported on every fourth tick. Statuses are reported at
 * once.
 */
const LOAD_TICKS = 4;

/**
 * `votes`: the server decides on health together with the others. `follows`: it takes over their
 * verdicts. `alone`: it uses only its own probes.
 */
export function healthRole({ cluster }: Membership): "alone" | "votes" | "follows" {
  if (cluster?.verdicts !== "majority") return "alone";
  return "follow" in cluster ? "follows" : "votes";
}

const pickSpeaksFor = ({ cluster }: Membership) =>
  cluster && "speaksFor" in cluster ? { speaksFor: cluster.speaksFor } : {};

/**
 * Converts health from the cluster to a steering event; null if it does not concern this server's
 * role.
 */
export function eventFromClusterHealth(
  node: Membership,
  news: ClusterHealth,
  now: number,
): SteeringEvent | null {
  const role = healthRole(node);
  if (news.kind === "vantages") {
    const vantages = news.vantages && { ...news.vantages, name: node.name, ...pickSpeaksFor(node) };
    return role === "votes" ? { kind: "vantages", now, vantages } : null;
  }
  const { kind, unixMs, ...followed } = news;
  // Converts the Unix time of the message to the clock of `now`, by its age.
  const at = now - Math.max(0, Date.now() - unixMs);
  return role === "follows" ? { kind, now, followed: { ...followed, at } } : null;
}

/**
 * Returns a function to call after each tick, which posts the vantage and the beliefs if they have
 * changed.
 */
export function createHealthReporter(
  node: Membership,
  core: SteeringCore,
  post: (report: ClusterReport) => void,
): () => void {
  if (!node.cluster) return () => {};

  const reportBeliefs = createBeliefReporter(core, post);
  const describeVantage = describeWhenChanged(buildVantageReport);
  let lastReport: VantageReport | null = null;

  return () => {
    reportBeliefs();
    if (healthRole(node) !== "votes") return;

    const { probes: latencies } = core.measured;
    const vantage = describeVantage(findTargetList(core.probed), core.tracks);
    const machines = encodeMachineMarks(core);
    const optional = { ...(latencies && { latencies }), ...(machines && { machines }) };
    const report = { ...vantage, ...optional, ...pickSpeaksFor(node) };
    if (!sameValue(report, lastReport)) post({ kind: "vantage", report });
    lastReport = report;
  };
}

type Describer<T> = (list: TargetList, tracks: ReadonlyMap<string, Track>) => T;

/** Caches the result of `describe` until the targets or their health tracks change. */
function describeWhenChanged<T>(describe: Describer<T>): Describer<T> {
  const changes = new TrackChanges();
  let last: { readonly list: TargetList; readonly result: T } | undefined;
  return (list, tracks) => {
    // `take` lists the tracks (the health records of targets) that have changed since its last
    // call.
    const isSame = changes.take(tracks)?.length === 0;
    if (!isSame || last?.list !== list) last = { list, result: describe(list, tracks) };
    return last.result;
  };
}

/**
 * Returns a function that posts this server's beliefs for followers. A follower reports those it
 * has taken over, so that it can start from them again.
 */
export function createBeliefReporter(
  core: SteeringCore,
  post: (report: ClusterReport) => void,
): () => void {
  let lastReport: BeliefsReport | null = null;
  let ticks = 0;
  const describeBelieved = describeWhenChanged(encodeStatuses);

  return () => {
    // `following` is null unless this server is a follower. `vantages` is null unless it judges
    // health together with others.
    const { probed, loadTable, vantages, agreed, following } = core;
    const list = findTargetList(probed);
    const statuses = describeBelieved(list, believedTracks(core));
    const revision = following?.taken?.revision ?? 0;
    const doubted = following?.doubted.size ?? 0;
    const regions = vantages === null ? undefined : encodeRegionBeliefs(list, core.places, agreed);
    // A follower gets latencies from the other servers, and reports none.
    const latencies = following === null ? packLatencies(listProbeLatencies(core)) : undefined;
    const machines = encodeMachineMarks(core);
    const { digest } = list;

    ticks += 1;
    const isSame =
      lastReport?.beliefs.digest === digest &&
      lastReport.beliefs.statuses === statuses &&
      sameValue(lastReport.beliefs.regions, regions) &&
      sameValue(lastReport.beliefs.latencies, latencies) &&
      sameValue(lastReport.beliefs.machines, machines) &&
      lastReport.revision === revision &&
      lastReport.doubted === doubted;
    // Reports if anything but the loads has changed. Otherwise it reports only on every fourth
    // tick, and only if there are loads, or were some in the last report.
    if (isSame && ticks % LOAD_TICKS !== 0) return;

    const { plan, facts, draining } = loadTable;
    const loads = following === null ? packLoads(plan.endpoints.keys(), facts, draining) : null;
    if (isSame && loads === null && lastReport?.beliefs.loads === null) return;

    const measured = {
      ...(regions && { regions }),
      ...(latencies && { latencies }),
      ...(machines && { machines }),
    };
    lastReport = { revision, doubted, beliefs: { digest, statuses, loads, ...measured } };
    post({ kind: "beliefs", ...lastReport });
  };
}
