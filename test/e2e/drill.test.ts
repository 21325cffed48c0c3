// SPDX-License-Identifier: Apache-2.0
/** A short drill with fixed seeds. `npm run drill` plays many more worlds. */
import { drawPlan, type Plan, type Shape } from "../drill/plan.ts";
import { testPlans } from "../drill/test-plans.ts";

/** Scenes of the first world of that kind without load sharing, which takes minutes to settle. */
function first(kind: Shape["kind"], scenes: readonly number[]): [string, Plan] {
  for (let seed = 1; ; seed++) {
    const plan = drawPlan(seed);
    if (plan.shape.kind !== kind || plan.shape.load !== null) continue;
    const name = `the promises hold in the world of seed ${seed} (${kind})`;
    return [name, { ...plan, scenes: scenes.map((i) => plan.scenes[i]!) }];
  }
}

// A scene that kills all servers first has no actions, and fails the test.
testPlans([first("single", [0, 1]), first("raft", [3])]);
