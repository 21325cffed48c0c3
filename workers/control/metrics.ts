// SPDX-License-Identifier: Apache-2.0
/** All metrics of a server, collected for each scrape. */
import { runStart } from "../../src/base/runs.ts";
import { counterBlock } from "../../src/dataplane/memory.ts";
import { tableUse } from "../../src/dataplane/publisher.ts";
import { answersByPart, answersByPop } from "../../src/dataplane/tallies.ts";
import type { ReaderInfo } from "../../src/dataplane/threads.ts";
import { answersByZone } from "../../src/dataplane/zone-tallies.ts";
import { nameToText } from "../../src/dns/names.ts";
import { endpointFamilies } from "../../src/features/probes/metrics.ts";
import { histograms } from "../../src/layout/counters.ts";
import { HISTOGRAM_ANSWER_TIME, HISTOGRAM_WORDS } from "../../src/layout/gen/counters.ts";
import type { CatalogStatus } from "../../src/reload/catalogs.ts";
import { refusedFileFamily } from "../../src/reload/refused-files.ts";
import { socketDrops } from "../../src/system/socket-drops.ts";
import { currentEpoch } from "../../src/table/publish.ts";
import {
  counterFamilies,
  durationFamily,
  type Family,
  gauge,
} from "../../src/telemetry/metrics.ts";
import { processFamilies } from "../../src/telemetry/process.ts";
import type { ViewInput } from "./view.ts";
import { byInterface } from "./xdp-status.ts";

/** Whoever has counters of the data plane. */
export function countingReaders(input: ViewInput): readonly ReaderInfo[] {
  const { readers, transferReader, xdpReader } = input;
  return [
    ...readers,
    { name: "transfer", reader: transferReader },
    ...(xdpReader === null ? [] : [{ name: "xdp", reader: xdpReader }]),
  ];
}

/** What the view knows of the zones and the table as a whole. */
export interface ServedFacts {
  readonly served: number;
  readonly failed: number;
  readonly stale: number;
  /** UNIX time of the saved table that is served; 0 if it is live. */
  readonly staleSinceSecs: number;
}

export function metrics(input: ViewInput, facts: ServedFacts): readonly Family[] {
  const { memory, loop } = input;
  const use = tableUse(loop.publisher);
  const blocks = countingReaders(input).map(({ name, reader }) => ({
    worker: name,
    words: counterBlock(memory.shared, reader),
  }));
  const threads = input.threads();
  return [
    ...processFamilies({ version: input.version, ...input.dataPlane }),
    ...byInterface(counterFamilies(blocks, { perWorker: true }), input.xdp()),
    answerTimes(input),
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
      facts.staleSinceSecs,
    ),
    gauge("azimuth_zones", "Zones served.", facts.served),
    gauge(
      "azimuth_zones_failed",
      "Zones without any valid version, which return SERVFAIL.",
      facts.failed,
    ),
    gauge(
      "azimuth_zones_stale",
      "Zones that are served in an older version, because the new one was refused.",
      facts.stale,
    ),
    gauge(
      "azimuth_configuration_refused",
      "1 if the configuration was refused and the last good one is used.",
      input.configRefused() ? 1 : 0,
    ),
    gauge(
      "azimuth_table_unsaved",
      "1 if the table could not be saved, so that a restart serves an older one.",
      input.unsaved() === null ? 0 : 1,
    ),
    refusedFileFamily(input.refusedFiles()),
    total("azimuth_publications_total", "Tables published.", loop.last.publications),
    total("azimuth_publications_refused_total", "Tables refused.", loop.last.refused),
    total("azimuth_plan_words_written_total", "Words of plans changed.", loop.last.wordsWritten),
    ...endpointFamilies(loop.core),
    popFamily(input),
    regionFamily(input),
    zoneFamily(input),
    ...input.probeWatch.families(),
    ...catalogFamilies(input),
    ...upstreamFamilies(input),
    dropFamily(input),
    ...input.api.families(),
    ...input.families(),
    {
      name: "azimuth_thread_restarts_total",
      help: "Number of restarts of the thread.",
      type: "counter",
      samples: threads.map(({ name, restarts }) => ({ labels: { thread: name }, value: restarts })),
    },
  ];
}

