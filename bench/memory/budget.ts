// SPDX-License-Identifier: Apache-2.0
/**
 * The budget of memory, in real cgroups; it needs root (docs/internals/decisions/0046-memory-budget.md).
 *
 *   node bench/memory/budget.ts [--rounds 3]    a build in a server with 512 MiB, beside one in a child process
 *   node bench/memory/budget.ts --needs         the growth of a server with 1 GiB for each way in, at a fifth of its limit
 *
 * The child is `azimuth check` in the cgroup of the server, and the kernel is told to kill it first. It hands no result
 * to the server, so its figures are a lower bound.
 */
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { runAzimuth, zoneText } from "../../test/support/daemon.ts";
import { askUdp } from "../../test/support/daemon-client.ts";
import { WAYS, WAYS_OF_STEERING } from "../../test/support/memory/large-inputs.ts";
import {
  type LimitedServer,
  startLimitedServer,
} from "../../test/support/memory/limited-server.ts";
import { interleave, median, round, tableText } from "../support/kit.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "3" }, needs: { type: "boolean" } },
});

/** By then the server has collected the garbage of its start. Milliseconds. */
const REST_MS = 5000;
const NEEDS_SHARE = 0.2;
const LARGE_ZONE = { "large.example": { file: "large.zone" } };

/** Runs `work` on a new server, and watches its answers and the memory of its cgroup meanwhile. */
async function measure(
  limitMiB: number,
  prepare: (server: LimitedServer) => () => Promise<string>,
) {
  const cleanUps: (() => Promise<void>)[] = [];
  const server = await startLimitedServer(
    { after: (end) => void cleanUps.push(end as () => Promise<void>) },
    limitMiB,
  );
  const work = prepare(server);
  await pause(REST_MS);

  const before = server.cgroup.usedMiB();
  let [peak, delayMs, isDone] = [before, 0, false];
  const watching = (async () => {
    for (; !isDone; await pause(2)) {
      const askedAt = performance.now();
      await askUdp(server.address, { name: "www.example.org.", type: "A" });
      delayMs = Math.max(delayMs, performance.now() - askedAt);
      peak = Math.max(peak, server.cgroup.usedMiB());
    }
  })();

  const startedAt = performance.now();
  const result = await work();
  const ms = performance.now() - startedAt;
  isDone = true;
  await watching;

  const kills = server.cgroup.kills();
  for (const cleanUp of cleanUps) await cleanUp();
  return { result, ms, growthMiB: peak - before, delayMs, kills };
}

function addZone({ site, sections }: LimitedServer, records: number): void {
  const lines = Array.from({ length: records }, (_, i) => `h${i} A 10.0.0.1`);
  site.write("large.zone", zoneText(1, lines.join("\n")));
  Object.assign(sections.zones, LARGE_ZONE);
}

const buildInServer = (records: number) => (server: LimitedServer) => {
  addZone(server, records);
  return async () => ((await server.reload()).status === 200 ? "built" : "refused");
};

const buildInChild = (records: number) => (server: LimitedServer) => {
  const { site, sections, cgroup } = server;
  addZone(server, records);
  site.configure({ node: sections.node, zones: LARGE_ZONE });

  const under = [...cgroup.under, "choom", "-n", "1000", "--"];
  return async () => {
    const code = await runAzimuth(site, ["check", site.configFile], site.folder, "ignore", under)
      .ended;
    return code === 0 ? "built" : `ended by ${code}`;
  };
};

async function compareDesigns(): Promise<string> {
  const sides: Record<string, () => ReturnType<typeof measure>> = {};
  for (const records of [1000, 500_000, 3_000_000]) {
    sides[`${records}, budget`] = () => measure(512, buildInServer(records));
    sides[`${records}, child`] = () => measure(512, buildInChild(records));
  }
  const results = await interleave(sides, Number(values.rounds));

  const figures = ["ms", "growthMiB", "delayMs", "kills"] as const;
  const rows = Object.entries(results).map(([side, all]) => [
    side,
    [...new Set(all.map(({ result }) => result))].join(", "),
    ...figures.map((key) => round(median(all.map((measured) => measured[key])))),
  ]);
  const head = ["records, design", "result", "ms", "growth, MiB", "longest answer, ms", "kills"];
  return tableText({ title: "A build beside a server with 512 MiB, medians", head, rows });
}

async function measureNeeds(): Promise<string> {
  const rows: (string | number)[][] = [];
  for (const [name, way] of Object.entries({ ...WAYS, ...WAYS_OF_STEERING })) {
    const { result, growthMiB } = await measure(1024, (server) => async () => {
      const { refusal } = await way(server, "large.example", NEEDS_SHARE);
      return refusal === null ? "taken" : "refused";
    });
    rows.push([name, result, round(growthMiB)]);
  }
  return tableText({
    title: "A server with 1 GiB",
    head: ["input", "result", "growth, MiB"],
    rows,
  });
}

console.log(await (values.needs ? measureNeeds() : compareDesigns()));
