// SPDX-License-Identifier: Apache-2.0
/** The real loop, signer and table, with compilers whose jobs end when a test says so. */
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fault } from "../../src/base/faults.ts";
import type { CompilerReports } from "../../src/compile/compilers.ts";
import { compileMap } from "../../src/compile/map.ts";
import { runSignJob } from "../../src/compile/sign-job.ts";
import { compileZone } from "../../src/compile/zone.ts";
import { createMemory } from "../../src/dataplane/memory.ts";
import { createPublisher } from "../../src/dataplane/publisher.ts";
import { createLoop } from "../../src/loop/loop.ts";
import { signedTable } from "../../src/loop/table-zones.ts";
import type { Zone } from "../../src/resource/types.ts";
import { createLog } from "../../src/telemetry/log.ts";
import { createTransitionRing } from "../../src/telemetry/transitions.ts";
import { desiredState } from "./control.ts";
import { COMPILER, newKey, signOrder } from "./signed-loops.ts";

/** By apex, or by `map ID` or `sign N`. With `fails` its thread is lost. */
type Jobs = Map<string, (fails: boolean) => void>;

const SIGNED = signOrder(newKey());
const LOST = fault("COMPILER_FAILED", { file: "", line: 0, column: 0 }, "its thread was lost");

function createHeldCompilers(jobs: Jobs, reports: CompilerReports) {
  const again = new Map<string, Zone>();
  let signings = 0;
  const start = (zone: Zone): void => {
    const { apex } = zone;
    if (jobs.has(apex)) return void again.set(apex, zone);
    // A job reads its file when it begins.
    const result = compileZone({ ...zone, known: null });
    jobs.set(apex, (fails) => {
      reports.onZone(fails ? { ...result, built: null, faults: [LOST] } : result);
      const next = again.get(apex);
      if (again.delete(apex)) start(next!);
    });
  };
  return {
    zones: (zones: readonly Zone[]) => zones.forEach(start),
    map: (job) => jobs.set(`map ${job.map.id}`, () => reports.onMap(compileMap(job))),
    sign: (job) =>
      new Promise((done) => jobs.set(`sign ${signings++}`, () => done(runSignJob(job)))),
    isRunning: (apex?: string) => (apex === undefined ? jobs.size > 0 : jobs.has(apex)),
    forgetText() {},
    retain() {},
    close: async () => {},
  };
}

export function createChangeWorld(t: TestContext, folder: string) {
  const jobs: Jobs = new Map();
  const publisher = createPublisher(createMemory(4));
  let ms = 0;
  // So no publication waits for a timer.
  const now = (): number => (ms += 100);
  const loop = createLoop({
    publisher,
    compilerEntry: COMPILER,
    createCompilers: (_, reports) => createHeldCompilers(jobs, reports),
    log: createLog({ thread: "test", level: "silent" }),
    transitions: createTransitionRing({}),
    now,
    onTableChanged() {},
    onFiles() {},
  });
  t.after(loop.close);
  loop.signing.use(({ dnssec }) => (dnssec === undefined ? { kind: "plain" } : SIGNED));
  const table = signedTable(() => publisher.image);
  const world = {
    loop,
    jobs,
    zoneOf: table.zoneOf,
    digestOf: (part: "directory" | "steering") =>
      Buffer.from(publisher.image[part]?.digest ?? []).toString("hex"),
    configure(text: string): void {
      const state = desiredState(folder, text);
      loop.feed({ kind: "configured", now: now(), state, tableInForce: false });
    },
    touch: (apex: string) =>
      loop.feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] }),
    tick: () => loop.feed({ kind: "tick", now: now() }),
    end(name: string, fails = false): void {
      const end = jobs.get(name)!;
      jobs.delete(name);
      end(fails);
    },
    /** Ends all jobs but `held`, and those that follow from them. */
    async drain(held = ""): Promise<void> {
      for (let quiet = 0; quiet < 3; quiet += 1) {
        world.tick();
        // The signer and the publication take turns.
        for (let idle = 0; idle < 3; idle = loop.core.isPublishScheduled ? 0 : idle + 1)
          await turn();
        for (const name of [...jobs.keys()].filter((one) => one !== held)) {
          world.end(name);
          quiet = 0;
        }
      }
    },
  };
  return world;
}
