// SPDX-License-Identifier: Apache-2.0
/** Imported into each test process: records its processor time, with that of the programs that it ran. */
import { appendFileSync, readFileSync } from "node:fs";

const TICKS_PER_SECOND = 100;

/** A child counts once it has ended. A program that outlives its parent is not counted. */
export function readProcessorSecs() {
  // proc(5): utime, stime, cutime and cstime.
  const ticks = readFileSync("/proc/self/stat", "latin1").split(") ")[1].split(" ").slice(11, 15);
  return ticks.reduce((sum, count) => sum + Number(count), 0) / TICKS_PER_SECOND;
}

export const timesFile = process.env.AZIMUTH_TEST_TIMES;
if (timesFile !== undefined) {
  // Forked processes inherit this import, and are counted already.
  delete process.env.AZIMUTH_TEST_TIMES;
  const [, file] = process.argv;
  process.on("exit", () => {
    const row = { file, processorSecs: readProcessorSecs(), clockSecs: process.uptime() };
    appendFileSync(timesFile, `${JSON.stringify(row)}\n`);
  });
}
