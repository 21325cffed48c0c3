// SPDX-License-Identifier: Apache-2.0
/** The control thread's side, with the real failover thread and a prober that the test plays. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { MessageChannel, MessagePort, Worker } from "node:worker_threads";
import { nowMs } from "../../../../src/base/system/clock.ts";
import { isBusy } from "../../../../src/reconciler/core/publication.ts";
import { createLoop, type Loop } from "../../../../src/reconciler/jobs/loop.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { putPlans } from "../../../../src/runtime/dataplane/plan-writer.ts";
import { createPublisher } from "../../../../src/runtime/dataplane/publisher.ts";
import { createUnsaved } from "../../../../src/runtime/dataplane/saved/unsaved.ts";
import { createSignal, signalEnd } from "../../../../src/runtime/failover/channel.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import type { ProberReport } from "../../../../src/steering/health/types.ts";
import { buildPlansChange } from "../../../../src/steering/planning/plan-contents.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { rounds } from "../../../support/long.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const CONFIGS = [
  CONFIG,
  CONFIG.replace("v4: 192.0.2.1 }", "v4: 192.0.2.1 }\n      fra2: { pop: fra, v4: 192.0.2.2 }"),
  CONFIG.replace("pools:\n", "pools:\n  a: { endpoints: { x: { pop: iad, v4: 203.0.113.7 } } }\n"),
  CONFIG.replace("policies:\n", "policies:\n  a: { map: world, pool: web, order: nearest }\n"),
  CONFIG.replace("v4: 192.0.2.1 }", "v4: 192.0.2.1, drain: true }"),
  CONFIG.replace("v4: 192.0.2.1 }", "v4: 192.0.2.1, weight: 7 }"),
];

const openLoop = (onProbes: (report: ProberReport) => void): Loop =>
  createLoop({
    health: { node: { name: "" }, post() {}, onProbes },
    publisher: createPublisher(createMemory(16)),
    compilerEntry: new URL("../../../../workers/compiler.ts", import.meta.url),
    log: createLog({ thread: "test", level: "silent" }),
    transitions: createTransitionRing({}),
    now: nowMs,
    onTableChanged() {},
    onFiles() {},
  });

/** Gives the function that kills it. */
async function startThread({ failover }: Loop, prober?: MessagePort): Promise<() => Promise<void>> {
  const worker = new Worker(new URL("../../../../workers/failover.ts", import.meta.url));
  await once(worker, "message");
  const { port1, port2 } = new MessageChannel();
  const signal = createSignal();
  worker.postMessage({ kind: "failover", port: port1, signal }, [port1]);
  if (prober) worker.postMessage({ kind: "prober", port: prober }, [prober]);
  failover.handOver({ kind: "failover", port: port2, signal });
  return () => worker.terminate().then(() => signalEnd(signal));
}

/** Plan memory is what the core of the control thread says. */
function assertSamePlans({ core, publisher: { plans, layout } }: Loop): void {
  const words = plans.words.slice(0, 1 << 16);
  const writer = { plans: { words }, layout, written: new Map(), unsaved: createUnsaved(false) };
  putPlans(writer, layout, buildPlansChange(core));
  assert.equal(writer.unsaved.rows.size, 0);
}

test("exact-copy: the copy stays exact under any order of results, changes and thread crashes", async (t) => {
  const { folder } = createFolder(t);
  const states = CONFIGS.map((text) => desiredState(folder, text));
  let lastRttMs = 0;
  const loop = openLoop((report) => {
    if (report.kind === "outcomes") lastRttMs = report.outcomes.at(-1)!.rttMs;
  });
  t.after(() => loop.close());
  const prng = createPrng(43);
  const below = (n: number): number => nextRandom(prng) % n;
  const configure = (state = states[below(states.length)]!): void =>
    loop.feed({ kind: "configured", now: nowMs(), state, tableInForce: false });
  const startProber = () => {
    const { port1, port2 } = new MessageChannel();
    t.after(() => port2.close());
    loop.failover.setProber(port1);
    return port2;
  };
  configure(states[0]);
  await until("there are plans", () => loop.core.policies.size > 0);
  const seen = new Set<string>();
  for (let life = 0; life < rounds(3, 30); life += 1) {
    const prober = startProber();
    const kill = await startThread(loop);
    t.after(kill);
    for (let step = 0; step < 60; step += 1) {
      if (below(4) === 0) configure();
      const outcomes = [...loop.core.probed.keys()].flatMap((key) =>
        Array(4).fill({ key, at: nowMs(), passed: below(2) === 0, rttMs: 1, reason: "refused" }),
      );
      prober.postMessage({ kind: "outcomes", outcomes });
      await pause(below(8));
      if (below(3) > 0) continue;
      loop.feed({ kind: "tick", now: nowMs() });
      seen.add(loop.core.verdicts.map(({ status }) => status).join());
    }
    await until("it is published", () => !isBusy(loop.core));
    // The last outcomes are known here when one that follows them is.
    const [key] = loop.core.probed.keys();
    const last = { key, at: nowMs(), passed: true, rttMs: 1000 + life, reason: "" };
    prober.postMessage({ kind: "outcomes", outcomes: [last] });
    await until("all outcomes are replayed", () => lastRttMs === last.rttMs);
    loop.feed({ kind: "tick", now: nowMs() });
    assertSamePlans(loop);
    await kill();
    configure();
    loop.feed({ kind: "tick", now: nowMs() });
    assert.equal(loop.failover.isHandedOver(), false);
    assertSamePlans(loop);
  }
  assert.ok(seen.size > 3, [...seen].join(" "));
});

test("the failover thread gets layouts without the places of the counters", async (t) => {
  const { folder } = createFolder(t);
  const loop = openLoop(() => {});
  t.after(() => loop.close());
  const configure = async (text: string, policies: number): Promise<void> => {
    const state = desiredState(folder, text);
    loop.feed({ kind: "configured", now: nowMs(), state, tableInForce: false });
    await until("there are plans", () => loop.core.policies.size > policies);
  };
  await configure(CONFIG, 0);

  const post = t.mock.method(MessagePort.prototype, "postMessage");
  t.after(await startThread(loop));
  await configure(CONFIGS[3]!, loop.core.policies.size);
  const layouts = post.mock.calls.flatMap((call) => call.arguments[0]?.layout ?? []);
  assert.ok(layouts.length >= 2 && layouts.every(({ tally }) => tally === null));
  assert.notEqual(loop.publisher.layout.tally, null);
  assertSamePlans(loop);
});

test("a prober that starts before the handover is not replaced by the one before it", async (t) => {
  const heard: string[] = [];
  const loop = openLoop(({ kind }) => heard.push(kind));
  t.after(() => loop.close());
  const state = desiredState(createFolder(t).folder, CONFIG);
  loop.feed({ kind: "configured", now: nowMs(), state, tableInForce: false });
  await until("there are plans", () => loop.core.policies.size > 0);
  const [before, next] = [new MessageChannel(), new MessageChannel()];
  let isClosed = false;
  before.port2.on("message", () => {}).once("close", () => (isClosed = true));
  t.after(() => before.port2.close());
  loop.failover.setProber(before.port1);
  t.after(await startThread(loop, next.port1));
  await until("the one before is ended", () => isClosed);
  const [{ targets }] = await once(next.port2, "message");
  assert.equal(targets.length, loop.core.probed.size);
  next.port2.postMessage({ kind: "outcomes", outcomes: [] });
  await until("the next one is heard", () => heard.includes("outcomes"));
});
