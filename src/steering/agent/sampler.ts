// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the machine's load when the agent's timer calls it, and keeps the last report. Requests
 * are answered from that report, so ten name servers cost no more than one.
 *
 * Invariants
 *   S1  A measurement uses at most a hundredth of the time until the next one. Reading a list of a
 *       hundred thousand connections is slow, so such a machine is measured less often.
 *   S2  Values that cannot be measured are not in the report.
 */
import { closeSync, existsSync, openSync, readFileSync, readSync } from "node:fs";
import { type Measurement, measureLatencies } from "./latencies.ts";
import type { AgentOptions, Source } from "./options.ts";
import {
  type CpuTimes,
  countConnections,
  cpuShare,
  memoryShare,
  parseCpuTimes,
  parseInterfaceTraffic,
} from "./proc.ts";
import type { Report } from "./report.ts";
import { readSource } from "./sources.ts";

/** A snapshot of growing counters. Rates are computed from two of them. */
interface Counters {
  readonly atMs: number;
  readonly cpu: CpuTimes | null;
  /** Octets, summed over the chosen interfaces. */
  readonly traffic: { readonly received: number; readonly sent: number } | null;
  readonly requests: number | null;
}

export interface Sampler {
  sample(): Promise<void>;
  /** Null before the first measurement. */
  readonly last: () => Omit<Report, "draining"> | null;
}

export interface SamplerOptions {
  readonly options: Omit<AgentOptions, "listen" | "fetch">;
  /** Called with the error when a source cannot be read, and with null when it recovers. */
  readonly trouble: (what: string, reason: string | null) => void;
  /** The directory that contains /proc and /sys. Tests set it. */
  readonly root?: string;
}

const CHUNK_SIZE = 65_536;
const BITS_PER_OCTET = 8;
/** Interval between measurements of latencies: they change slowly, and the list is long. */
const LATENCIES_MS = 60_000;
/**
 * After a measurement of latencies that found no network, the next one comes after this many sample
 * intervals, if that is sooner than LATENCIES_MS. An empty list is cheap to measure.
 */
const RETRY_INTERVALS = 12;

export function createSampler({ options, trouble, root = "" }: SamplerOptions): Sampler {
  let previousCounters: Counters | null = null;
  let last: ReturnType<Sampler["last"]> = null;
  const read = (path: string): string => readText(`${root}${path}`);

  const readValue = async (optionKey: string, source: Source): Promise<number | null> => {
    const value = await readSource(source);
    trouble(optionKey, typeof value === "number" ? null : value.message);
    return typeof value === "number" ? value : null;
  };
  // Reads the sources of the options `<group>.<name>`. Returns the values by name; null for a
  // failure.
  const readGroup = async (group: string, sources: ReadonlyMap<string, Source>) => {
    const readings = [...sources].map(async ([name, source]) => {
      return [name, await readValue(`${group}.${name}`, source)] as const;
    });
    return Object.fromEntries(await Promise.all(readings));
  };

  let latencyMeasurement: Measurement = {};
  // Renews `latencyMeasurement` if it is due. A source that could not be read left no list, so it
  // is due at every sample.
  const readLatencies = async (): Promise<void> => {
    const source = options.latencies;
    // The age is an absolute value, because a list seems to be from the future after the clock was
    // set back.
    const ageMs = Math.abs(Date.now() - (latencyMeasurement.latencies?.at ?? 0));
    const retryMs = Math.min(LATENCIES_MS, RETRY_INTERVALS * options.intervalMs);
    if (source === null || ageMs < (latencyMeasurement.latencyProblem ? retryMs : LATENCIES_MS))
      return;

    latencyMeasurement = await measureLatencies(source, options.ports);
    trouble("latencies", latencyMeasurement.latencyProblem?.reason ?? null);
  };

  return {
    last: () => last,
    async sample() {
      const { requests, numbers, capacities } = options;
      const interfaceNames = chooseInterfaces(options.interfaces, read("/proc/net/dev"), root);
      const present = parseInterfaceTraffic(read("/proc/net/dev"));
      const absent = options.interfaces.filter((name) => !present.has(name));
      trouble(
        "interfaces",
        absent.length === 0 ? null : `there is no interface ${absent.join(", ")}`,
      );

      // The speed of the links is the capacity for `bandwidth`, unless the operator gives one.
      const speed = capacities.has("bandwidth")
        ? null
        : sumLinkSpeeds(interfaceNames, root, trouble);
      const counters: Counters = {
        atMs: performance.now(),
        cpu: parseCpuTimes(read("/proc/stat")),
        traffic: sumTraffic(interfaceNames, read("/proc/net/dev")),
        requests: requests === null ? null : await readValue("requests", requests),
      };

      const [customLoads, customCapacities] = await Promise.all([
        readGroup("number", numbers),
        readGroup("capacity", capacities),
        readLatencies(),
      ]);

      // The first sample compares the counters with themselves, which gives no rates. `cpu` and
      // `memory` are fractions, so their capacity is 1.
      last = {
        at: Date.now(),
        load: keepMeasured({
          ...computeCounterRates(previousCounters ?? counters, counters),
          memory: memoryShare(read("/proc/meminfo")),
          connections: readConnectionCount(new Set(options.ports), root),
          ...customLoads,
        }),
        capacity: keepMeasured({ cpu: 1, memory: 1, bandwidth: speed, ...customCapacities }),
        ...latencyMeasurement,
      };
      previousCounters = counters;
    },
  };
}

