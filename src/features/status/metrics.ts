// SPDX-License-Identifier: Apache-2.0
/** The metrics of the process, the data plane and the table. Other services add their own. */

import { isHidden } from "../../base/common/alias-id.ts";
import { runStart } from "../../base/common/runs.ts";
import { histograms } from "../../base/layout/counters.ts";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../base/layout/gen/control.ts";
import { HISTOGRAM_ANSWER_TIME } from "../../base/layout/gen/counters.ts";
import { version } from "../../base/system/version.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { listRefusedFiles, refusedFileFamily } from "../../reconciler/reload/refused-files.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { countZonesByState } from "../../reconciler/service-host/zone-counts.ts";
import { counterBlock, type Memory } from "../../runtime/dataplane/memory.ts";
import { tableUse } from "../../runtime/dataplane/publisher.ts";
import { listCountingReaders, readersEnd } from "../../runtime/dataplane/reader-counts.ts";
import type { Tallies } from "../../runtime/dataplane/tallies.ts";
import { answersByPart, sumAnswersByPolicyAndPop } from "../../runtime/dataplane/tally-sums.ts";
import type { ThreadReport, XdpStatus } from "../../runtime/dataplane/threads.ts";
import { answersByZone } from "../../runtime/dataplane/zone-tallies.ts";
import {
  type AnyFamily,
  counterFamilies,
  dropRepeatedSamples,
  durationSamples,
  type Family,
  family,
  type LongFamily,
  longFamily,
  type SampleOf,
  single,
} from "../../runtime/telemetry/metrics.ts";
import { processFamilies } from "../../runtime/telemetry/process.ts";
import type { ListeningReport } from "../../runtime/threads/messages.ts";
import { currentEpoch } from "../../serving/table/publish.ts";
import { isBranch, policyOfBranch, wayOfBranch } from "../../steering/resource/shares.ts";
import { readSocketDrops } from "./socket-drops.ts";
import { splitXdpByInterface } from "./xdp.ts";

export interface Reported extends ListeningReport {
  readonly threads: readonly ThreadReport[];
  readonly xdp: XdpStatus | null;
}

/**
 * Returns the UNIX time, in seconds, of the saved table that is being served; 0 if the table is
 * live.
 */
export function readSavedTableTime(memory: Memory): number {
  // The constant is an offset in octets, and `>> 2` makes it an index of 32-bit words.
  return Atomics.load(memory.control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2) >>> 0;
}

export function countServedZones({ loop, configuration }: Host): number {
  return configuration.state.isConfigured
    ? countZonesByState(loop).served
    : loop.publisher.image.zoneCount;
}

export function listServerMetrics(
  host: Host,
  { threads, xdp, listen }: Reported,
): readonly AnyFamily[] {
  const { memory, loop, data } = host;
  const { state } = host.configuration;
  const { failed, stale } = countZonesByState(loop);
  const use = tableUse(loop.publisher);
  // A reader is a thread that answers from the table. Each has a block of counters in shared
  // memory.
  const blocks = listCountingReaders(data).map(({ name, reader }) => ({
    worker: name,
    words: counterBlock(memory.shared, reader),
  }));

  return [
    ...processFamilies({ version, ...data.dataPlane }),
    ...splitXdpByInterface(counterFamilies(blocks, { perWorker: true }), xdp),
    buildAnswerTimeFamily(host),
    single("azimuth_table_epoch", currentEpoch(memory.control)),
    single("azimuth_table_revision", loop.publisher.image.revision),
    single("azimuth_table_bytes", use.total - use.free, { state: "used" }),
    single("azimuth_table_bytes", use.free, { state: "free" }),
    single("azimuth_table_bytes", use.retired, { state: "retired" }),
    single("azimuth_table_stale_since_seconds", readSavedTableTime(memory)),
    single("azimuth_zones", countServedZones(host)),
    single("azimuth_zones_failed", failed),
    single("azimuth_zones_stale", stale),
    single("azimuth_configuration_refused", state.isRefused ? 1 : 0),
    single("azimuth_table_unsaved", host.unsaved() === null ? 0 : 1),
    refusedFileFamily(listRefusedFiles(state, loop.core)),
    single("azimuth_publications_total", loop.last.publications),
    single("azimuth_publications_refused_total", loop.last.refused),
    single("azimuth_plan_words_written_total", loop.last.wordsWritten),
    ...buildPopFamilies(loop.publisher.tallies, readersEnd(data)),
    buildRegionFamily(host),
    buildZoneFamily(host),
    buildSocketDropFamily(listen),
    family(
      "azimuth_thread_restarts_total",
      threads.map(({ name, restarts }) => ({ labels: { thread: name }, value: restarts })),
    ),
  ];
}

