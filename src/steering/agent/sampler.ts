// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the machine at an interval and keeps the last report, so that requests of ten name
 * servers cost no more than those of one.
 *
 * Invariants
 *   S1  A measurement takes at most a hundredth of the time until the next one: reading a list of a
 *       hundred thousand connections takes long, and then there are fewer measurements.
 *   S2  Values that cannot be measured are not in the report.
 */
import { closeSync, existsSync, openSync, readFileSync, readSync } from "node:fs";
import { type Measurement, measureLatencies } from "./latencies.ts";
import type { AgentOptions, Source } from "./options.ts";
import {
  type CpuTimes,
  countConnections,
  cpuShare,
  cpuTimes,
  memoryShare,
  trafficByInterface,
} from "./proc.ts";
import type { Report } from "./report.ts";
import { readSource } from "./sources.ts";

/** What rates are made of. */
interface Counters {
  readonly atMs: number;
  readonly cpu: CpuTimes | null;
  readonly traffic: { readonly received: number; readonly sent: number } | null;
  readonly requests: number | null;
}

export interface Sampler {
  /** Measures once. */
  sample(): Promise<void>;
  /** Null before the first measurement. */
  readonly last: () => Omit<Report, "draining"> | null;
}

export interface SamplerOptions {
  readonly options: Omit<AgentOptions, "listen" | "fetch">;
  /** Called with the error when a source cannot be read, and with null when it recovers. */
  readonly trouble: (what: string, reason: string | null) => void;
  /** Where /proc and /sys are; another place in tests. */
  readonly root?: string;
}

const CHUNK_SIZE = 65_536;
const BITS = 8;
/** From one list of latencies to the next: they change slowly, and the list is long. */
const LATENCIES_MS = 60_000;
/** An empty list costs little, so it is repeated after so many intervals, if that is sooner. */
const RETRY_INTERVALS = 12;

export function createSampler({ options, trouble, root = "" }: SamplerOptions): Sampler {
  let before: Counters | null = null;
  let last: ReturnType<Sampler["last"]> = null;
  const read = (path: string): string => readText(`${root}${path}`);
  const readOne = async (what: string, source: Source): Promise<number | null> => {
    const value = await readSource(source);
    trouble(what, typeof value === "number" ? null : value.message);
    return typeof value === "number" ? value : null;
  };
  const readAll = async (group: string, sources: ReadonlyMap<string, Source>) => {
    const all = [...sources].map(async ([name, source]) => {
      return [name, await readOne(`${group}.${name}`, source)] as const;
    });
    return Object.fromEntries(await Promise.all(all));
  };
  let measured: Measurement = {};
  const readLatencies = async (): Promise<void> => {
    const source = options.latencies;
    // After the clock was set back, the last list seems to be from the future.
    const ageMs = Math.abs(Date.now() - (measured.latencies?.at ?? 0));
    const retryMs = Math.min(LATENCIES_MS, RETRY_INTERVALS * options.intervalMs);
    if (source === null || ageMs < (measured.latencyProblem ? retryMs : LATENCIES_MS)) return;

    measured = await measureLatencies(source, options.ports);
    trouble("latencies", measured.latencyProblem?.reason ?? null);
  };
  return {
    last: () => last,
    async sample() {
      const { requests, numbers, capacities } = options;
      const names = interfacesOf(options.interfaces, read("/proc/net/dev"), root);
      const present = trafficByInterface(read("/proc/net/dev"));
      const absent = options.interfaces.filter((name) => !present.has(name));
      trouble(
        "interfaces",
        absent.length === 0 ? null : `there is no interface ${absent.join(", ")}`,
      );
      const speed = capacities.has("bandwidth") ? null : speedOf(names, root, trouble);
      const counters: Counters = {
        atMs: performance.now(),
        cpu: cpuTimes(read("/proc/stat")),
        traffic: trafficOf(names, read("/proc/net/dev")),
        requests: requests === null ? null : await readOne("requests", requests),
      };
      const [own, limits] = await Promise.all([
        readAll("number", numbers),
        readAll("capacity", capacities),
        readLatencies(),
      ]);
      last = {
        at: Date.now(),
        load: known({
          ...ratesOf(before ?? counters, counters),
          memory: memoryShare(read("/proc/meminfo")),
          connections: connectionsTo(new Set(options.ports), root),
          ...own,
        }),
        capacity: known({ cpu: 1, memory: 1, bandwidth: speed, ...limits }),
        ...measured,
      };
      before = counters;
    },
  };
}

