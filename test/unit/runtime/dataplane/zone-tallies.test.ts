// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Epoch } from "../../../../src/base/common/units.ts";
import { ZONE_TALLIES_MAX } from "../../../../src/base/layout/limits.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { nameFromText, nameToText } from "../../../../src/dns/protocol/names.ts";
import { publish, reclaimAll } from "../../../../src/runtime/dataplane/publisher.ts";
import {
  answersByZone,
  beginZoneTallyChange,
  createZoneTallies,
  reclaimZoneTallies,
  type ZoneTallies,
} from "../../../../src/runtime/dataplane/zone-tallies.ts";
import { createWorld, replyOf } from "../../../support/world.ts";

const TEXT = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n";

const textOf = (tallies: ZoneTallies): string[] =>
  answersByZone(tallies, 3)
    .zones.map(({ apex, answers }) => `${nameToText(apex)} ${answers}`)
    .sort();

test("the kernel counts each answer for the zone of its question", () => {
  const world = createWorld({ zones: { "a.": TEXT, "b.": `${TEXT}to CNAME ns1.a.\n` } });
  const { publisher } = world;
  for (const name of ["ns1.a.", "none.a.", "to.b.", "c."]) {
    replyOf(world, composeQuery({ name, type: "A" }));
  }
  assert.deepEqual(textOf(publisher.zoneTallies), ["a. 2", "b. 1"]);
  // Whoever goes on with the same table finds the same zones.
  const again = createZoneTallies(world.memory.shared, publisher.image);
  assert.deepEqual(textOf(again), ["a. 2", "b. 1"]);
  const before = publisher.zoneTallies.free.length;
  publish(publisher, { revision: 9, remove: [nameFromText("a.")!] });
  assert.deepEqual(textOf(publisher.zoneTallies), ["b. 1"]);
  assert.equal(publisher.zoneTallies.free.length, before);
  reclaimAll(publisher);
  assert.equal(publisher.zoneTallies.free.length, before + 1);
});

test("zones beyond the last counter share one, and a refused change uses none", () => {
  const { memory, publisher } = createWorld({ zones: { "a.": TEXT } });
  const tallies = createZoneTallies(memory.shared, publisher.image);
  const [own] = [...tallies.zones.keys()];
  const refused = beginZoneTallyChange(tallies);
  assert.ok(refused.take(nameFromText("b.")!) > 0);
  refused.undo();
  const change = beginZoneTallyChange(tallies);
  const taken = Array.from({ length: ZONE_TALLIES_MAX }, (_, i) =>
    change.take(nameFromText(`n${i}.`)!),
  );
  assert.equal(new Set([own, ...taken]).size, ZONE_TALLIES_MAX);
  assert.deepEqual(taken.slice(-2), [0, 0]);
  change.keep(1 as Epoch);
  const next = beginZoneTallyChange(tallies);
  next.leave(own!);
  next.keep(2 as Epoch);
  reclaimZoneTallies(tallies, 1 as Epoch);
  assert.deepEqual(tallies.free, [], "somebody may still count there");
  reclaimZoneTallies(tallies, 2 as Epoch);
  assert.deepEqual(tallies.free, [own]);
});
