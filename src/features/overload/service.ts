// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the list of regular resolvers, whose queries are answered first in an overload, and reports
 * an overload with its causes. From the same query samples it estimates the busiest names.
 *
 * Each server learns for itself, also in a cluster: with anycast they have different resolvers. The list
 * stays in shared memory while this thread is restarted.
 */

import { randomInt } from "node:crypto";
import { getCluster } from "../../cluster/access.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import { writePriority, writeRegulars } from "../../runtime/dataplane/overload.ts";
import { type Family, family, single } from "../../runtime/telemetry/metrics.ts";
import type { OverloadConfig } from "../../state/config/node.ts";
import type { BusiestDocument, OverloadStatus } from "../../state/documents/documents.ts";
import type { Scope } from "../../state/documents/survey.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { watchBusiest } from "./busiest.ts";
import type { Cause } from "./causes.ts";
import { busiestFromSurvey, busiestToSums, SHARED_MAX } from "./cluster-busiest.ts";
import { REGULARS_FILE_NAME, readRegularsFile, writeRegularsFile } from "./file.ts";
import { listCoveredNetworks } from "./networks.ts";
import { createRegulars, learnRegulars, trimRegulars } from "./regulars.ts";
import { type OverloadWatch, watchOverload } from "./watch.ts";

/** Interval between writes of the file. */
const WRITE_MS = 60_000;

type OverloadHost = Pick<Host, "data" | "memory" | "stateFolder" | "log" | "now" | "timeText">;

export interface OverloadService extends Service {
  busiest(limit: number): BusiestDocument;
}

export const service = defineService("overload", (host) => {
  const local = createOverloadService(host);
  return {
    ...local,
    /**
     * A survey asks every server of the cluster, and adds up the answers. This is this server's
     * answer.
     */
    surveyPart: ({ topic }) =>
      topic === "busiest" ? { sums: busiestToSums(local.busiest(SHARED_MAX)) } : null,
    async busiestIn(scope: Scope, limit: number): Promise<BusiestDocument> {
      const survey =
        scope === "cluster" ? await getCluster(host.services).survey({ topic: "busiest" }) : null;
      return survey === null ? local.busiest(limit) : busiestFromSurvey(survey, limit);
    },
  };
});

export function createOverloadService(host: OverloadHost): OverloadService {
  const { data, memory, log, now } = host;
  const regularList = createRegularList(host);
  const udp = data.readers.filter(({ name }) => name.startsWith("udp")).map(({ reader }) => reader);
  const xdp = data.xdpReader === null ? [] : [data.xdpReader];
  const watch = watchOverload(memory, [...udp, ...xdp], now());
  const busiest = watchBusiest(
    memory,
    [...data.readers.map(({ reader }) => reader), ...xdp],
    now(),
  );

  // Returns why regular resolvers get no priority, or null if they do.
  const explainNoPriority = (): string | null => {
    if (!regularList.config().priority) return "node.overload.priority is false";
    // The pump is the loop that receives and sends the packets.
    return data.dataPlane.pump === "native" ? null : "it needs the native pump";
  };

  return {
    configured: ({ node }) => regularList.configure(node.overload),
    busiest: (limit) => busiest.list(now(), limit),
    tick() {
      busiest.tick(now());
      const wasActive = watch.isActive();
      regularList.tick(watch.tick(now()));
      if (watch.isActive() === wasActive) return;

      if (wasActive) log.info({ dropped: watch.last()?.dropped }, "the overload has ended");
      else log.warn(watch.causes(), "overload: more queries arrive than can be answered");
    },
    statusPart: () => ({
      overload: {
        refusal: explainNoPriority(),
        regularNetworks: regularList.size(),
        last: describeLastOverload(watch, host),
      },
    }),
    symptoms: () =>
      watch.isActive() ? [overloadToSymptom(describeLastOverload(watch, host)!)] : [],
    metrics: () => listOverloadMetrics(watch, regularList.size()),
    close: regularList.close,
  };
}

/**
 * Keeps the learned and the configured networks in shared memory, and saves the learned ones in the
 * state folder.
 */
