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
  const taken = new Float64Array(HISTOGRAM_WORDS);
  const late = new Float64Array(HISTOGRAM_WORDS);
  let timer: NodeJS.Timeout | undefined;
  return {
    start(periodMs, work) {
      let due = performance.now() + periodMs;
      timer = setInterval(() => {
        const since = performance.now();
        addDurations(late, 0, Math.max(0, since - due), 1);
        due = since + periodMs;
        work();
        addDurations(taken, 0, performance.now() - since, 1);
      }, periodMs);
    },
    families: () => [
      family(
        "azimuth_control_tick_duration_seconds",
        durationSamples([{ labels: {}, words: taken }]),
      ),
      family("azimuth_control_tick_delay_seconds", durationSamples([{ labels: {}, words: late }])),
    ],
    stop: () => clearInterval(timer),
  };
}
