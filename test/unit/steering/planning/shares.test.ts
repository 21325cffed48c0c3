// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import {
  comparePopShares,
  type PopShare,
  watchShares,
} from "../../../../src/steering/planning/shares.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const POPS = ["fra", "iad"];
/** Answers of the regions NA/US and default, each by POP. */
type Cells = readonly [number, number, number, number];

function created(t: TestContext, order: string): ControlCore {
  const core = createCore();
  const text = CONFIG.replace("order: nearest", order).replace("    probes: [web]\n", "");
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  return core;
}

/** What is known after these counts. */
function after(core: ControlCore, ...counts: readonly Cells[]): readonly PopShare[] {
  const watch = new Map();
  // One list for all steps, as the counters give it.
  const list = new Float64Array(counts[0]!.length);
  for (const cells of counts) {
    list.set(cells);
    watchShares(core, watch, { pops: POPS, cells: new Map([["nearest", list]]) });
  }
  return comparePopShares(core, watch);
}

test("clients that are shared by weight: a large difference is reported, a small one is not", (t) => {
  const core = created(t, "order: weight");
  const none: Cells = [0, 0, 0, 0];
  assert.deepEqual(after(core, none), [], "nobody has asked");
  const differs = (cells: Cells) => after(core, none, cells).map((one) => one.differs);
  assert.deepEqual(differs([500, 500, 700, 300]), [false, false]);
  assert.deepEqual(differs([500, 500, 1000, 0]), [true, true]);
  assert.deepEqual(differs([3, 0, 2, 0]), [false, false], "so few may be chance");
  const [fra] = after(core, none, [500, 500, 1000, 0]);
  assert.deepEqual([fra!.wanted, fra!.given], [0.5, 0.75]);
});

test("where each region has one POP, there is nothing to compare", (t) => {
  assert.deepEqual(after(created(t, "order: nearest"), [0, 0, 0, 0], [0, 900, 900, 0]), []);
});

test("a failover makes no difference: each answer is compared with the plans of its time", (t) => {
  const core = created(t, "order: weight");
  const watch = new Map();
  watchShares(core, watch, at(0, 0));
  watchShares(core, watch, at(500, 500));
  const by = { source: "verb", author: "", reason: "", since: null, until: null } as const;
  const forced = [{ scope: "pop", id: "fra", state: "down", ...by } as const];
  drive(core, { kind: "forced", now: 1, unixMs: 1, states: forced, why: null });
  watchShares(core, watch, at(520, 900));
  for (let n = 1; n < 20; n += 1) watchShares(core, watch, at(520, 900 + n * 500));
  const [fra, iad] = comparePopShares(core, watch);
  assert.ok(Math.abs(fra!.wanted - fra!.given) < 1e-9 && fra!.given < 0.1);
  assert.deepEqual([fra!.differs, iad!.differs], [false, false]);
});

function at(fra: number, iad: number) {
  return { pops: POPS, cells: new Map([["nearest", Float64Array.of(0, 0, fra, iad)]]) };
}

test("random variation stays within the bounds for sticky networks that query once per TTL", (t) => {
  const core = created(t, "order: weight");
  for (let seed = 1; seed <= 400; seed += 1) {
    const prng = createPrng(seed);
    const cells = [0, 0, 0, 0];
    // From a handful of networks to thousands; a few ask all the time, most of them hardly ever.
    const networks = 4 * 2 ** (seed % 10);
    for (let n = 1; n <= networks; n += 1) {
      const pop = nextRandom(prng) & 1;
      cells[2 * (n & 1) + pop]! += Math.min(2, (0.2 * networks) / n);
    }
    const shares = after(core, [0, 0, 0, 0], cells as unknown as Cells);
    assert.ok(!shares.some(({ differs }) => differs), `seed ${seed}: ${JSON.stringify(shares)}`);
  }
});