/**
 * Returns the pause after a measurement that used `usedMs` of processor time: at least 100 times
 * that (S1).
 */
export function computeSamplePauseMs(usedMs: number, intervalMs: number): number {
  return Math.max(intervalMs, 100 * usedMs);
}

/**
 * Returns the busy fraction of the CPU, requests per second, and bits per second in the busier
 * direction. Null means not measurable.
 */
export function computeCounterRates(
  earlier: Counters,
  later: Counters,
): Readonly<Record<string, number | null>> {
  const secs = (later.atMs - earlier.atMs) / 1000;
  const rate = (from: number | undefined | null, to: number | undefined | null): number | null => {
    const growth = (to ?? Number.NaN) - (from ?? Number.NaN);
    // There is no rate if a counter was reset or an interface is new.
    return secs > 0 && growth >= 0 ? growth / secs : null;
  };

  const received = rate(earlier.traffic?.received, later.traffic?.received);
  const sent = rate(earlier.traffic?.sent, later.traffic?.sent);
  return {
    cpu: earlier.cpu === null || later.cpu === null ? null : cpuShare(earlier.cpu, later.cpu),
    requests: rate(earlier.requests, later.requests),
    bandwidth:
      received === null || sent === null ? null : BITS_PER_OCTET * Math.max(received, sent),
  };
}

/** Drops the values that could not be measured (S2), and rounds the others to six digits. */
function keepMeasured(
  values: Readonly<Record<string, number | null>>,
): Readonly<Record<string, number>> {
  const measured = Object.entries(values).filter((row): row is [string, number] => row[1] !== null);
  return Object.fromEntries(measured.map(([name, value]) => [name, Number(value.toPrecision(6))]));
}

/** Returns "" if the file is missing, as on another kernel or in some containers. */
function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/**
 * Returns the configured interfaces, or else the physical ones, because traffic through a bridge
 * would be counted twice. Without a physical one, it returns all but `lo`.
 */
function chooseInterfaces(
  configured: readonly string[],
  procNetDev: string,
  root: string,
): readonly string[] {
  if (configured.length > 0) return configured;
  const all = [...parseInterfaceTraffic(procNetDev).keys()].filter((name) => name !== "lo");
  const physical = all.filter((name) => existsSync(`${root}/sys/class/net/${name}/device`));
  return physical.length > 0 ? physical : all;
}

function sumTraffic(names: readonly string[], procNetDev: string): Counters["traffic"] {
  const rows = parseInterfaceTraffic(procNetDev);
  const counters = names.flatMap((name) => rows.get(name) ?? []);
  if (counters.length === 0) return null;
  const sum = (key: "received" | "sent") =>
    counters.reduce((total, counter) => total + counter[key], 0);
  return { received: sum("received"), sent: sum("sent") };
}

/**
 * Sums the speeds of the interfaces that have a link, in bits per second. Null if one of them has
 * no known speed, as in a virtual machine.
 */
function sumLinkSpeeds(
  names: readonly string[],
  root: string,
  trouble: SamplerOptions["trouble"],
): number | null {
  const links = names.flatMap((name) => {
    const read = (file: string): string => readText(`${root}/sys/class/net/${name}/${file}`).trim();
    const [state, mbit] = [read("operstate"), Number(read("speed"))];
    // If `operstate` cannot be read, a known speed shows that there is a link.
    const hasLink = state === "" ? mbit > 0 : state === "up" || state === "unknown";
    return hasLink ? [{ name, mbit }] : [];
  });

  const unknown = links.filter(({ mbit }) => !(mbit > 0)).map(({ name }) => name);
  // Only a mix is logged as trouble: it is normal that no interface has a speed.
  const isPartial = unknown.length > 0 && unknown.length < links.length;
  trouble("capacity.bandwidth", isPartial ? `the speed of ${unknown.join(", ")} is unknown` : null);

  if (links.length === 0 || unknown.length > 0) return null;
  return links.reduce((sum, { mbit }) => sum + mbit, 0) * 1e6;
}

const chunk = new Uint8Array(CHUNK_SIZE);

/**
 * Counts the established connections to these ports. Null if neither list in /proc can be opened.
 */
function readConnectionCount(ports: ReadonlySet<number>, root: string): number | null {
  const counter = countConnections(ports);
  let openedCount = 0;
  for (const name of ["tcp", "tcp6"]) {
    let fd: number;
    try {
      fd = openSync(`${root}/proc/net/${name}`, "r");
    } catch {
      continue;
    }
    openedCount += 1;

    try {
      let leftoverSize = 0;
      for (;;) {
        const readSize = readSync(fd, chunk, leftoverSize, chunk.length - leftoverSize, null);
        if (readSize === 0) break;
        leftoverSize = counter.take(chunk, leftoverSize + readSize);
      }
    } finally {
      closeSync(fd);
    }
  }

  return openedCount === 0 ? null : counter.count();
}
