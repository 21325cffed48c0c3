// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createCopies } from "../../../../src/features/transfers/zone-copies.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { until } from "../../../support/daemon.ts";
import { apexText, builtZone, name } from "../../../support/table/tables.ts";

test("transfers of one version share a copy, which is freed soon after the last one ends", async () => {
  const memory = createMemory(16);
  const publisher = createPublisher(memory);
  const copies = createCopies(memory.table, 10);
  const apex = name("example.org.");
  const put = (serial: number): void => {
    const zones = [builtZone("example.org.", apexText(serial))];
    assert.ok("epoch" in publish(publisher, { revision: serial, put: zones }));
  };
  const take = () => copies.take(currentRoot(memory.control), apex);
  assert.equal(take(), null);
  put(1);
  const [a, b] = [take()!, take()!];
  assert.equal(a.copy, b.copy);
  put(2);
  const c = take()!;
  assert.notEqual(c.copy, a.copy);
  assert.deepEqual([a.copy.serial, c.copy.serial, copies.size], [1, 2, 2]);
  a.release();
  a.release();
  assert.equal(copies.size, 2);
  b.release();
  assert.equal(copies.size, 2);
  c.release();
  assert.equal(copies.size, 1, "one is kept, for who comes next");
  const d = take()!;
  assert.equal(d.copy, c.copy);
  await sleep(30);
  assert.equal(copies.size, 1, "it is in use again");
  d.release();
  const e = take()!;
  assert.equal(e.copy, c.copy);
  e.release();
  await until("nobody has come", () => copies.size === 0);
});
