// SPDX-License-Identifier: Apache-2.0
/**
 * Memory of the server of the tutorial: a voter with a signed zone, and a probed name on the built-in map.
 *
 *   node bench/memory/memory.ts [--changes 100000] [--limit 256] [--rounds 3] [--rest SECONDS] [--single]
 *                        [--tree CHECKOUT] [--store]
 *
 * `--changes` goes on with mixed changes; a round of 100,000 takes a quarter of an hour. `--limit` adds a second
 * server, which sees a cgroup of so many MiB in a mount namespace. Nothing enforces that limit: compare it with
 * the peak of private memory, which the system cannot reclaim.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { until } from "../../test/support/daemon.ts";
import { freePort } from "../../test/support/ports.ts";
import { clientOf } from "../changes/writers.ts";
import { spentMs } from "../support/idle.ts";
import { inFolder, logLine, median, round, storeResults, tableText } from "../support/kit.ts";
import { compileProgram } from "../support/server.ts";
import { makeMixedChanges } from "./mixed-changes.ts";

const { values } = parseArgs({
  options: {
    changes: { type: "string", default: "0" },
    rounds: { type: "string", default: "3" },
    rest: { type: "string", default: "50" },
    limit: { type: "string" },
    single: { type: "boolean" },
    tree: { type: "string" },
    store: { type: "boolean" },
  },
});

/** By then the threads of a job have ended, and their memory is returned. */
const REST_MS = Number(values.rest) * 1000;
const SAMPLE_MS = 20;

/** For both versions of cgroups. */
const SHOW_LIMIT = `mount -t tmpfs none /sys/fs/cgroup
mkdir /sys/fs/cgroup/memory
for name in memory.max memory.high memory/memory.limit_in_bytes memory/memory.soft_limit_in_bytes
do echo $(($0 << 20)) >/sys/fs/cgroup/$name; done
exec "$@"`;

function readMiB(pid: number, field: "VmRSS" | "RssAnon"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return round(Number.parseInt(status.split(`${field}:`)[1]!, 10) / 1024);
}

async function measureStep(pid: number, name: string, work: () => Promise<unknown>) {
  let [peak, privatePeak] = [0, 0];
  const sampler = setInterval(() => {
    peak = Math.max(peak, readMiB(pid, "VmRSS"));
    privatePeak = Math.max(privatePeak, readMiB(pid, "RssAnon"));
  }, SAMPLE_MS).unref();

  const before = spentMs(pid);
  await work();
  await pause(REST_MS);
  clearInterval(sampler);

  const cpuMs = spentMs(pid) - before;
  const figures = [readMiB(pid, "VmRSS"), peak, readMiB(pid, "RssAnon"), privatePeak, cpuMs];
  logLine([name, ...figures].join("  "));
  return { name, figures };
}

function spawnServer(program: string, config: string, limit?: string) {
  const limited = limit ? ["unshare", "-rmC", "sh", "-ec", SHOW_LIMIT, limit] : [];
  const [file, ...args] = [...limited, process.execPath, program, "serve", config];
  const server = spawn(file!, args, { stdio: "ignore" });
  process.once("exit", () => server.kill("SIGKILL"));
  return server;
}

async function measureServer(program: string, folder: string, limit?: string) {
  const suffix = limit ? `, limit ${limit}` : "";
  const config = join(folder, "azimuth.yaml");
  const run = (line: string) =>
    promisify(execFile)(process.execPath, [program, ...line.split(" "), "--config", config]);
  const findAddress = async () => `127.0.0.1:${await freePort()}`;

  const webPort = await freePort();
  for (const host of ["127.0.0.11", "127.0.0.12"])
    createServer((_, reply) => reply.end())
      .listen(webPort, host)
      .unref();

  const cluster = values.single ? "" : ` --cluster --address ${await findAddress()}`;
  await run(
    `init --start no --listen ${await findAddress()} --api ${await findAddress()}${cluster}`,
  );
  // The parent of a signed zone is looked up, and no query may leave this machine.
  const resolver = `node:\n  resolvers: ["${await findAddress()}"]\n`;
  writeFileSync(config, readFileSync(config, "utf8").replace(/^node:\n/m, resolver));

  const server = spawnServer(program, config, limit);
  const send = clientOf({ socketPath: join(folder, "state/control.sock") });
  const rows = [
    await measureStep(server.pid!, `the tutorial${suffix}`, async () => {
      await until("the server is ready", async () => (await send("GET", "/readyz")) === 200);
      await until("a leader takes the zone", () =>
        run("zone add example.org --nameservers ns1.example.net --dnssec on"),
      );
      const probe = `--probe http://:${webPort}/health`;
      await run(`steer add www.example.org 127.0.0.11@Frankfurt 127.0.0.12@IAD ${probe} --yes`);
    }),
  ];

  let done = 0;
  for (const count of Number(values.changes) > 0 ? [1000, Number(values.changes)] : []) {
    const change = () => makeMixedChanges(send, done, count);
    rows.push(await measureStep(server.pid!, `${count} changes${suffix}`, change));
    done = count;
  }

  server.kill();
  await once(server, "exit");
  return rows;
}

async function measureMedians(programFolder: string) {
  const program = compileProgram(programFolder, values.tree);
  const limits = values.limit ? [undefined, values.limit] : [undefined];

  const steps = [];
  for (let i = 0; i < Number(values.rounds); i += 1) {
    // Side by side, since most of a round is waiting.
    const runs = limits.map((limit) => inFolder((folder) => measureServer(program, folder, limit)));
    steps.push(...(await Promise.all(runs)).flat());
  }

  return [...Map.groupBy(steps, ({ name }) => name)].map(([name, rounds]) => [
    name,
    ...rounds[0]!.figures.map((_, column) => median(rounds.map(({ figures }) => figures[column]!))),
  ]);
}

const table = {
  title: "MiB after",
  head: ["", "at rest", "peak", "private at rest", "private peak", "CPU ms"],
  rows: await inFolder(measureMedians),
};
process.stdout.write(tableText(table));
if (values.store)
  storeResults("memory", `node bench/memory/memory.ts ${process.argv.slice(2).join(" ")}`, {
    rounds: Number(values.rounds),
    tables: [table],
  });
