// SPDX-License-Identifier: Apache-2.0
/**
 * Reports to the thread of the cluster what this server believes of endpoints, for the servers that
 * follow the cluster. One of those reports what it has taken over, to start from there again.
 */
import { sameValue } from "../../../base/same-value.ts";
import { believedTracks } from "../../../control/plan.ts";
import { allProbeLatencies } from "../../../control/probe-latencies.ts";
import type { ControlCore } from "../../../control/state.ts";
import { targetList } from "../../../health/agree.ts";
import { packLatencies, packLoads, regionsOf, statusesOf } from "../../../health/beliefs.ts";
import type { BeliefsReport, ClusterReport } from "../../../threads/messages.ts";

/** Loads are never still: they are reported with every so manieth tick, statuses at once. */
const LOAD_TICKS = 4;

/** To be called with each tick. */
export function createBeliefReporter(
  core: ControlCore,
  post: (report: ClusterReport) => void,
): () => void {
  let last: BeliefsReport | null = null;
  let ticks = 0;
  return () => {
    const { probed, loadTable, vantages, agreed, following } = core;
    const list = targetList(probed);
    const statuses = statusesOf(list, believedTracks(core));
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
