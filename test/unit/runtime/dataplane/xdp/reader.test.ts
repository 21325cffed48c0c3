// SPDX-License-Identifier: Apache-2.0
/** The program as a reader: every order of its steps with those of a publication, then the code. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Ref } from "../../../../../src/base/common/units.ts";
import type { XdpProgram } from "../../../../../src/runtime/dataplane/xdp/program.ts";
import { startXdpReader } from "../../../../../src/runtime/dataplane/xdp/reader.ts";
import {
  CONTROL_MEMORY_SIZE,
  initControl,
  observedBy,
  publishRoot,
} from "../../../../../src/serving/table/publish.ts";
import { until } from "../../../../support/daemon.ts";
import { everyInterleaving } from "../../../../support/interleavings.ts";

/** `running` is the root that a run of the program reads; `begun` counts runs, `over` those that ended. */
interface Model {
  epoch: number;
  root: number;
  observed: number;
  running: number | null;
  begun: number;
  over: number;
  readonly freed: Set<number>;
  /** An order that cannot be, since a wait was not over. */
  isVoid: boolean;
}

function* publication(m: Model, next: number): Generator<void, void> {
  const before = m.root;
  m.root = next;
  yield;
  m.epoch += 1;
  const retiredAt = m.epoch;
  yield;
  if (m.observed >= retiredAt) m.freed.add(before);
  yield;
}

function* run(m: Model): Generator<void, void> {
  m.begun += 1;
  yield;
  m.running = m.root;
  yield;
  m.running = null;
  m.over += 1;
}

type Step = "epoch" | "wait" | "observed";

function* reader(m: Model, order: readonly Step[]): Generator<void, void> {
  let epoch = 0;
  for (const step of order) {
    if (step === "epoch") epoch = m.epoch;
    if (step === "observed") m.observed = epoch;
    if (step === "wait") {
      const begun = m.begun;
      yield;
      m.isVoid ||= m.over < begun;
    }
    yield;
  }
}

function explore(order: readonly Step[]): number {
  return everyInterleaving<Model>(
    () => {
      const m: Model = {
        epoch: 0,
        root: 0,
        observed: 0,
        running: null,
        begun: 0,
        over: 0,
        freed: new Set<number>(),
        isVoid: false,
      };
      return { state: m, actors: [publication(m, 1), run(m), reader(m, order)] };
    },
    (m) => {
      if (m.isVoid || m.running === null) return;
      assert.ok(!m.freed.has(m.running), `root ${m.running} was freed`);
    },
  );
}

test("R1: no run of the program reads freed memory", () => {
  assert.ok(explore(["epoch", "wait", "observed"]) > 1000);
});

test("R1 is needed: the model fails if observed is set before the wait, or the epoch is read after it", () => {
  assert.throws(() => explore(["epoch", "observed", "wait"]), /was freed/);
  assert.throws(() => explore(["wait", "epoch", "observed"]), /was freed/);
});

test("the code follows the order of the model, and leaves the program attached to its links", async () => {
  const control = new Int32Array(new SharedArrayBuffer(CONTROL_MEMORY_SIZE));
  initControl(control);
  publishRoot(control, 64 as Ref);
  const steps: string[] = [];
  const EPERM = 1;
  const note = (step: string): void => void steps.push(`${step} at ${observedBy(control, 5)}`);
  const program: XdpProgram = {
    walked: 0,
    changeEntry: () => assert.fail(),
    askNetlink: () => EPERM,
    hasNetworkChanged: () => false,
    attach: () => assert.fail(),
    enterLink: () => assert.fail(),
    detachLink: () => assert.fail(),
    renewLease: (ms) => assert.ok(ms < 10_000),
    leave: () => note("leave"),
    addCounters: () => {},
    takeBusiest: () => 0,
    setTime: (secs) => assert.ok(secs > 1_700_000_000),
    waitForRuns: () => note("wait"),
    run: () => assert.fail(),
    cursor: () => assert.fail(),
  };
  const outcomes = new Float64Array(0);
  const overload = new Uint32Array(16);
  const settings = {
    interfaces: ["no-such-one"],
    mode: "native",
    listen: [],
    links: [],
    outcomes,
    overload,
  } as const;
  const reader = startXdpReader(program, control, new Float64Array(256), 5, settings);
  const refusal = "cannot read the routes (EPERM); the server needs sockets of AF_NETLINK";
  assert.deepEqual(reader.status.interfaces, [{ name: "no-such-one", refusal }]);
  assert.equal(observedBy(control, 5), 1);
  publishRoot(control, 128 as Ref);
  await until("the epoch is observed", () => observedBy(control, 5) === 2);
  assert.deepEqual(steps, ["wait at 1"]);
  await reader.close();
  assert.deepEqual(steps, ["wait at 1", "leave at 2"]);
  assert.equal(observedBy(control, 5), 2);
});
