// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { listPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../support/control.ts";

const TEXT = CONFIG.replace("    probes: [web]\n", "").replace(
  "policies:",
  "policies:\n  other: { pool: web, ttlSecs: 50 }",
);

/** A core that serves `text`, and what an edit of it does. */
function serving(t: TestContext, text = TEXT) {
  const { folder } = createFolder(t);
  const configure = (core: ReturnType<typeof createCore>, one: string, refuse = false) => {
    const state = desiredState(folder, one);
    const event = { kind: "configured", now: 0, state, tableInForce: false } as const;
    return drive(core, event, { refuse: () => refuse });
  };
  const core = createCore();
  configure(core, text);
  const rowsOf = (of: typeof core) => [...of.policies.values()].map(({ rows }) => listPlans(rows));
  return {
    core,
    edit(next: string, refuse = false) {
      const effects = configure(core, next, refuse);
      const fresh = createCore();
      configure(fresh, next);
      if (!refuse) assert.deepEqual(rowsOf(core), rowsOf(fresh), "as after a start");
      return effects;
    },
  };
}

test("a changed TTL rewrites the plans of its policy, and publishes nothing", (t) => {
  const { core, edit } = serving(t);
  const nearest = core.policies.get("nearest");
  const effects = edit(TEXT.replace("ttlSecs: 50", "ttlSecs: 51"));
  assert.deepEqual(publications(effects), []);
  const rows = effects
    .flatMap((one) => (one.kind === "write-plans" ? one.rows : []))
    .flatMap(({ policy, regions, rows }) =>
      regions.map((region) => ({ policy, content: planAt(rows, region) })),
    );
  assert.equal(rows.length, listPlans(core.policies.get("other")!.rows).length);
  assert.ok(rows.every(({ policy, content }) => policy === "other" && content.ttlSecs === 51));
  assert.equal(core.policies.get("nearest"), nearest);
});

test("a TTL that changes together with other steering takes a publication", (t) => {
  const edits = [
    ["ttlSecs: 51", "ttlSecs: 51, answers: 2"],
    ["ttlSecs: 51", "ttlSecs: 51, negativeTtlSecs: 7"],
    ["192.0.2.1", "192.0.2.2"],
    ["policies:", "policies:\n  new: { pool: web }"],
  ];
  for (const [from, to] of edits) {
    const next = TEXT.replace("ttlSecs: 50", "ttlSecs: 51").replace(from!, to!);
    assert.equal(publications(serving(t).edit(next)).length, 1, to);
  }
});

test("a TTL reaches the policies that name its policy, and one with skip", (t) => {
  const named = TEXT.replace("policies:", 'policies:\n  outer: { pool: "policy:other" }');
  for (const text of [named, TEXT.replace("ttlSecs: 50", "ttlSecs: 50, skip: 1")]) {
    const { core, edit } = serving(t, text);
    edit(text.replace("ttlSecs: 50", "ttlSecs: 51"));
    assert.equal(
      planAt((core.policies.get("outer") ?? core.policies.get("other"))!.rows, 0).ttlSecs,
      51,
    );
  }
});

test("a TTL does not overtake steering that was refused", (t) => {
  const { core, edit } = serving(t);
  const refused = TEXT.replace("192.0.2.1", "192.0.2.2");
  edit(refused, true);
  edit(refused.replace("ttlSecs: 50", "ttlSecs: 51"), true);
  assert.equal(listPlans(core.policies.get("other")!.rows)[0]!.ttlSecs, 50);
});
