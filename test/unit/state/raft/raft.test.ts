// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as members from "../../../../src/state/raft/members.ts";
import * as raft from "../../../../src/state/raft/raft.ts";
import { loadMutant, mutants } from "../../../support/cluster/raft-mutants.ts";
import { scenarios } from "../../../support/cluster/raft-scenarios.ts";
import { type Outcome, type RaftCore, runWorld } from "../../../support/cluster/raft-world.ts";
import { longTest, rounds } from "../../../support/long.ts";

const core: RaftCore = { ...raft, ...members };

for (const [what, run] of Object.entries(scenarios)) test(what, () => run(core));

test("clusters keep their invariants under random faults, for every seed", (t) => {
  const first = Number(process.env["SEED"] ?? 1);
  const count = rounds(20, 2000);
  const sums: Outcome = { terms: 0, acknowledged: 0, reads: 0, replaced: 0 };
  for (let seed = first; seed < first + count; seed += 1) {
    const servers = seed % 5 === 0 ? 5 : 3;
    try {
      const outcome = runWorld({ core, seed, servers, stormMs: 5000 });
      for (const key of Object.keys(sums) as (keyof Outcome)[]) {
        Object.assign(sums, { [key]: sums[key] + outcome[key] });
      }
    } catch (error) {
      throw new Error(`seed ${seed} with ${servers} servers`, { cause: error });
    }
  }
  t.diagnostic(JSON.stringify(sums));
  assert.ok(sums.terms > count && sums.replaced > 0, "storms that change nothing prove nothing");
});

/** Seeds until a mistake has to show: three times what the slowest one needs. */
const SEEDS_MAX = 100;

for (const mutant of mutants) {
  longTest(`the simulation detects a mutant core that ${mutant.what}`, async () => {
    const wrong = await loadMutant(mutant);
    for (const run of Object.values(scenarios)) if (isBroken(() => run(wrong))) return;
    for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
      if (isBroken(() => runWorld({ core: wrong, seed, servers: 3, stormMs: 5000 }))) return;
    }
    assert.fail("nothing has noticed it");
  });
}

function isBroken(run: () => void): boolean {
  try {
    run();
    return false;
  } catch {
    return true;
  }
}