function createRegularList({ data, memory, stateFolder, log, now }: OverloadHost) {
  const saved = readRegularsFile(stateFolder);
  logReadProblem(log, REGULARS_FILE_NAME, saved);
  const regulars = createRegulars(saved.rows);

  let config = data.node.overload;
  // The number of regular networks in shared memory, learned and configured.
  let size = 0;
  let isUnsaved = false;

  const publish = (): void => {
    trimRegulars(regulars, config.networksMax);
    // A configured prefix counts as the /24 or /48 networks in it, and is ignored if they are more
    // than 256.
    const networks = new Set(config.regular.flatMap((text) => listCoveredNetworks(text, 256)));
    for (const network of regulars.members.keys()) networks.add(network);
    size = networks.size;
    // The random number becomes the key of the filter's hash, at the first call only.
    writeRegulars(memory.overload, networks, randomInt(2 ** 32));
    writePriority(memory.overload, config.priority, config.xdpQueriesPerSecond);
  };

  const writes = scheduleWrites({
    name: REGULARS_FILE_NAME,
    log,
    now,
    intervalMs: () => WRITE_MS,
    isNeeded: () => isUnsaved,
    async write() {
      isUnsaved = false;
      await writeRegularsFile(stateFolder, regulars.members).catch((error) => {
        isUnsaved = true;
        throw error;
      });
    },
  });

  publish();
  return {
    config: () => config,
    size: () => size,
    configure(next: OverloadConfig): void {
      if (JSON.stringify(next) === JSON.stringify(config)) return;
      const sizeBefore = regulars.members.size;
      config = next;
      publish();
      isUnsaved ||= regulars.members.size < sizeBefore;
    },
    /**
     * `calm` has the samples since the last tick, and the seconds that they cover. It is null
     * during an overload, when nothing is learned.
     */
    tick(calm: ReturnType<OverloadWatch["tick"]>): void {
      const sizeBefore = regulars.members.size;
      const hasPeriodEnded =
        calm && config.priority && learnRegulars(regulars, calm.samples, calm.secs, config);
      // A list that was empty and still is need not be written.
      if (hasPeriodEnded && sizeBefore + regulars.members.size > 0) {
        publish();
        isUnsaved = true;
      }
      writes.tick();
    },
    close: writes.close,
  };
}

function describeLastOverload(
  watch: OverloadWatch,
  { timeText }: OverloadHost,
): OverloadStatus["last"] {
  const last = watch.last();
  if (last === null) return null;
  // Null while the overload lasts.
  const until = watch.isActive() ? null : timeText(last.lastDropAt);
  return { since: timeText(last.since), until, dropped: last.dropped, ...watch.causes() };
}

function overloadToSymptom({
  since,
  dropped,
  zones,
  networks,
}: NonNullable<OverloadStatus["last"]>): Symptom {
  const describeLargest = (preposition: string, causes: readonly Cause[]) =>
    causes
      .slice(0, 2)
      .map((cause) => `${cause.queriesPerSecond} queries/s ${preposition} ${cause.name}`);
  const details = [
    `${dropped} queries were dropped`,
    ...describeLargest("for", zones),
    ...describeLargest("from", networks),
  ];
  return { kind: "overload", subject: "", details, sinceMs: Date.parse(since) };
}

function listOverloadMetrics(watch: OverloadWatch, regularCount: number): readonly Family[] {
  const isActive = watch.isActive();
  const { zones, networks } = isActive ? watch.causes() : { zones: [], networks: [] };
  return [
    single("azimuth_overload", +isActive),
    single("azimuth_overload_regular_networks", regularCount),
    family(
      "azimuth_overload_zone_queries_per_second",
      zones.map(({ name, queriesPerSecond }) => ({
        labels: { zone: name },
        value: queriesPerSecond,
      })),
    ),
    family(
      "azimuth_overload_network_queries_per_second",
      networks.map(({ name, queriesPerSecond }) => ({
        labels: { network: name },
        value: queriesPerSecond,
      })),
    ),
  ];
}
