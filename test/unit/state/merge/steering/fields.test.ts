// SPDX-License-Identifier: Apache-2.0
/** Random histories of one endpoint, whose fields are changed by API, by edits and by both. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../../support/long.ts";
import { createPrng, nextRandom } from "../../../../support/prng.ts";
import { changeOf, createWorld } from "../../../steering/resource/overlay/support.ts";
import { openTestStore } from "../store.ts";

const KEY = "endpoints edge a";
const VALUES = { weight: (n) => n, v4: (n) => `192.0.2.${n}`, v6: (n) => `2001:db8::${n}` };
const filesOf = (a) => ({ pools: { edge: { endpoints: { a } } } });

/**
 * Plays a seeded random history of API changes, edits, exports and rollbacks of one endpoint, and
 * checks its fields.
 */
function play(t, seed: number): void {
  const prng = createPrng(seed);
  const pick = (list) => list[nextRandom(prng) % list.length];
  let count = 10;
  const fresh = (field = pick(Object.keys(VALUES))) => ({ [field]: VALUES[field](++count) });
  let files = { ...fresh("weight"), ...fresh("v4"), ...fresh("v6") };
  const [world, revisions, log] = [
    createWorld(filesOf(files), 1, openTestStore(t)),
    [files],
    [seed],
  ];
  /** What the API has set, until the files override it. */
  const ours = {};
  const set = (fields) => {
    log.push({ api: fields });
    world.change(changeOf(KEY, { set: fields }));
    Object.assign(ours, fields);
  };
  const bring = (next, isRollback = false) => {
    log.push({ [isRollback ? "rollback" : "apply"]: next });
    const named = world.edit(filesOf(next), 0, isRollback).overridden.join().split(" gets ")[1];
    for (const field of Object.keys(ours)) if (named?.includes(field)) delete ours[field];
    revisions.push((files = next));
    assert.deepEqual(world.value(KEY), { pop: "fra", ...files, ...ours }, JSON.stringify(log));
    return named;
  };
  for (let round = 0; round < 8; round += 1) {
    const [step, edit, before] = [
      pick(["api", "edit", "rollback", "same", "other", "export"]),
      fresh(),
      files,
    ];
    const [next, [field]] = [{ ...files, ...edit }, Object.keys(edit)];
    if (step === "api") set(edit);
    else if (step === "rollback") bring(pick(revisions), true);
    else if (step === "export") {
      log.push("export");
      world.edit(filesOf(world.value(KEY)), round + 1);
      assert.equal(bring(files, true), undefined, JSON.stringify(log));
    } else if (step === "edit") {
      delete ours[field];
      bring(next);
    } else {
      world.stage(filesOf(next));
      log.push("stage");
      delete ours[field];
      set(step === "same" ? edit : fresh());
      bring(next);
      if (step === "same" && pick([true, false]))
        assert.equal(bring(before, true), undefined, JSON.stringify(log));
    }
  }
}

test("a rollback keeps each field that the API has set, or names it", (t) => {
  for (let seed = 1; seed <= rounds(20, 400); seed += 1) play(t, seed);
});
