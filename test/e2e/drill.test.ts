// SPDX-License-Identifier: Apache-2.0
/** A short drill with fixed seeds. `npm run drill` plays many more worlds. */
import { drawPlan, type Plan, type Shape } from "../drill/plan.ts";
import { testPlans } from "../drill/test-plans.ts";

/** The first world of that kind, without load sharing, which takes minutes to settle. */
function first(kind: Shape["kind"], scenes: number): [string, Plan] {
  for (let seed = 1; ; seed++) {
    const plan = drawPlan(seed);
    if (plan.shape.kind !== kind || plan.shape.load !== null) continue;
    const name = `the promises hold in the world of seed ${seed} (${kind})`;
    return [name, { ...plan, scenes: plan.scenes.slice(0, scenes) }];
  }
}

testPlans([first("single", 3), first("raft", 1)]);