/** How long to wait after a measurement that took so much processor time (S1). Milliseconds. */
export function pauseAfter(usedMs: number, intervalMs: number): number {
  return Math.max(intervalMs, 100 * usedMs);
}

export function ratesOf(a: Counters, b: Counters): Readonly<Record<string, number | null>> {
  const secs = (b.atMs - a.atMs) / 1000;
  const rate = (from: number | undefined | null, to: number | undefined | null): number | null => {
    const growth = (to ?? Number.NaN) - (from ?? Number.NaN);
    // A counter that has begun again, or an interface that is new.
    return secs > 0 && growth >= 0 ? growth / secs : null;
  };
  const received = rate(a.traffic?.received, b.traffic?.received);
  const sent = rate(a.traffic?.sent, b.traffic?.sent);
  return {
    cpu: a.cpu === null || b.cpu === null ? null : cpuShare(a.cpu, b.cpu),
    requests: rate(a.requests, b.requests),
    bandwidth: received === null || sent === null ? null : BITS * Math.max(received, sent),
  };
}

function known(all: Readonly<Record<string, number | null>>): Readonly<Record<string, number>> {
  const found = Object.entries(all).filter((row): row is [string, number] => row[1] !== null);
  return Object.fromEntries(found.map(([name, value]) => [name, Number(value.toPrecision(6))]));
}

/** "" if there is no such file: another kernel, a container without it. */
function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** Those wanted, else those with a device: what a bridge forwards would be counted twice. */
function interfacesOf(wanted: readonly string[], dev: string, root: string): readonly string[] {
  if (wanted.length > 0) return wanted;
  const all = [...trafficByInterface(dev).keys()].filter((name) => name !== "lo");
  const real = all.filter((name) => existsSync(`${root}/sys/class/net/${name}/device`));
  return real.length > 0 ? real : all;
}

function trafficOf(names: readonly string[], dev: string): Counters["traffic"] {
  const rows = trafficByInterface(dev);
  const found = names.flatMap((name) => rows.get(name) ?? []);
  if (found.length === 0) return null;
  const sum = (key: "received" | "sent") => found.reduce((all, one) => all + one[key], 0);
  return { received: sum("received"), sent: sum("sent") };
}

/** Bits per second of those with a link; null if one has no speed, as in a virtual machine. */
function speedOf(
  names: readonly string[],
  root: string,
  trouble: SamplerOptions["trouble"],
): number | null {
  const links = names.flatMap((name) => {
    const read = (file: string): string => readText(`${root}/sys/class/net/${name}/${file}`).trim();
    const [state, mbit] = [read("operstate"), Number(read("speed"))];
    const hasLink = state === "" ? mbit > 0 : state === "up" || state === "unknown";
    return hasLink ? [{ name, mbit }] : [];
  });
  const unknown = links.filter(({ mbit }) => !(mbit > 0)).map(({ name }) => name);
  const isPartial = unknown.length > 0 && unknown.length < links.length;
  trouble("capacity.bandwidth", isPartial ? `the speed of ${unknown.join(", ")} is unknown` : null);
  if (links.length === 0 || unknown.length > 0) return null;
  return links.reduce((sum, { mbit }) => sum + mbit, 0) * 1e6;
}

const chunk = new Uint8Array(CHUNK_SIZE);

function connectionsTo(ports: ReadonlySet<number>, root: string): number | null {
  const counter = countConnections(ports);
  let files = 0;
  for (const name of ["tcp", "tcp6"]) {
    let fd: number;
    try {
      fd = openSync(`${root}/proc/net/${name}`, "r");
    } catch {
      continue;
    }
    files += 1;
    try {
      let left = 0;
      for (;;) {
        const got = readSync(fd, chunk, left, chunk.length - left, null);
        if (got === 0) break;
        left = counter.take(chunk, left + got);
      }
    } finally {
      closeSync(fd);
    }
  }
  return files === 0 ? null : counter.count();
}
