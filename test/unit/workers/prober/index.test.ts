// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { MessageChannel, Worker } from "node:worker_threads";
import type { ProberCommand } from "../../../../src/features/probes/rounds.ts";
import type { Outcome, ProberReport } from "../../../../src/steering/health/types.ts";
import { deadPort, serveHttp, serveSilence, target } from "../../steering/plugins/servers.ts";

const entry = new URL("../../../../workers/prober/index.ts", import.meta.url);

test("the prober detects healthy, dead, hanging, failing and recovered targets", async (t) => {
  let healed = false;
  const silent = await serveSilence(t);
  // Ample timeouts: a busy machine must not make the living look dead.
  const http = { intervalMs: 250, timeoutMs: 10_000, retries: 0 };
  const named = {
    alive: target(await serveHttp(t, (_, response) => void response.end()), http),
    sick: target(await serveHttp(t, (_, response) => void response.writeHead(500).end()), http),
    healing: target(
      await serveHttp(t, (_, response) => void response.writeHead(healed ? 200 : 503).end()),
      http,
    ),
    slow: target(await serveHttp(t, (_, response) => void setTimeout(() => response.end(), 20)), {
      ...http,
      intervalMs: 2000,
    }),
    dead: target(await deadPort(), { ...http, kind: "tcp" }),
    hanging: target(silent.port, { ...http, timeoutMs: 100 }),
    open: target(silent.port, { ...http, kind: "tcp" }),
  };

  let limitedRequests = 0;
  const counting = await serveHttp(t, (_, response) => {
    limitedRequests += 1;
    response.end();
  });
  const limited = target(counting, http);

  const { port1, port2 } = new MessageChannel();
  const worker = new Worker(entry, { workerData: { port: port2 }, transferList: [port2] });
  t.after(() => worker.terminate());
  assert.deepEqual((await once(worker, "message"))[0], { kind: "ready" });

  const seen = new Map<string, Outcome[]>();
  let statsSeen = 0;
  port1.on("message", (report: ProberReport) => {
    if (report.kind === "stats") statsSeen += 1;
    else for (const o of report.outcomes) seen.set(o.key, [...(seen.get(o.key) ?? []), o]);
  });
  const send = (command: ProberCommand) => port1.postMessage(command);
  const last = (name: keyof typeof named) => seen.get(named[name].key)?.at(-1);
  const until = async (holds: () => boolean) => {
    while (!holds()) await once(port1, "message");
  };

  send({ kind: "targets", targets: Object.values(named) });
  await until(() => seen.size === Object.keys(named).length);
  const reasons = Object.fromEntries(
    (Object.keys(named) as (keyof typeof named)[]).map((name) => [name, last(name)!.reason]),
  );
  assert.deepEqual(reasons, {
    alive: "status 200",
    sick: "status 500",
    healing: "status 503",
    slow: "status 200",
    dead: "connection refused",
    hanging: "no answer within 100 ms",
    open: "connected",
  });
  assert.equal(last("slow")!.passed, true);
  assert.ok(last("slow")!.rttMs >= 15);
  assert.ok(Math.abs(last("alive")!.at - Number(process.hrtime.bigint()) / 1e6) < 60_000);

  healed = true;
  await until(() => last("healing")!.passed);
  await until(() => statsSeen > 0);

  // An address of this machine is probed only if the operator asks for it.
  send({ kind: "targets", targets: [{ ...limited, isLimited: true }] });
  await until(() => seen.has(limited.key));
  const [skipped] = seen.get(limited.key)!;
  assert.match(skipped!.reason, /^not probed: 127.0.0.1 is loopback/);
  assert.deepEqual([skipped!.abstained, limitedRequests], [true, 0]);
  send({ kind: "targets", targets: [limited] });
  await until(() => seen.get(limited.key)!.at(-1)!.passed);

  send({ kind: "stop" });
  const [code] = await once(worker, "exit");
  assert.equal(code, 0);
});

test("when the port closes the thread ends", async (t) => {
  const { port1, port2 } = new MessageChannel();
  const worker = new Worker(entry, { workerData: { port: port2 }, transferList: [port2] });
  t.after(() => worker.terminate());
  await once(worker, "message");
  port1.close();
  assert.equal((await once(worker, "exit"))[0], 0);
});

const namespace = (command: string) =>
  spawnSync("unshare", ["-n", "sh", "-c", command], { encoding: "utf8", timeout: 60_000 });
const skip =
  namespace("ip link set lo up").status === 0
    ? false
    : "no right to make a network namespace, or no ip";

test("a machine without IPv6 abstains for IPv6, and still finds unreachable IPv4 targets", {
  skip,
}, () => {
  const script = new URL("../../../support/steering/prober-cut.ts", import.meta.url).pathname;
  const { stdout, stderr, error } = namespace(
    "ip link set lo up && ip route add unreachable 127.0.0.9 table local && " +
      `ip -6 addr flush dev lo && exec "${process.execPath}" "${script}"`,
  );
  assert.ifError(error);
  assert.deepEqual(JSON.parse(stdout || JSON.stringify(stderr)), {
    alive: { passed: true, abstained: false, reason: "status 200" },
    unreachable: { passed: false, abstained: false, reason: "host unreachable" },
    v6: {
      passed: false,
      abstained: true,
      reason: "the prober has no free local address or port",
    },
    cut: [6],
  });
});
