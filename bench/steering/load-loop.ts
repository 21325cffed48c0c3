// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/steering/load-loop.ts`: load sharing as a closed loop (test/support/steering/load-loop.ts), when a POP is lost,
 * a crowd comes, and the name server is restarted.
 *
 *   --real          real servers side by side, with shorter phases: six minutes. Otherwise, and for the
 *                   default TTLs, the control core in simulated time
 *   --cluster HOW   with --real: three followers of three servers answer all queries. `whole`, or
 *                   `minority`: two of the servers are killed early on. No case may have a restart
 *   --only TEXT     only the cases with this text in their name
 *   --tree FOLDER   another version of Azimuth, with its sources
 *   --seed N        other resolvers
 *   --store         saves the figures in bench/results
 */

import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import {
  LOOP_CASES,
  type LoopCase,
  type LoopCourse,
  type Phase,
  runLoop,
} from "../../test/support/steering/load-loop.ts";
import { type LoopProgram, openLoopCore } from "../../test/support/steering/load-loop-core.ts";
import { inFolder, ROOT, storeResults, tableText } from "../support/kit.ts";
import { openLoopCluster, openLoopServer } from "./load-loop-server.ts";

const { values: options } = parseArgs({
  options: {
    real: { type: "boolean", default: false },
    cluster: { type: "string", default: "" },
    only: { type: "string", default: "" },
    tree: { type: "string", default: ROOT },
    seed: { type: "string", default: "1" },
    store: { type: "boolean", default: false },
  },
});
const tree = resolve(options.tree);

async function programOf(root: string): Promise<LoopProgram> {
  const files = [
    "src/reconciler/core/core.ts",
    "src/features/probes/saved-health.ts",
    "test/support/control.ts",
  ];
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(join(root, file))))));
}

/** With the default TTLs a real run would take twenty minutes. */
const isReal = (one: LoopCase): boolean => options.real && one.defaultTtls !== true;

/** From so many seconds behind the clock on, the figures of a real run are those of a busy machine. */
const LATE_SECS = 2;

type Course = LoopCourse & { readonly server: string };

async function run(one: LoopCase, folder: string, onOpen: () => void): Promise<Course> {
  if (!isReal(one)) {
    const program = await programOf(tree);
    const course = await runLoop(one, (machines) => openLoopCore(one, folder, machines, program));
    return { ...course, server: "simulated" };
  }
  let close = (): void => {};
  let lateSecs = (): number => 0;
  try {
    const course = await runLoop(one, async (machines) => {
      const server = await (options.cluster === ""
        ? openLoopServer(one, folder, machines, tree)
        : openLoopCluster(one, folder, machines, tree, options.cluster === "minority"));
      ({ close, lateSecs } = server);
      onOpen();
      return server;
    });
    return { ...course, server: lateSecs() < LATE_SECS ? "real" : `real, ${lateSecs()} s late` };
  } finally {
    close();
  }
}

const percent = (ratio: number): string => `${Math.round(100 * ratio)} %`;
const course = ({ peak, end }: Phase): string => `${Math.round(100 * peak)} → ${percent(end)}`;

function cellsOf({ steady, loss, crowd, restart }: LoopCourse): string[] {
  const isOver = crowd.end > 1;
  return [
    percent(steady.end),
    percent(steady.moved),
    loss === null ? "" : course(loss),
    course(crowd),
    `${crowd.overSecs} s`,
    isOver ? "never below capacity" : `${crowd.settledSecs} s`,
    restart === null ? "" : `${course(restart)}, ${restart.overSecs} s over`,
  ];
}

const cases = Object.entries(LOOP_CASES).filter(([name]) => name.includes(options.only));
// Each server is ended with this process.
process.setMaxListeners(0);
const started: Promise<Course>[] = [];
// Simulations go first, since they would hold up the resolvers of real runs.
for (const real of [false, true]) {
  for (const [i, [, one]] of cases.entries()) {
    if (isReal(one) !== real) continue;
    const own = { ...one, seed: Number(options.seed), isShort: real };
    const { promise: isOpen, resolve: onOpen } = Promise.withResolvers<void>();
    started[i] = inFolder((folder) => run(own, folder, onOpen));
    // Twenty starts at once would make the probes of the first servers time out.
    await Promise.race([started[i], isOpen]);
  }
}
const courses = await Promise.all(started);
const table = {
  title: "Load ÷ capacity of the fullest living POP",
  head: [
    "Run",
    "Server",
    "Steady",
    "Moved",
    "POP lost",
    "Crowd",
    "Over capacity",
    "Settled",
    "After the restart",
  ],
  rows: cases.map(([name], i) => [name, courses[i]!.server, ...cellsOf(courses[i]!)]),
};
process.stdout.write(`${tableText(table)}\n`);
if (options.store) {
  const flags = process.argv.slice(2).map((word) => (word === options.tree ? "FOLDER" : word));
  storeResults("load-loop", ["node bench/steering/load-loop.ts", ...flags].join(" "), {
    table,
    courses,
  });
}
