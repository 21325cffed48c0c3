// SPDX-License-Identifier: Apache-2.0
/**
 * A server without privileges, whose only processor is saturated by queries: probes, failover and Raft go
 * on, and its successor has the same priorities.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism, getPriority } from "node:os";
import { join } from "node:path";
import { buildLoad, LOAD_PROGRAM, loadArguments } from "../../../bench/load/load.ts";
import { writeQuestions } from "../../../bench/load/questions.ts";
import { hasCommand } from "../../../bench/support/kit.ts";
import { NICE_COMPILE, NICE_CONTROL } from "../../../src/base/system/priority.ts";
import { loadNative } from "../../../src/runtime/dataplane/native.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";

const NAME = "www.example.org.";
const { addon } = loadNative();
const skip =
  skipUnlessLong ||
  (addon === null && "needs the addon") ||
  (availableParallelism() < 2 && "needs two processors") ||
  (!(hasCommand("taskset") && hasCommand("setpriv")) && "needs taskset and setpriv") ||
  (buildLoad() ?? false);

const steering = (port: number): string => `
pops: { fra: { latitude: 50, longitude: 8 } }
probes: { web: { kind: http, port: ${port}, path: / } }
sources: { more: { file: more.json, pop: fra } }
pools:
  more: { discover: more }
  web: { probes: [web], endpoints: { a: { pop: fra, v4: 192.0.2.1, probeAddress: 127.0.0.1 } } }
  backup: { endpoints: { b: { pop: fra, v4: 192.0.2.2 } } }
maps: { world: { default: EU } }
policies: { www: { map: world, pools: [web, backup] } }
zones: { example.org: { file: zone, steer: { www: www } } }
`;

/** Nice values by name of the thread, above that of this process. */
function nicenessOf(pid: number): ReadonlyMap<string, number> {
  const rows = readdirSync(`/proc/${pid}/task`).flatMap((task) => {
    try {
      const [, name, rest] = /\((.*)\) (.*)/.exec(
        readFileSync(`/proc/${task}/task/${task}/stat`, "utf8"),
      )!;
      return [[name!, Number(rest!.split(" ")[16]) - getPriority()] as const];
    } catch {
      return [];
    }
  });
  return new Map(rows);
}

async function checkPriorities(pid: number): Promise<void> {
  await until("all its threads run", () =>
    ["pacer", "prober", "failover", "raft"].every((one) => nicenessOf(pid).has(one)),
  );
  const niceness = nicenessOf(pid);
  const lowered = (more: number): number => Math.min(more, 19 - getPriority());
  for (const name of ["udp-0", "stream-0", "pacer", "prober", "failover", "raft"]) {
    assert.equal(niceness.get(name), 0, name);
  }
  assert.equal(getPriority(pid), getPriority());
  assert.equal(niceness.get("control"), lowered(NICE_CONTROL));
  assert.equal(niceness.get("libuv-worker"), lowered(NICE_CONTROL));
  assert.equal(niceness.get("V8Worker") ?? niceness.get("node-V8Worker"), lowered(NICE_COMPILE));
}

longTest("failover, Raft and an upgrade work on a saturated processor", { skip }, async (t) => {
  const site = createSite(t, {});
  const web = await startWeb(t);
  const names = ["ns1", "ns2"];
  const unprivileged = process.getuid!() === 0 ? ["setpriv", "--bounding-set=-sys_nice"] : [];
  const cluster = await createCluster({
    folder: site.path("servers"),
    names,
    profile: "wan",
    inside: (_, command) => [...unprivileged, "taskset", "-c", `${addon!.cpuAt(0)}`, ...command],
  });
  site.atEnd(cluster.endAll);
  for (const name of names) cluster.start(name);
  const { leader, term } = await cluster.until("ns1", isWhole);
  const server = { host: "127.0.0.1", port: cluster.port(leader) };
  const serves = (address: string) =>
    until(
      `it answers ${address}`,
      async () => (await ask(server, NAME).catch(() => []))[0] === address,
    );
  await changeFiles(cluster, leader, 0, { "azimuth.yaml": steering(web.port), zone: zoneText(1) });
  await serves("192.0.2.1");

  const questions = site.path("questions");
  writeQuestions(questions, [{ name: NAME, type: "A" }]);
  const load = {
    server: `127.0.0.1:${server.port}`,
    questions,
    cpu: addon!.cpuAt(1),
    seconds: 300,
  };
  const flood = spawn(LOAD_PROGRAM, loadArguments({ ...load, mode: "closed", outstanding: 256 }));
  site.atEnd(async () => flood.kill("SIGKILL"));
  await checkPriorities(cluster.pid(leader));
  // Only the leader has this thread.
  const threads = () => nicenessOf(cluster.pid(leader));
  await until("it looks up", () => threads().has("discovery"));
  assert.equal(threads().get("discovery"), threads().get("control"));

  const since = performance.now();
  await web.become("gone");
  await serves("192.0.2.2");
  t.diagnostic(`failover after ${Math.round(performance.now() - since)} ms`);
  await changeFiles(cluster, leader, 1, {
    "azimuth.yaml": steering(web.port).replace("192.0.2.2", "192.0.2.3"),
    zone: zoneText(1),
  });
  await serves("192.0.2.3");
  assert.equal((await cluster.until(leader, isWhole)).term, term, "there was no election");

  const pidFile = join(cluster.folder(leader), "state/azimuth.pid");
  cluster.signal(leader, "SIGUSR2");
  const successor = await until("another process has taken over", () => {
    const pid = Number.parseInt(readFileSync(pidFile, "utf8"), 10);
    return pid > 0 && pid !== cluster.pid(leader) && pid;
  });
  site.atEnd(async () => process.kill(successor, "SIGKILL"));
  await checkPriorities(successor);
  await serves("192.0.2.3");
  assert.equal(flood.exitCode, null, "the queries have not ended");
});
