// SPDX-License-Identifier: Apache-2.0
/** Exchanges health with the thread of the cluster, so that no other work stands between the servers. */

import { sameValue } from "../../base/common/same-value.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { reportOf, targetList } from "../../steering/health/agree.ts";
import { packLatencies, packLoads, regionsOf, statusesOf } from "../../steering/health/beliefs.ts";
import type { Track } from "../../steering/health/track.ts";
import { TrackChanges } from "../../steering/health/track-changes.ts";
import type { TargetList, VantageReport } from "../../steering/health/types.ts";
import type { SteeringEvent } from "../../steering/planning/event.ts";
import { believedTracks } from "../../steering/planning/plan.ts";
import { allProbeLatencies } from "../../steering/planning/probe-latencies.ts";
import type { SteeringCore } from "../../steering/planning/state.ts";
import type { BeliefsReport, ClusterHealth, ClusterReport } from "../threads/messages.ts";

export type Membership = Pick<NodeConfig, "name" | "cluster">;

/** Loads change all the time, so they are reported with every fourth tick. Statuses go at once. */
const LOAD_TICKS = 4;

/** `votes`: it judges together with the other servers. `follows`: it takes their verdicts. */
export function healthRole({ cluster }: Membership): "alone" | "votes" | "follows" {
  if (cluster?.verdicts !== "majority") return "alone";
  return "follow" in cluster ? "follows" : "votes";
}

const speaking = ({ cluster }: Membership) =>
  cluster && "speaksFor" in cluster ? { speaksFor: cluster.speaksFor } : {};

/** Null if it does not concern this server. */
export function eventOf(node: Membership, news: ClusterHealth, now: number): SteeringEvent | null {
  const role = healthRole(node);
  if (news.kind === "vantages") {
    const vantages = news.vantages && { ...news.vantages, name: node.name, ...speaking(node) };
    return role === "votes" ? { kind: "vantages", now, vantages } : null;
  }
  const { kind, unixMs, ...followed } = news;
  const at = now - Math.max(0, Date.now() - unixMs);
  return role === "follows" ? { kind, now, followed: { ...followed, at } } : null;
}

/** Gives the function to call after each tick. It posts what has changed. */
export function createHealthReporter(
  node: Membership,
  core: SteeringCore,
  post: (report: ClusterReport) => void,
): () => void {
  if (!node.cluster) return () => {};
  const reportBeliefs = createBeliefReporter(core, post);
  const describeOwn = describeWhenChanged(reportOf);
  let last: VantageReport | null = null;
  return () => {
    reportBeliefs();
    if (healthRole(node) !== "votes") return;
    const { probes: latencies } = core.measured;
    const own = describeOwn(targetList(core.probed), core.tracks);
    const report = { ...own, ...(latencies ? { latencies } : {}), ...speaking(node) };
    if (!sameValue(report, last)) post({ kind: "vantage", report });
    last = report;
  };
}

type Describer<T> = (list: TargetList, tracks: ReadonlyMap<string, Track>) => T;

/** Keeps the result while outcomes only confirm the tracks. */
function describeWhenChanged<T>(describe: Describer<T>): Describer<T> {
  const changes = new TrackChanges();
  let last: { readonly list: TargetList; readonly result: T } | undefined;
  return (list, tracks) => {
    const isSame = changes.take(tracks)?.length === 0;
    if (!isSame || last?.list !== list) last = { list, result: describe(list, tracks) };
    return last.result;
  };
}

/** For followers. A follower reports what it has taken over, to start from there again. */
export function createBeliefReporter(
  core: SteeringCore,
  post: (report: ClusterReport) => void,
): () => void {
  let last: BeliefsReport | null = null;
  let ticks = 0;
  const describeBelieved = describeWhenChanged(statusesOf);
  return () => {
    const { probed, loadTable, vantages, agreed, following } = core;
    const list = targetList(probed);
    const statuses = describeBelieved(list, believedTracks(core));
    const revision = following?.taken?.revision ?? 0;
    const doubted = following?.doubted.size ?? 0;
    const regions = vantages === null ? undefined : regionsOf(list, core.places, agreed);
    // A server that follows has them from the others.
    const latencies = following === null ? packLatencies(allProbeLatencies(core)) : undefined;
    const { digest } = list;
    ticks += 1;
    const isSame =
      last?.beliefs.digest === digest &&
      last.beliefs.statuses === statuses &&
      sameValue(last.beliefs.regions, regions) &&
      sameValue(last.beliefs.latencies, latencies) &&
      last.revision === revision &&
      last.doubted === doubted;
    if (isSame && ticks % LOAD_TICKS !== 0) return;
    const { plan, facts, draining } = loadTable;
    const loads = following === null ? packLoads(plan.endpoints.keys(), facts, draining) : null;
    if (isSame && loads === null && last?.beliefs.loads === null) return;
    const measured = { ...(regions && { regions }), ...(latencies && { latencies }) };
    last = { revision, doubted, beliefs: { digest, statuses, loads, ...measured } };
    post({ kind: "beliefs", ...last });
  };
}
