// SPDX-License-Identifier: Apache-2.0
/**
 * Counts the recent queries of each region, by policy, and detects sudden rises. Queries show
 * better than the number of addresses where clients are, since a country with many addresses may
 * have no clients. A resolver sends one query for many clients, so the counts only compare regions.
 * The amount of load comes from load reports. In a cluster the queries of all servers count. A run
 * of adjacent regions may share one counter, called a "part"; `runOf` gives the part of a region. A
 * "step" is the interval between two counts, and the "peak" is the highest count of an earlier
 * step.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { runOf } from "../../base/common/runs.ts";
import { type Region } from "../geo/types.ts";
import { type Merging } from "../rules/merged-lines.ts";
import { type BalanceInput } from "../rules/rows.ts";
import type { AnswerCounts, SteeringCore } from "./state.ts";

/** What is left of a count after one step. The last minute counts for most. */
const DECAY = 0.92;

/** The interval between two counts. */
const STEP_MS = 5000;
/**
 * A rise counts for this many steps. By then the reports have confirmed it, or it brought no load.
 */
const RISE_STEPS = 4;
/**
 * This many steps must be known before a rise counts, since the usual peak is learned from them.
 */
const WARM_STEPS = 12;
/** Resolvers query in waves of one TTL, so a rise is measured against a peak that fades slowly. */
const PEAK_DECAY = 0.995;
/** A rise counts from RISE_MIN times the peak, and as at most RISE_MAX times. */
const RISE_MIN = 1.5;
const RISE_MAX = 3;
/** With a peak of fewer queries in a step, a rise may be chance. */
const PEAK_MIN = 20;
/** Standard deviations of a count by which it must have grown. */
const RISE_SIGMAS = 5;

/**
 * Takes one step of counting. `answers` are this server's totals by policy. The counts of the other
 * servers are added.
 */
export function countAnswers(
  core: SteeringCore,
  answers: ReadonlyMap<string, Float64Array>,
  now: number,
): ReadonlyMap<string, AnswerCounts> {
  const { servers = 0, answers: others } = core.gathered ?? {};
  return new Map(
    [...answers].map(([policy, totals]) => {
      const previous = core.answered.get(policy);
      const before = previous?.recent.length === totals.length ? previous : undefined;

      // The queries since the last step. The counters of a new configuration begin at 0. After a
      // restart the old totals are null, and the first step counts nothing.
      const localQueries = totals.map((total, part) =>
        before ? Math.max(0, total - (before.totals?.[part] ?? total)) : total,
      );

      // A server with another configuration may have other regions.
      const remoteQueries =
        others?.get(policy)?.length === totals.length ? others.get(policy) : undefined;
      const recent = localQueries.map(
        (queries, part) =>
          (before?.recent[part] ?? 0) * DECAY + queries + (remoteQueries?.[part] ?? 0),
      );

      // After a pause of this thread, a count is that of several steps, and is scaled down to one.
      // Without a previous step its duration is unknown, so it counts as 0.
      const scale = before?.flow ? STEP_MS / Math.max(STEP_MS, now - before.flow.at) : 0;
      const localStep = localQueries.map((queries) => queries * scale);
      const clusterStep = localStep.map((queries, part) => queries + (remoteQueries?.[part] ?? 0));
      const flow = {
        at: now,
        own: localStep,
        servers,
        ...appendStep(before?.flow, clusterStep, servers),
      };
      return [policy, { totals, recent, isAsked: recent.some((count) => count > 0), flow }];
    }),
  );
}

/**
 * Adds a step to the window of the last RISE_STEPS. Only steps that leave the window feed the peak,
 * so a rise does not hide itself. `known` counts the steps from which the peak was learned.
 */
function appendStep(before: AnswerCounts["flow"], counts: Float64Array, servers: number) {
  if (before === undefined) return { steps: [counts], peak: counts, known: 0 };
  const steps = [...before.steps, counts];
  const oldest = steps.length > RISE_STEPS ? steps.shift() : undefined;
  const peak = before.peak.map((peakCount, part) =>
    Math.max(peakCount * PEAK_DECAY, oldest?.[part] ?? 0),
  );
  // The queries of a server that has just joined are no rise, so learning starts again.
  return { steps, peak, known: servers > before.servers ? 0 : before.known + 1 };
}

