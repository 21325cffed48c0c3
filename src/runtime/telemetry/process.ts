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
import { type Family, single } from "./metrics.ts";

/** The version and the chosen implementations, which only the code that starts the server knows. */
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
    single("azimuth_build_info", 1, {
      version: build.version,
      commit: build.commit ?? "",
      kernel: build.kernel,
      pump: build.pump,
      node: process.version,
    }),
    single("process_cpu_seconds_total", (cpu.user + cpu.system) / 1e6),
    single("process_resident_memory_bytes", memory.rss),
    single("process_start_time_seconds", startedSecs),
    single("azimuth_heap_used_bytes", memory.heapUsed),
    single("azimuth_external_bytes", memory.external),
    single("azimuth_cpus", availableParallelism()),
    single("azimuth_log_lines_dropped_total", failureCount("droppedLines")),
    single("azimuth_unhandled_errors_total", failureCount("unhandledErrors")),
  ];
}
