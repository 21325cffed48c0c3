// SPDX-License-Identifier: Apache-2.0
/**
 * Divides test files among processes. Unit tests share a few, because a process for each would spend
 * most of its time importing the program.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TESTS } from "./suites.ts";

/** The first match counts. Any other file has a process of its own. */
const SHARED_PROCESSES = {
  // They mostly wait, so they run beside the others.
  cluster: /^unit\/(features\/)?cluster\//,
  features:
    /^unit\/(features|reconciler\/(what-if|impact|resources)|runtime\/(sources|powerdns))\//,
  // The tables of their servers reserve so much memory that Linux starts no program from this process.
  loop: /^unit\/reconciler\/jobs\//,
  workers: /^unit\/(reconciler\/(offline|reload|desired|service-host)|workers)\//,
  // Two halves, since the whole run would wait for a single process.
  "units a-r": /^unit\/([a-r]|serving\/answer\/|state\/config\/)/,
  "other units": /^unit\//,
  // The tests of NOTIFY count messages, and a server repeats them if this process is busy for 3 s.
  rfc: /^rfc\/(?!rfc1996\.)/,
};

/** These take minutes. Started late, they would keep the run waiting while a processor is idle. */
const STARTED_FIRST = /drill|sanitized|slow\/pop\.|tidy\/tools\./;

/**
 * In the long suite these go before all others. Their random histories, large inputs and other
 * programs find the most faults, and a release that fails should do so in its first minutes.
 */
const LIKELY_TO_FAIL = /^slow\/(kernel\/(native|xdp)|memory|merge|migration|packages)/;

/** Returns the file to start for each process. Those of shared processes are written to `folder`. */
export function planProcesses(files: readonly string[], folder: string): string[] {
  const shared = Object.entries(SHARED_PROCESSES);
  const { own = [], ...groups } = Object.groupBy(
    files,
    (file) => shared.find(([, pattern]) => pattern.test(file))?.[0] ?? "own",
  );

  const entries = Object.entries(groups).map(([name, members]) => {
    const entry = join(folder, `${name}.mjs`);
    const module = JSON.stringify(import.meta.resolve("./one-process.ts"));
    writeFileSync(
      entry,
      `await (await import(${module})).runTogether(${JSON.stringify(members)});`,
    );
    return entry;
  });

  const rank = (file: string): number => (STARTED_FIRST.test(file) ? 0 : 1);
  const { early = [], others = [] } = Object.groupBy(
    own.toSorted((a, b) => rank(a) - rank(b)),
    (file) => (process.env["LONG"] && LIKELY_TO_FAIL.test(file) ? "early" : "others"),
  );

  const toPath = (file: string): string => join(TESTS, file);
  return [...early.map(toPath), ...entries, ...others.map(toPath)];
}