/** How many times its usual queries a region has just begun to send; 1 without such a rise. */
export function findQueryRise(core: SteeringCore, policy: string, region: number): number {
  const flow = core.answered.get(policy)?.flow;
  const regions = core.policies.get(policy)?.structure.regions;
  if (flow === undefined || regions === undefined || flow.known < WARM_STEPS) return 1;
  const part = runOf(region, regions.length, flow.peak.length);
  return measureRise(flow.steps.at(-1)![part]!, flow.peak[part]!);
}

function measureRise(count: number, peak: number): number {
  // The standard deviation of a random count is its square root.
  const isRise = count >= Math.max(RISE_MIN * peak, peak + RISE_SIGMAS * Math.sqrt(peak));
  return isRise && peak >= PEAK_MIN ? Math.min(RISE_MAX, count / peak) : 1;
}

/** The recent queries of a region of a policy. Null while the policy has had none. */
export function countRecentQueries(
  core: SteeringCore,
  policy: string,
  region: number,
): number | null {
  const counts = core.answered.get(policy);
  const regions = core.policies.get(policy)?.structure.regions;
  if (counts === undefined || regions === undefined || !counts.isAsked) return null;
  const parts = counts.recent.length;
  return (
    counts.recent[runOf(region, regions.length, parts)]! * weighRegions(regions, parts)[region]!
  );
}

const findWeights = remembered((_: readonly Region[]) => new Map<number, Float64Array>());

/**
 * By region: its fraction of the counter that it shares with its neighbours, by their numbers of
 * addresses.
 */
function weighRegions(regions: readonly Region[], parts: number): Float64Array {
  return getOrCompute(findWeights(regions), parts, () => {
    if (parts === regions.length) return new Float64Array(parts).fill(1);

    const sums = new Float64Array(parts);
    for (const [i, { addresses = 1 }] of regions.entries())
      sums[runOf(i, regions.length, parts)]! += addresses;
    return Float64Array.from(
      regions,
      ({ addresses = 1 }, i) => addresses / sums[runOf(i, regions.length, parts)]!,
    );
  });
}

/**
 * `countRecentQueries` and `findQueryRise`, also for a stand-in: the one policy that represents
 * equal lines of many policies in load sharing. Its counts are the sums of theirs.
 */
export function createQueryCounts(
  core: SteeringCore,
  merging: Merging | null,
): Pick<BalanceInput, "asked" | "rise"> {
  const sums = new Map<string, ReturnType<typeof sumMembers>>();
  const findSums = (id: string) => getOrCompute(sums, id, () => sumMembers(core, merging!, id));

  return {
    asked: (id, region) =>
      merging?.lines.has(id) ? findSums(id).asked[region]! : countRecentQueries(core, id, region),
    rise(id, region) {
      if (!merging?.lines.has(id)) return findQueryRise(core, id, region);
      const { latest, peak } = findSums(id);
      return measureRise(latest[region]!, peak[region]!);
    },
  };
}

/** Sums the counts of all members of a merged line, by region. */
function sumMembers({ answered }: SteeringCore, { lines, sources }: Merging, id: string) {
  const {
    members,
    structure: { regions },
  } = lines.get(id)!;
  const asked = new Float64Array(regions.length);
  const [latest, peak] = [asked.slice(), asked.slice()];

  for (const { source, line } of members) {
    const { policy, lineOf } = sources[source]!;
    const counts = answered.get(policy.id);
    if (!counts?.isAsked) continue;

    const { recent, flow } = counts;
    const weights = weighRegions(regions, recent.length);
    // The last step counts only once the peak is known.
    const step = flow !== undefined && flow.known >= WARM_STEPS ? flow.steps.at(-1)! : null;
    for (let region = 0; region < regions.length; region += 1) {
      if (lineOf[region] !== line) continue;

      const part = runOf(region, regions.length, recent.length);
      asked[region]! += recent[part]! * weights[region]!;
      if (step === null) continue;
      latest[region]! += step[part]!;
      peak[region]! += flow!.peak[part]!;
    }
  }
  return { asked, latest, peak };
}
