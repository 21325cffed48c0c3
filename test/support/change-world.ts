// SPDX-License-Identifier: Apache-2.0
/** The real loop, signer and table, with compilers whose jobs end when a test says so. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type Fault, fault } from "../../src/base/common/faults.ts";
import { nameToText } from "../../src/dns/protocol/names.ts";
import { compileMap } from "../../src/reconciler/compile/map.ts";
import { runSignJob } from "../../src/reconciler/compile/sign-job.ts";
import { compileZone } from "../../src/reconciler/compile/zone.ts";
import { createLoop } from "../../src/reconciler/jobs/loop.ts";
import { createSignedTable } from "../../src/reconciler/jobs/table-zones.ts";
import { createMemory } from "../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../src/runtime/dataplane/publisher.ts";
import { createLog } from "../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../src/runtime/telemetry/transitions.ts";
import { desiredState } from "./control.ts";
import { COMPILER, newKey, signOrder } from "./dnssec/signed-loops.ts";

type Failure = boolean | "interrupted" | Fault;
/** By apex, or by `map ID`. With `fails` its thread is lost. */
type Jobs = Map<string, (fails: Failure) => void>;

const SIGNED = signOrder(newKey());
const LOST = fault("COMPILER_FAILED", { file: "", line: 0, column: 0 }, "its thread was lost");

/**
 * Builds fake compilers whose zone, map and signing jobs end or fail only when the test decides.
 */
function createHeldCompilers(jobs: Jobs, patience: Map<string, number>) {
  const hold = (name: string, end: (fails: Failure) => void): void => {
    assert.ok(name.startsWith("map") || !jobs.has(name), `one-job-per-zone: ${name}`);
    jobs.set(name, end);
  };
  return {
    build(builds, { jobOf }) {
      for (const { zone, done } of builds) {
        // A job reads its file when it begins.
        const job = jobOf(zone);
        const result = compileZone(job);
        const failed = (why) => ({ ...result, built: null, faults: [why === true ? LOST : why] });
        hold(zone.apex, (fails) =>
          done(fails === "interrupted" ? null : fails ? failed(fails) : result, job),
        );
      }
    },
    map: (job) =>
      new Promise((done) =>
        hold(`map ${job.map.id}`, (why) =>
          done({
            ...compileMap(job),
            ...(typeof why === "object" && { built: null, faults: [why] }),
          }),
        ),
      ),
    sign: (job) =>
      new Promise((done, fail) => {
        const apex = nameToText((job.source ?? job.inForce.header).apex);
        hold(apex, (fails) => (fails ? fail(new Error(LOST.detail)) : done(runSignJob(job))));
      }),
    interrupt: (apex, afterMs) => patience.set(apex, afterMs),
    retainMaps() {},
    close: async () => {},
  };
}

/** Builds a real loop and table with held compilers, and helpers to control time and jobs. */
export function createChangeWorld(t: TestContext, folder: string) {
  const jobs: Jobs = new Map();
  const patience = new Map<string, number>();
  const publisher = createPublisher(createMemory(16));
  let ms = 0;
  // So no publication waits for a timer.
  const now = (): number => (ms += 100);
  const loop = createLoop({
    publisher,
    compilerEntry: COMPILER,
    compilers: createHeldCompilers(jobs, patience),
    log: createLog({ thread: "test", level: "silent" }),
    transitions: createTransitionRing({}),
    now,
    onTableChanged() {},
    onFiles() {},
  });
  t.after(loop.close);
  loop.signing.use(({ dnssec }) => (dnssec === undefined ? { kind: "plain" } : SIGNED));
  const table = createSignedTable(() => publisher.image);
  const isQueued = (apex: string): boolean => loop.serving.isRunning(apex) && !jobs.has(apex);
  const isQuiet = (): boolean =>
    !loop.core.isPublishScheduled && (jobs.size > 1 || !loop.core.zones.keys().some(isQueued));
  const world = {
    loop,
    jobs,
    patience,
    zoneOf: table.zoneOf,
    digestOf: (part: "directory" | "steering") =>
      Buffer.from(publisher.image[part]?.digest ?? []).toString("hex"),
    configure(text: string): void {
      const state = desiredState(folder, text);
      loop.feed({ kind: "configured", now: now(), state, tableInForce: false });
    },
    touch: (apex: string) =>
      loop.feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] }),
    pass: (waitedMs: number) => void (ms += waitedMs),
    tick: () => loop.feed({ kind: "tick", now: now() }),
    end(name: string, fails: Failure = false): void {
      const end = jobs.get(name)!;
      jobs.delete(name);
      end(fails);
    },
    /** Ends all jobs but `held`, and those that follow from them. */
    async drain(held = ""): Promise<void> {
      for (let quiet = 0; quiet < 3; quiet += 1) {
        world.tick();
        // The signer and the publication take turns.
        for (let idle = 0; idle < 3; idle = isQuiet() ? idle + 1 : 0) await turn();
        for (const name of [...jobs.keys()].filter((one) => one !== held)) {
          world.end(name);
          quiet = 0;
        }
      }
    },
  };
  return world;
}
