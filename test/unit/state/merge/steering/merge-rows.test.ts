// SPDX-License-Identifier: Apache-2.0
/** Changes by API are merged with edits of the files, field by field. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { changeOf, createWorld } from "../../../steering/resource/overlay/support.ts";
import { openTestStore } from "../store.ts";

const open = (t, files = {}, revision?: number) => createWorld(files, revision, openTestStore(t));

const A = "endpoints edge a";
const weighs = (id: string, weight: number) => ({
  pools: { edge: { endpoints: { [id]: { weight } } } },
});
const a = (weight?: number) => ({ pop: "fra", v4: "192.0.2.1", ...(weight && { weight }) });

test("an edit permanently overrides only the resource that it changes", (t) => {
  const world = open(t);
  world.change(changeOf(A, { set: { weight: 5 } }));
  assert.deepEqual(world.edit(weighs("b", 7)).overridden, []);
  assert.deepEqual(world.value(A), a(5));
  const { overridden } = world.edit(weighs("a", 7));
  assert.match(
    overridden.join(),
    /^endpoint edge\/a, set by API to .*"weight":5}, gets weight from the files$/,
  );
  world.edit({});
  assert.deepEqual(
    [world.value(A), world.overrides.rows.size, world.overrides.copies.size],
    [a(), 0, 0],
  );
});

test("files that agree with an override end it silently", (t) => {
  const world = open(t);
  world.change(changeOf(A, { set: { weight: 5 } }));
  assert.deepEqual([world.edit(weighs("a", 5)).overridden, world.overrides.rows.size], [[], 0]);
});

test("a deleted pool comes back whole when the files change an endpoint of it", (t) => {
  const world = open(t);
  world.change(changeOf("pools  spare", { value: null }));
  assert.equal(world.value("endpoints spare c"), null);
  world.edit({ pools: { spare: { endpoints: { d: { pop: "fra", v4: "192.0.2.4" } } } } });
  assert.notEqual(world.value("endpoints spare c"), null);
});

test("an overridden row does not return with a rollback", (t) => {
  const world = open(t, {}, 1);
  world.change(changeOf(A, { set: { weight: 5 } }));
  world.edit(weighs("a", 7));
  world.edit({});
  assert.deepEqual([world.value(A), world.overrides.rows.size], [a(), 0]);
});

test("a row of a later revision is neither served nor removed", (t) => {
  const world = open(t, {}, 1);
  const old = world.files;
  world.edit(weighs("a", 7));
  world.change(changeOf(A, { set: { weight: 5 } }));
  const { rows, updates, early } = world.merged(old);
  assert.deepEqual([rows.size, updates.size, early], [0, 0, [A]]);
});

test("a change during a rollout wins against the staged revision, and outlasts its rollback", (t) => {
  const world = open(t, {}, 1);
  world.stage(weighs("a", 7));
  world.change(changeOf(A, { set: { weight: 5 } }));
  world.edit(weighs("a", 7));
  world.edit(weighs("a", 7));
  assert.deepEqual(world.value(A), a(5));
  world.edit({});
  assert.deepEqual(world.value(A), a(5));
});

const endpoints = (rows: object) => ({ pools: { edge: { endpoints: rows } } });
const MOVED = { v4: "192.0.2.9" };

test("weight and address are merged separately, and a server with the older revision keeps its own", (t) => {
  const world = open(t, {}, 1);
  const old = world.files;
  world.change(changeOf(A, { set: { weight: 5 } }));
  assert.deepEqual(world.edit(endpoints({ a: MOVED })).overridden, []);
  assert.deepEqual(world.value(A), { ...a(5), ...MOVED });
  assert.deepEqual(world.merged(old).rows.get(A)!.value, a(5));
  world.edit({});
  assert.deepEqual(world.value(A), a(5));
});

test("changes during a rollout count for both versions", (t) => {
  const world = open(t, {}, 1);
  const next = endpoints({ a: { ...MOVED, weight: 7 } });
  world.stage(next);
  world.change(changeOf(A, { set: { weight: 5 } }));
  world.change(changeOf(A, { set: { drain: true } }));
  const changed = { ...a(5), drain: true };
  assert.deepEqual(world.value(A), changed);
  assert.deepEqual([world.edit(next).overridden, world.value(A)], [[], { ...changed, ...MOVED }]);
});

test("fields that are not valid together are a conflict", (t) => {
  const files = (c: object) => ({ pools: { spare: { endpoints: { c } } } });
  const world = open(t, files({ v6: "2001:db8::1" }));
  world.change(changeOf("endpoints spare c", { set: { v4: null } }));
  const { overridden, suspended } = world.edit(files({}));
  assert.match(overridden.join(), /^endpoint spare\/c, .* is replaced by the files$/);
  assert.deepEqual([suspended.size, world.overrides.rows.size], [0, 0]);
});

for (const revision of [undefined, 1]) {
  test(`exports are rolled back ${revision ? "in a cluster" : "on one server"}`, (t) => {
    const world = open(t, {}, revision);
    const [D, E, NAME] = [
      "endpoints edge d",
      "endpoints edge e",
      "names example.org. v.example.org.",
    ];
    const [d, e] = [4, 5].map((last) => ({ pop: "fra", v4: `192.0.2.${last}` }));
    world.change(
      changeOf(A, { set: { weight: 5 } }),
      changeOf(D, { value: d }),
      changeOf(E, { value: e }),
      changeOf(NAME, { value: "web", note: "kept" }),
      changeOf("pools  spare", { value: null }),
    );
    const exported = (more: object) => ({
      pools: { edge: { endpoints: { a: { weight: 5 }, d, e, ...more } }, spare: null },
      zones: { "example.org": { steer: { v: "web" } } },
    });
    const edit = (files: object, number: number) => {
      assert.deepEqual(world.edit(files, number).overridden, []);
      assert.deepEqual(
        [world.merged().updates.size, world.merged().rows.get(NAME)?.note],
        [0, "kept"],
      );
      return [A, D, E, "pools  spare"].map(world.value);
    };
    edit(exported({}), 1);
    world.change(changeOf(A, { set: { weight: 6 } }));
    edit(exported({ a: { weight: 6 } }), 2);
    assert.deepEqual(edit(exported({}), 1), [a(6), d, e, null]);
    const moved = { ...d, ...MOVED };
    assert.deepEqual(edit(exported({ d: moved, e: null }), 1), [a(6), moved, null, null]);
    assert.deepEqual(edit({}, 0), [a(6), d, e, null]);
  });
}

test("a rollback past an export brings back what later files have taken back", (t) => {
  const world = open(t, {}, 1);
  const [D, SPARE] = ["endpoints edge d", "pools  spare"];
  const d = { pop: "fra", v4: "192.0.2.4" };
  world.change(changeOf(D, { value: d }), changeOf(SPARE, { value: null }));
  world.edit({ pools: { edge: { endpoints: { d } }, spare: null } }, 1);
  world.edit({}, 1);
  assert.deepEqual([world.value(D), world.value(SPARE) === null], [null, false]);
  world.edit({}, 0, true);
  assert.deepEqual([D, SPARE].map(world.value), [d, null]);
});

for (const revision of [undefined, 1]) {
  test(`changes survive rolling back past an export and forward ${revision ? "in a cluster" : "on one server"}`, (t) => {
    const world = open(t, {}, revision);
    const [D, E, POOL, NAME] = [
      "endpoints edge d",
      "endpoints edge e",
      "pools  img",
      "names example.org. v.example.org.",
    ];
    const [d, e] = [4, 5].map((last) => ({ pop: "fra", v4: `192.0.2.${last}` }));
    const img = { endpoints: { d } };
    world.change(
      changeOf(A, { set: { weight: 5 } }),
      changeOf(D, { value: d }),
      changeOf(E, { value: e }),
      changeOf(POOL, { value: img }),
      changeOf(NAME, { value: "web" }),
    );
    const exported = {
      pools: { edge: { endpoints: { a: { weight: 5 }, d, e } }, img },
      zones: { "example.org": { steer: { v: "web" } } },
    };
    const edit = (files: object, number: number) => {
      assert.deepEqual(world.edit(files, number, revision !== undefined).overridden, []);
      assert.equal(world.merged().updates.size, 0);
      return [A, D, E, POOL, NAME].map(world.value);
    };
    world.edit(exported, 1);
    world.change(
      changeOf(A, { set: { weight: 6 } }),
      ...[D, POOL, NAME].map((key) => changeOf(key, { value: null })),
    );
    edit({}, 0);
    world.change(changeOf(E, { value: null }));
    const gone = [null, null, null, null];
    assert.deepEqual(edit(endpoints({ a: MOVED }), 0), [{ ...a(6), ...MOVED }, ...gone]);
    for (let round = 0; round < 2; round++) {
      assert.deepEqual(edit(exported, 1), [a(6), ...gone]);
      assert.deepEqual(edit({}, 0), [a(6), ...gone]);
    }
  });
}

for (const revision of [undefined, 1]) {
  const where = revision ? "in a cluster" : "on one server";
  const [POOL, D] = ["pools  img", "endpoints img d"];
  const [d, later] = [4, 5].map((last) => ({ pop: "fra", v4: `192.0.2.${last}` }));
  const exported = { pools: { img: { endpoints: { d } } } };
  const withoutPool = (t) => {
    const world = open(t, {}, revision);
    world.change(changeOf(POOL, { value: exported.pools.img }));
    world.edit(exported, 1);
    world.change(changeOf(POOL, { value: null }));
    return world;
  };

  test(`an exported pool that is deleted and added again keeps its endpoints ${where}`, (t) => {
    for (const steps of ["+01", "0+10", "01+0"]) {
      const world = withoutPool(t);
      for (const step of steps) {
        if (step === "+") world.change(changeOf(POOL, { value: { endpoints: { d: later } } }));
        else
          assert.deepEqual(world.edit(step === "1" ? exported : {}, Number(step)).overridden, []);
      }
      assert.deepEqual(world.value(D), later, steps);
    }
  });

  test(`an exported pool that was deleted returns with all its endpoints ${where}`, (t) => {
    const edited = withoutPool(t);
    const { overridden } = edited.edit({ pools: { img: { endpoints: { d, e: later } } } }, 1);
    assert.deepEqual([overridden.length, edited.value(D)], [1, d]);
    const used = withoutPool(t);
    used.edit({ ...exported, policies: { img: { pool: "img" } } }, 1);
    assert.deepEqual(used.value(D), d);
    const reset = withoutPool(t);
    reset.change(changeOf(POOL, { reset: true }));
    assert.deepEqual(reset.value(D), d);
  });

  test(`a deletion in the second export survives a rollback past both exports ${where}`, (t) => {
    const world = withoutPool(t);
    world.edit({}, 2);
    world.edit({}, 0);
    world.edit(exported, 1);
    assert.equal(world.value(POOL), null);
  });
}

for (const revision of [undefined, 1]) {
  const where = revision ? "in a cluster" : "on one server";
  test(`a deleted pool stays deleted between exports with other endpoints ${where}`, (t) => {
    const [POOL, D] = ["pools  spare", "endpoints spare d"];
    const d = { pop: "fra", v4: "192.0.2.4" };
    const exports = [
      {},
      { pools: { spare: { endpoints: { d } } } },
      { pools: { spare: { minUpRatio: 0.25, endpoints: { c: null, d: { ...d, weight: 7 } } } } },
    ];
    for (const steps of ["x012", "0x1202", "1x2010", "0x20"]) {
      const world = open(t, {}, revision);
      world.change(changeOf(D, { value: d }));
      world.edit(exports[1], 1);
      world.change(
        changeOf(POOL, { set: { minUpRatio: 0.25 } }),
        changeOf(D, { set: { weight: 7 } }),
        changeOf("endpoints spare c", { value: null }),
      );
      world.edit(exports[2], 2);
      for (const step of steps) {
        if (step === "x") world.change(changeOf(POOL, { value: null }));
        else {
          const { overridden } = world.edit(exports[step], Number(step), revision !== undefined);
          assert.deepEqual(overridden, [], `${steps} at ${step}`);
        }
      }
      assert.equal(world.value(POOL), null, steps);
    }
  });
}

test("rolling forward repeats the edits of an export, and keeps what the API has made of them", (t) => {
  const world = open(t, {}, 1);
  const [D, E] = ["endpoints edge d", "endpoints edge e"];
  const [d, e] = [4, 5].map((last) => ({ pop: "fra", v4: `192.0.2.${last}` }));
  world.change(changeOf(D, { value: d }), changeOf(E, { value: e }));
  world.edit(endpoints({ d, e }), 1);
  world.edit({}, 1);
  world.change(changeOf(E, { value: { ...e, ...MOVED } }));
  for (const number of [0, 1, 0, 1]) {
    assert.deepEqual(world.edit({}, number, true).overridden, []);
    assert.deepEqual([D, E].map(world.value), [number ? null : d, { ...e, ...MOVED }]);
  }
});

test("a deletion outlasts a rollback to files without the endpoint, but not an edit that adds it", (t) => {
  const [D, d] = ["endpoints edge d", { pop: "fra", v4: "192.0.2.4" }];
  const world = open(t, endpoints({ d }), 2);
  world.change(changeOf(D, { value: null }));
  for (const files of [{}, endpoints({ d }), {}]) {
    assert.deepEqual([world.edit(files, 0, true).overridden, world.value(D)], [[], null]);
  }
  world.edit(endpoints({ d, a: MOVED }));
  assert.deepEqual(world.value(D), d);
});

const [SPARE, C] = ["pools  spare", "endpoints spare c"];
const NO_SPARE = { pools: { spare: null } };

test("a pool that the API has added again outlasts a rollback and a corrected export", (t) => {
  const world = open(t, {}, 1);
  const pool = world.value(SPARE);
  world.edit(NO_SPARE, 1);
  world.change(changeOf(SPARE, { value: pool }));
  world.edit({}, 0, true);
  assert.deepEqual([world.edit(NO_SPARE, 1).overridden, world.value(SPARE)], [[], pool]);
  world.edit({}, 0, true);
  // A new export has seen the pool, so its edit counts.
  world.edit({}, 2);
  assert.deepEqual([world.edit(NO_SPARE, 2).overridden, world.value(SPARE)], [[], null]);
});

test("a change that one rollback agrees with is named when the next one overrides it", (t) => {
  const world = open(t, weighs("a", 2), 1);
  world.change(changeOf(A, { set: { weight: 5 } }));
  world.edit(weighs("a", 5), 0, true);
  assert.match(world.edit(weighs("a", 7), 0, true).overridden.join(), /^endpoint edge\/a, set/);
});

test("a rollback does not delete a pool again that the API has changed since", (t) => {
  const world = open(t, {}, 1);
  world.change(changeOf(SPARE, { value: null }));
  world.edit(NO_SPARE, 1);
  world.edit({}, 1);
  world.change(changeOf(C, { set: MOVED }));
  assert.deepEqual(world.edit({}, 0, true).overridden, []);
  assert.deepEqual(world.value(C), { pop: "fra", ...MOVED });
});

test("a change that cannot go into the staged revision reports this", (t) => {
  const dual = endpoints({ a: { v6: "2001:db8::1" } });
  const warningsOf = (staged: object, key: string, set: object): string => {
    const world = open(t, dual, 1);
    world.stage(staged);
    return world.change(changeOf(key, { set })).warnings.join();
  };
  assert.match(warningsOf(NO_SPARE, C, MOVED), /rolled out removes the endpoint spare\/c/);
  assert.match(warningsOf({}, A, { v4: null }), /rolled out replaces the endpoint edge\/a/);
  assert.doesNotMatch(warningsOf(NO_SPARE, A, MOVED), /rolled out/);
});

test("an export has not taken up a change that wins against its rollout", (t) => {
  const [D, d] = ["endpoints edge d", { pop: "fra", v4: "192.0.2.4" }];
  const world = open(t, {}, 1);
  for (const number of [1, 2]) world.stage(endpoints({ d }), number);
  world.change(changeOf(D, { value: { ...d, ...MOVED } }));
  world.edit(endpoints({ d }), 2);
  const { overridden } = world.edit(endpoints({ d }), 1, true);
  assert.deepEqual([overridden, world.value(D)], [[], { ...d, ...MOVED }]);
});

test("an undo during a rollout leaves the staged edit as it is", (t) => {
  for (const edit of [MOVED, null]) {
    const [world, next] = [open(t, {}, 1), endpoints({ a: edit })];
    world.stage(next);
    world.change(changeOf(A, { set: { v4: "192.0.2.7" } }));
    world.change(changeOf(A, { value: a() }));
    assert.deepEqual(
      [world.edit(next).overridden, world.value(A)],
      [[], edit && { ...a(), ...edit }],
    );
  }
});

test("a rollback that restores a pool serves its endpoints before any row is written", (t) => {
  const [world, img] = [open(t, {}, 1), { endpoints: { a: a() } }];
  world.change(changeOf("pools  img", { value: img }));
  world.edit({ pools: { img } }, 1);
  world.edit({}, 1);
  assert.deepEqual(world.edit({}, 0, true).view.sections.pools.get("img"), img);
});

test("a pool that both sides add during a rollout outlasts the rollback with its endpoint", (t) => {
  const world = open(t, {}, 1);
  const next = { pools: { fresh: { endpoints: { a: a(7) } } } };
  world.stage(next);
  world.change(changeOf("pools  fresh", { value: { endpoints: { a: a(5) } } }));
  world.edit(next);
  assert.deepEqual(
    [world.edit({}, 0, true).overridden, world.value("endpoints fresh a")],
    [[], a(5)],
  );
});

test("a deleted pool that an edit has added again is deleted again beside the first files", (t) => {
  const world = open(t, {}, 1);
  const spare = (weight: number) => ({ pools: { spare: { endpoints: { c: { weight } } } } });
  world.change(changeOf("endpoints spare c", { set: { weight: 4 } }));
  world.edit(spare(4), 1);
  world.change(changeOf("pools  spare", { value: null }));
  world.edit({ pools: { spare: null } }, 2);
  world.edit(spare(2), 2);
  assert.deepEqual([world.edit({}, 0, true).overridden, world.value("pools  spare")], [[], null]);
});
