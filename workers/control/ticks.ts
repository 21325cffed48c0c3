// SPDX-License-Identifier: Apache-2.0
/**
 * The tick of the control thread. It also measures the load of the thread: how long the work of a
 * tick takes, and how late it begins because the thread was busy.
 */

import { HISTOGRAM_WORDS } from "../../src/base/layout/gen/counters.ts";
import { addDurations } from "../../src/runtime/dataplane/durations.ts";
import { durationSamples, type Family, family } from "../../src/runtime/telemetry/metrics.ts";

export interface Ticks {
  /** Calls `work` every `periodMs`, until `stop`. */
  start(periodMs: number, work: () => void): void;
  families(): readonly Family[];
  stop(): void;
}

export function createTicks(): Ticks {
  const durations = new Float64Array(HISTOGRAM_WORDS);
  const delays = new Float64Array(HISTOGRAM_WORDS);
  let timer: NodeJS.Timeout | undefined;
  return {
    start(periodMs, work) {
      let dueAtMs = performance.now() + periodMs;
      timer = setInterval(() => {
        const startedAtMs = performance.now();
        addDurations(delays, 0, Math.max(0, startedAtMs - dueAtMs), 1);
        dueAtMs = startedAtMs + periodMs;
        work();
        addDurations(durations, 0, performance.now() - startedAtMs, 1);
      }, periodMs);
    },
    families: () => [
      family(
        "azimuth_control_tick_duration_seconds",
        durationSamples([{ labels: {}, words: durations }]),
      ),
      family(
        "azimuth_control_tick_delay_seconds",
        durationSamples([{ labels: {}, words: delays }]),
      ),
    ],
    stop: () => clearInterval(timer),
  };
}
