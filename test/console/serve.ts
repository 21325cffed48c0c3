// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the CDN of the tests for some minutes, to look at the console while working on it.
 *
 *   node test/console/serve.ts [--minutes 10] [--incident] [--past]
 */
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { startCdn } from "./cdn.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    incident: { type: "boolean" },
    past: { type: "boolean" },
  },
});
const cleanUps: (() => Promise<void>)[] = [];
const cdn = await startCdn({ after: (cleanUp) => cleanUps.push(cleanUp) }, undefined, {
  hasPast: values.past,
});
cdn.startClients();
if (values.incident) {
  await cdn.report("gru", "down");
  await cdn.report("fra2", "down");
}
console.log(`${cdn.url}, DNS on port ${cdn.v4.port}, ${cdn.site.configFile}, pid ${process.pid}`);
const stopped = new Promise((resolve) => process.once("SIGINT", resolve).once("SIGTERM", resolve));
await Promise.race([stopped, pause(Number(values.minutes) * 60_000, null, { ref: false })]);
for (const cleanUp of cleanUps) await cleanUp();
