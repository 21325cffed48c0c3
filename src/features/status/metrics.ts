// SPDX-License-Identifier: Apache-2.0
/** The metrics of the process, the data plane and the table. Other services add their own. */

import { isHidden } from "../../base/alias-id.ts";
import { runStart } from "../../base/runs.ts";
import { counterBlock, type Memory } from "../../dataplane/memory.ts";
import { tableUse } from "../../dataplane/publisher.ts";
import { countingReaders, readersEnd } from "../../dataplane/reader-counts.ts";
import { answersByPart, answersByPop } from "../../dataplane/tallies.ts";
import type { ThreadReport, XdpStatus } from "../../dataplane/threads.ts";
import { answersByZone } from "../../dataplane/zone-tallies.ts";
import { nameToText } from "../../dns/names.ts";
import type { Host } from "../../host/service.ts";
import { zoneCounts } from "../../host/zone-counts.ts";
import { histograms } from "../../layout/counters.ts";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../layout/gen/control.ts";
import { HISTOGRAM_ANSWER_TIME } from "../../layout/gen/counters.ts";
import { refusedFileFamily, refusedFiles } from "../../reload/refused-files.ts";
import { isBranch, policyOfBranch, wayOfBranch } from "../../resource/shares.ts";
import { socketDrops } from "../../system/socket-drops.ts";
import { version } from "../../system/version.ts";
import { currentEpoch } from "../../table/publish.ts";
import { counterFamilies, durationFamily, type Family, gauge } from "../../telemetry/metrics.ts";
import { processFamilies } from "../../telemetry/process.ts";
import type { ListeningReport } from "../../threads/messages.ts";
import { byInterface } from "./xdp.ts";

/** The latest messages of the main thread. */
export interface Reported extends ListeningReport {
  readonly threads: readonly ThreadReport[];
  readonly xdp: XdpStatus | null;
}

/** UNIX time of the saved table that is served; 0 if the table is live. */
export function staleSince(memory: Memory): number {
  return Atomics.load(memory.control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2) >>> 0;
}

/** Without a configuration those of the saved table, placeholders included. */
export function servedZones({ loop, configuration }: Host): number {
  return configuration.state.isConfigured
    ? zoneCounts(loop).served
    : loop.publisher.image.zoneCount;
}

export function serverMetrics(host: Host, { threads, xdp, listen }: Reported): readonly Family[] {
  const { memory, loop, data } = host;
  const { state } = host.configuration;
  const { failed, stale } = zoneCounts(loop);
  const use = tableUse(loop.publisher);
  const blocks = countingReaders(data).map(({ name, reader }) => ({
    worker: name,
    words: counterBlock(memory.shared, reader),
  }));
  return [
    ...processFamilies({ version, ...data.dataPlane }),
    ...byInterface(counterFamilies(blocks, { perWorker: true }), xdp),
    answerTimes(host),
    gauge("azimuth_table_epoch", "Publications of this process.", currentEpoch(memory.control)),
    gauge("azimuth_table_revision", "Revision in force.", loop.publisher.image.revision),
    gauge("azimuth_table_octets", "Octets of table memory.", use.total - use.free, {
      state: "used",
    }),
    gauge("azimuth_table_octets", "Octets of table memory.", use.free, { state: "free" }),
    gauge("azimuth_table_octets", "Octets of table memory.", use.retired, { state: "retired" }),
    gauge(
      "azimuth_table_stale_since_seconds",
      "UNIX time of the saved table that is served; 0 if the table is live.",
      staleSince(memory),
    ),
    gauge("azimuth_zones", "Zones served.", servedZones(host)),
    gauge(
      "azimuth_zones_failed",
      "Zones without any valid version, which return SERVFAIL.",
      failed,
    ),
    gauge(
      "azimuth_zones_stale",
      "Zones that are served in an older version, because the new one was refused.",
      stale,
    ),
    gauge(
      "azimuth_configuration_refused",
      "1 if the configuration was refused and the last good one is used.",
      state.isRefused ? 1 : 0,
    ),
    gauge(
      "azimuth_table_unsaved",
      "1 if the table could not be saved, so that a restart serves an older one.",
      host.unsaved() === null ? 0 : 1,
    ),
    refusedFileFamily(refusedFiles(state, loop.core)),
    total("azimuth_publications_total", "Tables published.", loop.last.publications),
    total("azimuth_publications_refused_total", "Tables refused.", loop.last.refused),
    total("azimuth_plan_words_written_total", "Words of plans changed.", loop.last.wordsWritten),
    popFamily(host),
    regionFamily(host),
    zoneFamily(host),
    dropFamily(listen),
    {
      name: "azimuth_thread_restarts_total",
      help: "Number of restarts of the thread.",
      type: "counter",
      samples: threads.map(({ name, restarts }) => ({ labels: { thread: name }, value: restarts })),
    },
  ];
}

