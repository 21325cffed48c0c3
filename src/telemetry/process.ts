// SPDX-License-Identifier: Apache-2.0
/**
 * Metrics of the process, with the standard names that dashboards expect.
 *
 * The names are those of the Prometheus client libraries, and their unit is `bytes`, although this
 * project uses `octets`: a well-known name is more useful here. The values are read for each
 * request and not stored.
 */
import { availableParallelism } from "node:os";
import { failureCount } from "./failure-counts.ts";
import { counter, type Family, gauge } from "./metrics.ts";

/** Facts that only the composition root knows. */
export interface BuildFacts {
  readonly version: string;
  readonly kernel: string;
  readonly pump: string;
  readonly commit?: string;
}

/** Gauges and counters of the whole process, of all its threads together. Times in seconds. */
export function processFamilies(build: BuildFacts): readonly Family[] {
  const cpu = process.cpuUsage();
  const memory = process.memoryUsage();
  const startedSecs = (Date.now() - process.uptime() * 1000) / 1000;
  return [
    gauge("azimuth_build_info", "Always 1; the labels have the versions.", 1, {
      version: build.version,
      commit: build.commit ?? "",
      kernel: build.kernel,
      pump: build.pump,
      node: process.version,
    }),
    counter(
      "process_cpu_seconds_total",
      "User and system CPU time of all threads.",
      (cpu.user + cpu.system) / 1e6,
    ),
    gauge("process_resident_memory_bytes", "Resident memory.", memory.rss),
    gauge("process_start_time_seconds", "Start of the process, UNIX time.", startedSecs),
    gauge(
      "azimuth_heap_used_octets",
      "JavaScript heap of the thread that collects the metrics.",
      memory.heapUsed,
    ),
    gauge(
      "azimuth_external_octets",
      "Memory outside the heap of the thread that collects the metrics, shared memory included.",
      memory.external,
    ),
    gauge("azimuth_cpus", "Processors that this process may use.", availableParallelism()),
    counter(
      "azimuth_log_lines_dropped_total",
      "Log lines that could not be written, because the disk was full or the reader too slow.",
      failureCount("droppedLines"),
    ),
    counter(
      "azimuth_unhandled_errors_total",
      "Errors that the program did not expect, and survived. The log has them.",
      failureCount("unhandledErrors"),
    ),
  ];
}
