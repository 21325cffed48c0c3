// SPDX-License-Identifier: Apache-2.0
/** Plans as ordinary tests. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { skipEtcd } from "../support/cluster/etcd.ts";
import { COMPILED } from "../support/program.ts";
import { createDice } from "./dice.ts";
import { drillReason, installPrograms, playIsolated } from "./isolate.ts";
import type { Plan, Shape } from "./plan.ts";
import type { Program } from "./world.ts";

const PLAIN: Omit<Shape, "kind"> = {
  log: "pipe",
  listensEverywhere: false,
  hasAnycast: false,
  hasStrategies: false,
  hasManyZones: false,
  sharesFile: false,
  ttl: 1,
  soaTimers: [2, 2, 8],
  load: null,
};

/** A plan with the rows of these names. */
export function planOf(
  shape: Pick<Shape, "kind"> & Partial<Shape>,
  scenes: readonly (readonly string[])[],
): Plan {
  const dice = createDice(1);
  return {
    shape: { ...PLAIN, ...shape },
    scenes: scenes.map((rows) => rows.map((row) => ({ row, seed: dice.seed() }))),
  };
}

export function testPlans(plans: readonly (readonly [name: string, plan: Plan])[]): void {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-drill-program-"));
  after(() => rmSync(folder, { recursive: true }));
  const reason = drillReason();
  let programs: Program[] | undefined;
  for (const [name, plan] of plans) {
    test(name, { skip: reason || (plan.shape.kind === "etcd" && skipEtcd) }, async () => {
      programs ??= installPrograms(join(import.meta.dirname, "../.."), COMPILED, folder);
      const result = await playIsolated({ plan, programs });
      assert.deepEqual(result.failures, [], `the logs are in ${result.folder}`);
      assert.notEqual(result.pairs.length, 0);
    });
  }
}