function answerTimes({ memory, data: { readers } }: Host): Family {
  const { metric, help } = histograms.answerTime;
  return durationFamily(
    metric,
    help,
    readers.map(({ name, reader }) => ({
      labels: { worker: name },
      words: counterBlock(memory.shared, reader).subarray(HISTOGRAM_ANSWER_TIME),
    })),
  );
}

function dropFamily(listen: readonly string[]): Family {
  return {
    name: "azimuth_socket_drops_total",
    help: "Datagrams that the system dropped, because the buffers of the UDP sockets were full.",
    type: "counter",
    samples: [...socketDrops(listen)].map(([address, value]) => ({ labels: { address }, value })),
  };
}

function total(name: string, help: string, value: number): Family {
  return { name, help, type: "counter", samples: [{ labels: {}, value }] };
}

/** A policy with shares has a series for each branch. */
function policyLabels(id: string): Record<string, string> {
  return isBranch(id) ? { policy: policyOfBranch(id), branch: wayOfBranch(id) } : { policy: id };
}

function popFamily(host: Host): Family {
  const { loop } = host;
  return {
    name: "azimuth_steered_answers_total",
    help: "Answers from a policy, by the POP of the first endpoint in them.",
    type: "counter",
    samples: answersByPop(loop.publisher.tallies, readersEnd(host.data)).map(
      ({ policy, pop, answers }) => ({
        labels: { ...policyLabels(policy), pop },
        value: answers,
      }),
    ),
  };
}

/** Zones without a counter of their own have one series together, if anybody asks for them. */
function zoneFamily(host: Host): Family {
  const { zones, others } = answersByZone(host.loop.publisher.zoneTallies, readersEnd(host.data));
  const samples = zones.map(({ apex, answers }) => ({
    labels: { zone: nameToText(apex) },
    value: answers,
  }));
  return {
    name: "azimuth_zone_answers_total",
    help: "Answers by the zone of the question. Zones without a counter of their own are `other`.",
    type: "counter",
    samples: others === 0 ? samples : [...samples, { labels: { zone: "other" }, value: others }],
  };
}

/** Series of regions that a policy may have: a map of cities has thousands of regions. */
const REGION_SERIES_MAX = 250;

/**
 * Where a policy has more regions, neighbours share a series, as they share counters (tallies.ts). Those
 * without an answer have none.
 */
function regionFamily(host: Host): Family {
  const { core, publisher } = host.loop;
  const { tallies } = publisher;
  const counts = answersByPart(tallies, readersEnd(host.data));
  const samples = [...counts].flatMap(([policy, parts]) => {
    const regions = core.policies.get(policy)?.structure.regions ?? [];
    const counted = tallies.present?.policies.get(policy)?.regions;
    // Another configuration is about to come into force.
    if (regions.length !== counted || isHidden(policy)) return [];
    const series = Math.min(parts.length, REGION_SERIES_MAX);
    return Array.from({ length: series }, (_, i) => {
      const [first, end] = [i, i + 1].map((one) => runStart(one, parts.length, series));
      const [from, to] = [first!, end!].map((one) => runStart(one, regions.length, parts.length));
      const names = [regions[from!]!.name, regions[to! - 1]!.name];
      const region = [...new Set(names)].join(" to ");
      const value = parts.subarray(first, end).reduce((sum, count) => sum + count, 0);
      return { labels: { ...policyLabels(policy), region }, value };
    }).filter(({ value }) => value > 0);
  });
  return {
    name: "azimuth_steered_region_answers_total",
    help: "Answers from a policy by the region of the client, since the last change of policies or POPs.",
    type: "counter",
    samples,
  };
}
