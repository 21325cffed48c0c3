// SPDX-License-Identifier: Apache-2.0
/** No signal ends a single thread. So Node.js loads a script into all threads of all servers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const THREADS = ["discovery", "failover", "control"];

/** A change of `kill` ends the threads of that name, and each adds a line to `killed`. */
export const killFile = (folder: string, kind: "kill" | "killed", name: string): string =>
  join(folder, `${kind}-${name}`);

export function prepareKilling(folder: string): void {
  const script = `const name = require("node:worker_threads").threadName;
if (${JSON.stringify(THREADS)}.includes(name)) {
  const fs = require("node:fs");
  fs.watchFile(__dirname + "/kill-" + name, { interval: 250, persistent: false }, () => {
    fs.appendFileSync(__dirname + "/killed-" + name, process.pid + "\\n");
    process.exit(1);
  });
}
`;
  for (const name of THREADS)
    for (const kind of ["kill", "killed"] as const) writeFileSync(killFile(folder, kind, name), "");
  writeFileSync(join(folder, "killer.cjs"), script);
  process.env["NODE_OPTIONS"] = `--require ${join(folder, "killer.cjs")}`;
}

/** How often the threads of this name were ordered to end. */
export function killsOf(folder: string, name: string): number {
  // It ends with the thread that has its port, and again if the next port comes too early.
  if (name === "prober") return 2 * (killsOf(folder, "failover") + killsOf(folder, "control"));
  return THREADS.includes(name) ? readFileSync(killFile(folder, "kill", name)).length : 0;
}
