// SPDX-License-Identifier: Apache-2.0
/** In a cluster, files that have taken up changes without a new export line roll back and forward as an export does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds } from "../../../../support/long.ts";
import { changeOf, createWorld } from "../../../steering/resource/overlay/support.ts";
import { openTestStore } from "../store.ts";

const IDS = ["a", "d", "e"];
const keyOf = (id: string) => `endpoints edge ${id}`;
const at = (last: number, more = {}) => ({ pop: "fra", v4: `192.0.2.${last}`, ...more });
const COPIED = { a: at(5), d: at(6), e: at(7) };
const EDITED = { a: at(8), d: at(6, { weight: 7 }), e: null };

const step = fc.oneof(
  { arbitrary: fc.record({ back: fc.nat() }), weight: 4 },
  fc.constant({ isEdit: true }),
  fc.record({ set: fc.constantFrom(...IDS), weight: fc.integer({ min: 1, max: 9 }) }),
  fc.record({ remove: fc.constantFrom("d", "e") }),
);

/** What is served after each step. `numbers`: of the files before and after the copy. */
function play(t, [before, after], steps) {
  const world = createWorld({}, 1, openTestStore(t));
  const made = [];
  let inForce = {};
  const show = (files, restores?: number) => {
    world.edit(
      {
        pools: { edge: { endpoints: files.endpoints } },
        policies: { web: { ttlSecs: files.ttlSecs } },
      },
      files.number,
      !!restores,
    );
    inForce = files;
    if (!restores) made.push({ ...files, revision: world.revision });
  };
  show({ endpoints: {}, number: before });
  world.change(...IDS.map((id) => changeOf(keyOf(id), { value: COPIED[id] })));
  for (const endpoints of [COPIED, EDITED]) show({ endpoints, number: after });
  return steps.map(({ back, isEdit, set, weight, remove }) => {
    if (isEdit) show({ ...inForce, ttlSecs: 100 + made.length });
    else if (back !== undefined) show(made[back % made.length], made[back % made.length].revision);
    else if (world.value(keyOf(set ?? remove)) !== null)
      world.change(changeOf(keyOf(set ?? remove), set ? { set: { weight } } : { value: null }));
    return Object.fromEntries(IDS.map((id) => [id, world.value(keyOf(id))]));
  });
}

test("a copy survives its rollback, and its edits are reverted and reapplied", (t) => {
  const steps = [{ back: 0 }, { isEdit: true }, { back: 2 }, { back: 3 }, { back: 1 }, { back: 2 }];
  assert.deepEqual(play(t, [0, 0], steps), [COPIED, COPIED, EDITED, COPIED, COPIED, EDITED]);
});

test("any history serves what it would serve with an export", (t) => {
  const histories = fc.array(step, { maxLength: 12, size: "max" });
  fc.assert(
    fc.property(fc.nat(1), histories, (number, steps) =>
      assert.deepEqual(play(t, [number, number], steps), play(t, [number, number + 1], steps)),
    ),
    { seed: 44, numRuns: rounds(25, 80) },
  );
});