function buildAnswerTimeFamily({ memory, data: { readers } }: Host): Family {
  const { metric, help } = histograms.answerTime;
  const samples = durationSamples(
    readers.map(({ name, reader }) => ({
      labels: { worker: name },
      words: counterBlock(memory.shared, reader).subarray(HISTOGRAM_ANSWER_TIME),
    })),
  );
  return { name: metric, help, type: "histogram", samples };
}

function buildSocketDropFamily(listen: readonly string[]): Family {
  return family(
    "azimuth_socket_drops_total",
    [...readSocketDrops(listen)].map(([address, value]) => ({ labels: { address }, value })),
  );
}

/** A policy with shares splits its traffic among branches, and has a series for each branch. */
function policyLabels(id: string): { policy: string; branch?: string } {
  return isBranch(id) ? { policy: policyOfBranch(id), branch: wayOfBranch(id) } : { policy: id };
}

/** The most series by policy and POP. A scrape of them takes seconds, and their text 20 MB. */
const POP_SERIES_MAX = 262_144;
/** The count of one series in memory. Octets. */
const COUNT_NEED = 64;

/**
 * Returns the answers by policy and POP. Beyond POP_SERIES_MAX the smallest series are omitted.
 * `tallies` are the counters of steered answers, and `readers` is the number of readers to sum
 * over.
 */
export function buildPopFamilies(tallies: Tallies, readers: number): AnyFamily[] {
  const counts = sumAnswersByPolicyAndPop(tallies, readers);
  const shown =
    counts.length <= POP_SERIES_MAX
      ? counts
      : counts.toSorted((a, b) => b.answers - a.answers).slice(0, POP_SERIES_MAX);
  const samples = shown.values().map(({ policy, pop, answers }) => ({
    labels: { ...policyLabels(policy), pop },
    value: answers,
  }));

  return [
    longFamily("azimuth_steered_answers_total", samples, COUNT_NEED * shown.length),
    family("azimuth_steered_series_omitted", [{ labels: {}, value: counts.length - shown.length }]),
    family("azimuth_steered_policies_combined", [
      { labels: {}, value: tallies.present?.others.size ?? 0 },
    ]),
  ];
}

/**
 * Zones without a counter of their own share the series "other", which exists only if it counts an
 * answer.
 */
function buildZoneFamily(host: Host): Family {
  const { zones, others } = answersByZone(host.loop.publisher.zoneTallies, readersEnd(host.data));
  const samples = zones.map(({ apex, answers }) => ({
    labels: { zone: nameToText(apex) },
    value: answers,
  }));
  return family(
    "azimuth_zone_answers_total",
    others === 0 ? samples : [...samples, { labels: { zone: "other" }, value: others }],
  );
}

/** The most region series of one policy. A map of cities has thousands of regions. */
const REGION_SERIES_MAX = 250;

/**
 * Returns the answers by policy and region. The regions of a policy are counted in `parts`, each a
 * run of neighbouring regions (tallies.ts). Beyond REGION_SERIES_MAX, neighbouring parts share a
 * series, labelled "first to last". A series without answers is left out. For example, with 1000
 * regions in 500 parts, the first series has parts 0 and 1, and so regions 0 to 3.
 */
function buildRegionFamily(host: Host): LongFamily {
  const { core, publisher } = host.loop;
  const { tallies } = publisher;
  const counts = answersByPart(tallies, readersEnd(host.data));

  const samples = counts.entries().flatMap(([policy, parts]) => {
    const regions = core.policies.get(policy)?.structure.regions ?? [];
    const countedRegions = tallies.present?.policies.get(policy)?.regions;
    // If the numbers differ, another configuration is about to come into force. A hidden policy
    // exists only for ALIAS records.
    if (regions.length !== countedRegions || isHidden(policy)) return [];

    const seriesCount = Math.min(parts.length, REGION_SERIES_MAX);
    const series: SampleOf<"azimuth_steered_region_answers_total">[] = [];
    for (let i = 0; i < seriesCount; i += 1) {
      // `runStart(i, n, k)` is where run `i` begins if `n` items are cut into `k` runs. The ends
      // are exclusive.
      const firstPart = runStart(i, parts.length, seriesCount);
      const endPart = runStart(i + 1, parts.length, seriesCount);
      let value = 0;
      for (let part = firstPart; part < endPart; part += 1) value += parts[part]!;
      if (value === 0) continue;

      const first = regions[runStart(firstPart, regions.length, parts.length)]!.name;
      const last = regions[runStart(endPart, regions.length, parts.length) - 1]!.name;
      const region = first === last ? first : `${first} to ${last}`;
      series.push({ labels: { ...policyLabels(policy), region }, value });
    }
    // Two regions may have the same name.
    return dropRepeatedSamples(series);
  });
  const holds = counts.values().reduce((sum, parts) => sum + parts.byteLength, 0);
  return longFamily("azimuth_steered_region_answers_total", samples, holds);
}