function upstreamFamilies(input: ViewInput): readonly Family[] {
  const all = input.upstreams();
  const queries = all.flatMap(({ upstream, answered, failed }) => [
    { labels: { upstream, result: "answered" }, value: answered },
    { labels: { upstream, result: "failed" }, value: failed },
  ]);
  return [
    {
      name: "azimuth_upstream_up",
      help: "1 if the resolver of a forwarded zone is asked, 0 if it is left alone after failures.",
      type: "gauge",
      samples: all.map(({ upstream, state }) => {
        return { labels: { upstream }, value: state === "closed" ? 1 : 0 };
      }),
    },
    {
      name: "azimuth_upstream_queries_total",
      help: "Queries to resolvers of forwarded zones, by result.",
      type: "counter",
      samples: queries,
    },
  ];
}

function answerTimes({ memory, readers }: ViewInput): Family {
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

/** Of all threads together: a count for each bound, and one for what is above all. */
export function allAnswerTimes({ memory, readers }: ViewInput): Float64Array {
  const sums = new Float64Array(HISTOGRAM_WORDS - 1);
  for (const { reader } of readers) {
    const words = counterBlock(memory.shared, reader);
    for (let i = 0; i < sums.length; i += 1) sums[i]! += words[HISTOGRAM_ANSWER_TIME + i]!;
  }
  return sums;
}

function dropFamily({ listen }: ViewInput): Family {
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

/** One more than the highest number of those that count. */
export function readersEnd(input: ViewInput): number {
  return countingReaders(input).reduce((most, { reader }) => Math.max(most, reader + 1), 0);
}

function popFamily(input: ViewInput): Family {
  const { loop } = input;
  return {
    name: "azimuth_steered_answers_total",
    help: "Answers from a policy, by the POP of the first endpoint in them.",
    type: "counter",
    samples: answersByPop(loop.publisher.tallies, readersEnd(input)).map(
      ({ policy, pop, answers }) => ({
        labels: { policy, pop },
        value: answers,
      }),
    ),
  };
}

/** Zones without a counter of their own have one series together, if anybody asks for them. */
function zoneFamily(input: ViewInput): Family {
  const { zones, others } = answersByZone(input.loop.publisher.zoneTallies, readersEnd(input));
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
function regionFamily(input: ViewInput): Family {
  const { core, publisher } = input.loop;
  const { tallies } = publisher;
  const counts = answersByPart(tallies, readersEnd(input));
  const samples = [...counts].flatMap(([policy, parts]) => {
    const regions = core.policies.get(policy)?.structure.regions ?? [];
    const counted = tallies.present?.policies.find(({ id }) => id === policy)?.regions;
    // Another configuration is about to come into force.
    if (regions.length !== counted) return [];
    const series = Math.min(parts.length, REGION_SERIES_MAX);
    return Array.from({ length: series }, (_, i) => {
      const [first, end] = [i, i + 1].map((one) => runStart(one, parts.length, series));
      const [from, to] = [first!, end!].map((one) => runStart(one, regions.length, parts.length));
      const names = [regions[from!]!.name, regions[to! - 1]!.name];
      const region = [...new Set(names)].join(" to ");
      const value = parts.subarray(first, end).reduce((sum, count) => sum + count, 0);
      return { labels: { policy, region }, value };
    }).filter(({ value }) => value > 0);
  });
  return {
    name: "azimuth_steered_region_answers_total",
    help: "Answers from a policy by the region of the client, since the last change of policies or POPs.",
    type: "counter",
    samples,
  };
}

/** One gauge of each for a catalog; nothing on servers without. */
function catalogFamilies({ catalogs, loop }: ViewInput): readonly Family[] {
  const rows = [...loop.core.zones.keys()].flatMap((apex) => {
    const status = catalogs.statusOf(apex);
    return status === null ? [] : [{ labels: { catalog: apex }, status }];
  });
  const family = (name: string, help: string, of: (status: CatalogStatus) => number): Family => {
    const samples = rows.map(({ labels, status }) => ({ labels, value: of(status) }));
    return { name: `azimuth_catalog_${name}`, help, type: "gauge", samples };
  };
  if (rows.length === 0) return [];
  return [
    family("members", "Zones that are served because a catalog lists them.", (s) => s.members),
    family("clashes", "Listed zones that already exist elsewhere.", (s) => s.clashes.length),
    family("broken", "1 if the catalog cannot be used.", (s) => (s.broken === null ? 0 : 1)),
  ];
}
