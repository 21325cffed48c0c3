// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { pickers } from "../../../../src/base/layout/plan.ts";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createMemory, type Memory } from "../../../../src/runtime/dataplane/memory.ts";
import { writePlans } from "../../../../src/runtime/dataplane/plan-writer.ts";
import {
  createPublisher,
  isHeld,
  type Publisher,
  publish,
  reclaimAll,
  releaseHold,
  tableUse,
  takeHold,
} from "../../../../src/runtime/dataplane/publisher.ts";
import { buildSteering } from "../../../../src/serving/table/build/build-steering.ts";
import { readPlan } from "../../../../src/serving/table/plans.ts";
import {
  currentEpoch,
  currentRoot,
  goOffline,
  observeRoot,
} from "../../../../src/serving/table/publish.ts";
import { listPlans, packPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import { createFolder, desiredState, drive, publications } from "../../../support/control.ts";

/** Publishes the fixture's configuration as the loop does. */
function publishAll(p: Publisher, folder: string, revision = 1) {
  const core = createCore();
  const state = desiredState(folder);
  const event = { kind: "configured", now: 0, state, tableInForce: false } as const;
  const [effect] = publications(drive(core, event));
  const { steering, put } = effect!;
  const built = buildSteering(steering!.state, steering!.maps, sha256).value!;
  const { maps, groups, policies } = steering!;
  const plans = { groups, policies };
  const done = publish(p, { revision, put, maps, steering: built, plans });
  assert.ok("epoch" in done, JSON.stringify(done));
  return { done, plans, core };
}

const setUp = (): { memory: Memory; p: Publisher } => {
  const memory = createMemory(64);
  return { memory, p: createPublisher(memory) };
};

test("the root is published, and publishing the same again allocates nothing and keeps the epoch", (t) => {
  const { folder } = createFolder(t);
  const { memory, p } = setUp();
  const { done } = publishAll(p, folder);
  assert.equal(currentRoot(memory.control), done.root);
  assert.equal(currentEpoch(memory.control), 1);
  assert.ok(done.placedOctets > 0);
  const again = publishAll(p, folder).done;
  assert.equal(again.placedOctets, 0);
  assert.equal(again.epoch, 1);
  assert.deepEqual(again.digest, done.digest);
});

test("U2: replaced segments are kept while a reader may see them", (t) => {
  const { folder } = createFolder(t);
  const { memory, p } = setUp();
  publishAll(p, folder);
  observeRoot(memory.control, 0);
  const removed = publish(p, { revision: 2, remove: [nameFromText("plain.example.")!] });
  assert.ok("epoch" in removed);
  reclaimAll(p);
  assert.ok(tableUse(p).retired > 0);
  goOffline(memory.control, 0);
  reclaimAll(p);
  assert.equal(tableUse(p).retired, 0);
});

test("U4: replaced segments are kept exactly as long as they are held", (t) => {
  const { folder } = createFolder(t);
  const { p } = setUp();
  publishAll(p, folder);
  const hold = takeHold(p);
  assert.ok("epoch" in publish(p, { revision: 2, remove: [nameFromText("plain.example.")!] }));
  reclaimAll(p);
  const { retired } = tableUse(p);
  assert.ok(retired > 0);
  // A later hold keeps what came later, and not what was gone before it.
  const later = takeHold(p);
  assert.ok(isHeld(p, hold));
  releaseHold(p, hold);
  releaseHold(p, hold);
  assert.ok(!isHeld(p, hold) && isHeld(p, later));
  reclaimAll(p);
  assert.equal(tableUse(p).retired, 0);
});

test("a weak hold lasts until a publication lacks room", (t) => {
  const { p } = setUp();
  const { plans } = publishAll(p, createFolder(t).folder);
  const weak = takeHold(p, { isWeak: true });
  publish(p, { revision: 2, remove: [nameFromText("plain.example.")!] });
  reclaimAll(p);
  assert.ok(tableUse(p).retired > 0);
  const strong = takeHold(p);
  const policies = [{ ...plans.policies[0]!, rows: { lineOf: new Uint16Array(2 ** 24) } }];
  publish(p, { revision: 3, plans: { ...plans, policies } });
  assert.deepEqual([isHeld(p, weak), isHeld(p, strong), tableUse(p).retired], [false, true, 0]);
});

test("U3: a refused publication changes nothing", (t) => {
  const { folder } = createFolder(t);
  const { memory, p } = setUp();
  const { done, plans } = publishAll(p, folder);
  const use = tableUse(p);
  // A policy that the steering does not name.
  const { groups, policies } = plans;
  const twice = [
    ...policies,
    { ...policies[0]!, policy: "unknown", rows: { lineOf: new Uint16Array(2 ** 24) } },
  ];
  const refused = publish(p, { revision: 2, plans: { groups, policies: twice } });
  assert.ok(!("epoch" in refused));
  assert.equal(refused[0]!.key, "TABLE_FULL");
  assert.equal(currentRoot(memory.control), done.root);
  assert.equal(currentEpoch(memory.control), 1);
  assert.deepEqual(tableUse(p), use);
});

test("plan words are written where they differ, and nowhere else", (t) => {
  const { folder } = createFolder(t);
  const { p } = setUp();
  const { plans } = publishAll(p, folder);
  const [row] = listPlans(plans.policies[0]!.rows);
  const content = { ...row!, ttlSecs: row!.ttlSecs + 1 };
  assert.ok(
    writePlans(p, [], [{ policy: "nearest", regions: [0], rows: packPlans([content]) }]) > 0,
  );
  assert.equal(
    writePlans(p, [], [{ policy: "nearest", regions: [0], rows: packPlans([content]) }]),
    0,
  );
  assert.equal(
    writePlans(p, [], [{ policy: "nearest", regions: [99_999], rows: packPlans([content]) }]),
    0,
  );
  assert.equal(
    writePlans(p, [], [{ policy: "unknown", regions: [0], rows: packPlans([content]) }]),
    0,
  );
});

test("a row has the picker and the number of answers of the policy that serves it", (t) => {
  const { folder } = createFolder(t);
  const { p } = setUp();
  const { plans, core } = publishAll(p, folder);
  const by = { ...core.desired.policies[0]!, picker: "all", answers: 4 } as const;
  const content = { ...planAt(plans.policies[0]!.rows, 0), by };
  writePlans(p, [], [{ policy: "nearest", regions: [0], rows: packPlans([content]) }]);
  const { row } = p.layout.policies.get("nearest")!;
  const rules = [row, row + 1].map((one) => readPlan(p.memory.plans, one));
  assert.deepEqual(
    rules.map(({ picker, answers }) => [picker, answers]),
    [
      [pickers.ALL, 4],
      [pickers.RENDEZVOUS, 1],
    ],
  );
});

test("a new publisher continues from the active table", (t) => {
  const { folder } = createFolder(t);
  const { memory, p } = setUp();
  const first = publishAll(p, folder).done;
  const second = createPublisher(memory);
  assert.equal(second.image.zoneCount, 2);
  // The rows of one policy, and the groups of two POPs.
  assert.equal(second.orphans.length, 3);
  const again = publishAll(second, folder).done;
  assert.deepEqual(again.digest, first.digest);
  assert.deepEqual(second.orphans, []);
});
