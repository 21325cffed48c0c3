// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { createSelector } from "../../../../src/serving/answer/select.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import {
  clientOf,
  isAbout,
  machines,
  movesOf,
  partOf,
  picksOf,
  worldOf,
} from "../../../support/steering/picks.ts";
import { replyOf, setFacts, type World } from "../../../support/world.ts";

function caches(
  endpoints: ReturnType<typeof machines>,
  fields: Partial<Policy> = {},
  records = "",
) {
  const policy = { picker: "name", machines: 3, order: "nearest", slowStartSecs: 16 } as const;
  return worldOf(
    { pools: [{ id: "www", endpoints }], policies: [{ id: "www", ...policy, ...fields }] },
    records,
  );
}

const used = (world: World, name: string): string[] =>
  [...new Set(picksOf(world, 40, "A", () => name))].sort();
const ofCustomers = (world: World): string[] => picksOf(world, 600, "A", (i) => `c${i % 100}.t.`);

for (const size of [8, 300]) {
  test(`N1: a name uses three of ${size} machines, and one that fails is replaced by one other`, () => {
    const world = caches(machines(size));
    const before = used(world, "shop.t.");
    assert.equal(before.length, 3);
    assert.deepEqual(used(world, "ShOp.T."), before);
    assert.notDeepEqual(used(world, "news.t."), before);
    const picks = ofCustomers(world);
    const dead = before[0]!;
    setFacts(world, { [dead]: { status: "down" } });
    const after = used(world, "shop.t.");
    assert.deepEqual(
      [after.length, after.filter((one) => before.includes(one))],
      [3, before.slice(1)],
    );
    const moves = movesOf(picks, ofCustomers(world));
    assert.deepEqual(
      moves.map(([from]) => from),
      picks.filter((one) => one === dead),
    );
  });
}

test("N3: a recovered machine gets its clients back gradually", () => {
  const world = caches(machines(8), { machines: 1 });
  const [home] = used(world, "www.t.");
  setFacts(world, { [home!]: { returnedAt: 0 } }, 3000);
  assert.ok(isAbout(partOf(picksOf(world, 400), home!), 0.25, 400));
  assert.equal(used(world, "www.t.").length, 2);
});

test("N4: after a CNAME and in a hint, affinity uses the target name", () => {
  const records = "a CNAME www\nb CNAME www\nsvc HTTPS 1 www ipv4hint=auto\n";
  const world = caches(machines(30), { machines: 1 }, records);
  const [own] = used(world, "www.t.");
  for (const [name, type] of [
    ["a.t.", "A"],
    ["b.t.", "A"],
    ["svc.t.", "HTTPS"],
  ] as const) {
    const { answers } = replyOf(world, composeQuery({ name, type }), { client: "32.0.0.1" });
    assert.equal(`www/e${answers.at(-1)!.rdata.at(-1)}`, own);
  }
});

test("the client chooses the POP, and the scope says whether it had a choice", () => {
  const spread = machines(8, (i) => ({ pop: i < 4 ? "near" : "next" }));
  const scopeOf = ({ kernel }: World) => createSelector(kernel)("www.t.", "A", clientOf(0))!.scope;
  const [one, two] = [1, 2].map((count) => caches(spread, { machines: 1, spread: count }));
  assert.deepEqual([used(one!, "www.t.").length, used(two!, "www.t.").length], [1, 2]);
  assert.deepEqual([one!, two!, caches(spread)].map(scopeOf), [3, 24, 24]);
});

test("with too few machines, a name uses all healthy ones", () => {
  const world = caches(machines(4), { answers: 2 });
  assert.ok(picksOf(world, 20).every((one) => new Set(one.split(",")).size === 2));
  const dead = { status: "down" } as const;
  setFacts(world, { "www/e0": dead, "www/e1": dead, "www/e2": dead });
  assert.deepEqual(used(world, "www.t."), ["www/e3"]);
});

test("the addresses of a host endpoint are machines that share its weight", () => {
  const cdn = { pop: "near", weight: 100, v4: null, v6: null, host: "cdn.example." };
  const members = [0, 1, 2, 3].map((seat) => {
    const v4 = `10.1.0.${seat}`;
    return { ...cdn, id: `cdn@${v4}`, v4, from: { endpoint: "cdn", seat } };
  });
  const world = caches([{ ...cdn, id: "cdn" }, ...members, ...machines(3)], { machines: 1 });
  for (let i = 0; i < 10; i += 1) assert.equal(used(world, `c${i}.t.`).length, 1);
  const picks = picksOf(world, 1000, "A", (i) => `c${i}.t.`);
  assert.ok(isAbout(partOf(picks, "www/cdn"), 1 / 4, 1000));
});

test("N2: adding a 33rd machine moves only its own share", () => {
  const [before, after] = [32, 33].map((size) => ofCustomers(caches(machines(size))));
  assert.ok(movesOf(before!, after!).length < 0.1 * before!.length);
});
