// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { POLICY_REGIONS_MAX } from "../../../../src/base/layout/limits.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlEvent } from "../../../../src/reconciler/core/event.ts";
import { createServingView } from "../../../../src/reconciler/core/serving.ts";
import { chooseZonesToRetry } from "../../../../src/reconciler/core/signed-zones.ts";
import { SOURCES_MS_MAX } from "../../../../src/reconciler/core/steering-waits.ts";
import { countZonesByState } from "../../../../src/reconciler/service-host/zone-counts.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";

const configured = (state: ReturnType<typeof desiredState>) =>
  ({ kind: "configured", now: 0, state, tableInForce: false }) as const;

test("unsteered-goes-on: unsteered zones still answer if steering is refused or has too many plans", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const refuse = (one: { steering: unknown }) => one.steering !== null;
  const serials = (effects: readonly ControlEffect[]) =>
    publications(effects).flatMap(({ put, steering }) =>
      steering === null ? put.map((one) => one.serial) : [],
    );
  assert.deepEqual(serials(drive(core, configured(desiredState(folder)), { refuse })), [2]);
  assert.equal(core.refusal[0]?.key, "TABLE_FULL");
  assert.deepEqual(drive(core, { kind: "tick", now: 1 }), [], "it is not tried again and again");

  const many = createCore();
  step(many, configured(desiredState(folder)));
  const regions = new Array(POLICY_REGIONS_MAX + 1);
  const [plain] = [...many.zones.values()].filter(({ zone }) => zone.apex === "plain.example.");
  const map = { kind: "map-compiled", now: 1, id: "world", built: {} as never, regions } as const;
  step(many, { ...map, faults: [] });
  for (const { zone } of many.zones.values()) {
    step(many, { kind: "zone-compiled", now: 1, ...compileZone({ ...zone, known: null }) });
  }
  const effects = step(many, { kind: "turn-ended", now: 1 });
  assert.deepEqual(serials(effects), [2]);
  assert.equal(plain?.inForce, false);
  assert.equal(many.refusal[0]?.key, "TABLE_TOO_MANY");
  assert.ok(effects.some((one) => one.kind === "note" && /plan rows/.test(one.notes[0]!.reason)));
  step(many, { kind: "publication-done", now: 1, faults: [] });
  assert.equal(many.refusal[0]?.key, "TABLE_TOO_MANY", "it stays visible");
});

test("sources-first: a pool that changes over to a source waits for its answer, but not for ever", (t) => {
  const written = desiredState(createFolder(t).folder);
  const pending = {
    ...written,
    pools: written.pools.map((one) => ({ ...one, endpoints: [], isPending: true as const })),
    policies: written.policies.map((one) => ({ ...one, isPending: true as const })),
  };
  const answered = {
    ...written,
    pools: written.pools.map((one) => ({ ...one, endpoints: one.endpoints.slice(1) })),
  };
  const core = createCore();
  const published = (now: number, state: typeof written) =>
    publications(drive(core, { kind: "configured", now, state, tableInForce: false })).length;
  assert.equal(published(0, written), 1);
  const regions = new Map([...core.maps].map(([id, map]) => [id, map.regions]));
  const start = { ...configured(pending), tableInForce: true, saved: { state: written, regions } };
  const restarted = createCore();
  drive(restarted, start);
  drive(restarted, { kind: "tick", now: SOURCES_MS_MAX - 1 });
  assert.equal(restarted.serving?.desired, written, "a start without the store");
  assert.deepEqual([published(1, pending), published(2, answered)], [0, 1]);
  const times = [3, 2 + SOURCES_MS_MAX, 3 + SOURCES_MS_MAX];
  assert.deepEqual(
    times.map((now) => published(now, pending)),
    [0, 0, 1],
  );
});

for (const refused of ["steering", "zone"]) {
  test(`own-result: steering that has to wait is not failed or blocked by an earlier refused ${refused}`, (t) => {
    const { folder, write } = createFolder(t);
    const written = desiredState(folder);
    const core = createCore();
    const view = createServingView(core, { isRunning: () => false, awaitsKeys: () => false });
    drive(core, configured(written));

    if (refused === "steering") {
      const moved = desiredState(folder, CONFIG.replace("192.0.2.1", "192.0.2.9"));
      drive(core, configured(moved), { refuse: () => true });
    } else {
      write("plain.example.zone", zoneText(7));
      const edit = { kind: "files-changed", now: 0, zones: ["plain.example."], maps: [] } as const;
      drive(core, edit, { refuse: () => true });
    }
    assert.equal(core.refusal[0]?.key, "TABLE_FULL");

    const options = { refuse: ({ put }) => put.some(({ serial }) => serial === 7) };
    const pending = {
      ...written,
      pools: written.pools.map((pool) => ({ ...pool, endpoints: [], isPending: true as const })),
      policies: written.policies.map((policy) => ({ ...policy, isPending: true as const })),
    };
    drive(core, configured(pending), options);
    assert.deepEqual([view.ofSteering().kind, view.awaited()], ["pending", "job"]);

    const tick = (now: number) => publications(drive(core, { kind: "tick", now }, options));
    assert.deepEqual(tick(SOURCES_MS_MAX - 1), [], "no attempt while it waits");
    assert.notEqual(tick(SOURCES_MS_MAX)[0]?.steering ?? null, null);
    assert.equal(view.ofSteering().kind, "served");
  });
}

test("saved-table-follows: a saved table keeps its own rules if others are wanted before its first plans", (t) => {
  const state = desiredState(createFolder(t).folder);
  const first = createCore();
  drive(first, configured(state));
  const regions = new Map([...first.maps].map(([id, map]) => [id, map.regions]));
  const core = createCore();
  step(core, { ...configured(state), tableInForce: true, saved: { state, regions } });
  // As when a zone turns out to have an ALIAS. Nothing is compiled yet.
  const maps = [...state.maps, { ...state.maps[0]!, id: "zz" }];
  const policies = [...state.policies, { ...state.policies[0]!, id: "zz", map: "zz" }];
  step(core, { ...configured({ ...state, maps, policies }), now: 1 });
  const written = step(core, { kind: "tick", now: 10_000 }).flatMap((one) =>
    one.kind === "write-plans" ? one.rows.map(({ policy }) => policy) : [],
  );
  assert.deepEqual([...new Set(written)], ["nearest"]);
});

/** A started core, and what it publishes after an event while the job of one zone is held. */
function startHeld(t: TestContext, held: string) {
  const { folder, write } = createFolder(t);
  write("third.zone", "$TTL 60\n@ SOA ns.invalid. host 3 60 60 600 60\n@ NS ns.invalid.\n");
  const text = `${CONFIG}  third.example: { file: third.zone }\n`;
  const core = createCore();
  drive(core, configured(desiredState(folder, text)));
  const after = (event: ControlEvent) =>
    publications(drive(core, event, { held })).map(({ put, hold, remove, steering }) => ({
      serials: put.map(({ serial }) => serial).sort(),
      others: [...hold, ...remove],
      hasSteering: steering !== null,
    }));
  return {
    text,
    configure: (next: string) => after(configured(desiredState(folder, next))),
    edit: (apex: string) => after({ kind: "files-changed", now: 1000, zones: [apex], maps: [] }),
    release() {
      const result = compileZone({ ...core.zones.get(held)!.zone, known: null });
      return after({ kind: "zone-compiled", now: 2000, ...result });
    },
  };
}

const moved = (text: string) => text.replace("192.0.2.1", "192.0.2.9");
const STEERING_ALONE = [{ serials: [], others: [], hasSteering: true }];
const THIRD_ALONE = [{ serials: [3], others: [], hasSteering: false }];

test("whole-changes: a zone whose file is compiled delays neither new endpoints nor other zones", (t) => {
  const { text, configure, edit, release } = startHeld(t, "plain.example.");
  assert.deepEqual(edit("plain.example."), []);
  assert.deepEqual(configure(moved(text)), STEERING_ALONE);
  assert.deepEqual(edit("third.example."), THIRD_ALONE);
  assert.deepEqual(release(), [{ serials: [2], others: [], hasSteering: false }]);
});

test("whole-changes: a zone added by an earlier change delays neither new endpoints nor other zones", (t) => {
  const { text, configure } = startHeld(t, "new.example.");
  const added = `${text}  new.example: { file: third.zone }\n`;
  configure(added);
  assert.deepEqual(configure(moved(added)), [{ ...STEERING_ALONE[0], others: ["new.example."] }]);
});

test("whole-changes: a reload that waits for one of its zones stays atomic, and blocks no other zones", (t) => {
  const { text, configure, edit, release } = startHeld(t, "new.example.");
  const next = moved(text)
    .replace("plain.example: { file: plain.example.zone }", "new.example: { file: third.zone }")
    .replace("www: nearest", "www: nearest, cdn: nearest");
  assert.deepEqual(configure(next), []);
  assert.deepEqual(edit("third.example."), THIRD_ALONE);
  assert.deepEqual(release(), [{ serials: [1, 3], others: ["plain.example."], hasSteering: true }]);
});

test("whole-changes: a policy stays until the zone that an earlier change took it from is compiled", (t) => {
  const { text, configure, release } = startHeld(t, "example.org.");
  const unsteered = text.replace(", steer: { www: nearest }", "");
  assert.deepEqual(configure(unsteered), []);
  assert.deepEqual(configure(unsteered.replace("  nearest: {", "  other: {")), []);
  assert.deepEqual(release(), [{ serials: [1], others: [], hasSteering: true }]);
});

test("after a restart a slow zone holds up the rest only if names have moved or steering has changed", (t) => {
  const { folder } = createFolder(t);
  const rules = { ...desiredState(folder), zones: [] };
  const apexesInForce = new Set(["example.org.", "plain.example."]);
  const publishes = (text: string, hasData = true): boolean => {
    const core = createCore();
    step(core, { kind: "wanted", now: 0, state: rules, ends: new Map(), change: "structure" });
    const zonesInForce = new Map(
      hasData ? apexesInForce.values().map((apex) => [apex, { serial: 1, owners: 1 }]) : [],
    );
    const table = { tableInForce: true, policiesInForce: ["nearest"], zonesInForce, apexesInForce };
    const events = [
      { ...configured(desiredState(folder, text)), ...table },
      { kind: "tick", now: 6000 },
    ];
    return (
      publications(events.flatMap((one) => drive(core, one, { held: "example.org." }))).length > 0
    );
  };
  assert.equal(publishes(CONFIG), true);
  assert.equal(publishes(CONFIG, false), false);
  const withZone = (apex: string) =>
    CONFIG.replace(/^( *)plain.example:/m, `$1${apex}: { file: plain.example.zone }\n$&`);
  assert.equal(publishes(withZone("new.example")), true);
  assert.equal(publishes(withZone("sub.example.org")), false);
  assert.equal(publishes(CONFIG.replace("192.0.2.1 ", "192.0.2.9 ")), false);
  assert.equal(publishes(CONFIG.replace("plain.example:", "sub.example.org:")), false);
  assert.equal(publishes(CONFIG.replace("plain.example:", "#")), false);
});

test("a start with other steering waits for a slow zone, and unchanged zones take edits meanwhile", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const rules = { ...desiredState(folder), zones: [] };
  step(core, { kind: "wanted", now: 0, state: rules, ends: new Map(), change: "structure" });
  const zonesInForce = new Map([
    ["example.org.", { serial: 1, owners: 1 }],
    ["plain.example.", { serial: 1, owners: 1 }],
  ]);
  const table = { tableInForce: true, policiesInForce: ["nearest"], zonesInForce };
  step(core, {
    ...configured(desiredState(folder, moved(CONFIG))),
    ...table,
    apexesInForce: zonesInForce,
  });
  const edit = { kind: "files-changed", now: 9, zones: ["plain.example."], maps: [] } as const;
  drive(core, {
    kind: "zones-known",
    now: 1,
    zones: [{ apex: "plain.example.", owners: 1, faults: [] }],
  });
  const published = publications(drive(core, edit));
  assert.deepEqual(
    published.map(({ put, steering }) => [put.map(({ serial }) => serial), steering]),
    [[[2], null]],
  );
  assert.equal(countZonesByState({ core }).saved, 1);
});

test("several zones that do not fit hold up no smaller one, and a large change is not split", () => {
  const fewer = (...counts: number[]) =>
    chooseZonesToRetry(counts.map((ownerCount) => ({ waiting: { ownerCount } }))).map(
      (one) => one.waiting.ownerCount,
    );
  assert.deepEqual(fewer(900, 3, 900, 4, 900), [3, 4]);
  assert.deepEqual(fewer(5, 5, 5, 5), []);
  assert.deepEqual(fewer(900), []);
});

test("a zone that does not fit holds up neither smaller ones nor the steering", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  const refuse = ({ put }) => put.some(({ serial }) => serial === 77);
  const changed = (apex: string, serial: number, lines = "") => {
    write(`${apex}zone`, zoneText(serial, lines));
    drive(core, { kind: "files-changed", now: serial, zones: [apex], maps: [] }, { refuse });
  };
  drive(core, configured(desiredState(folder)));
  changed("plain.example.", 77, "$GENERATE 1-500 h$ A 192.0.2.1");
  changed("example.org.", 80);
  assert.equal(core.zones.get("example.org.")!.serial, 80);
  const state = desiredState(folder, CONFIG.replace("192.0.2.1 ", "192.0.2.9 "));
  drive(core, { ...configured(state), now: 100 }, { refuse });
  assert.equal(core.steeringDirty, false);
  drive(core, { kind: "tick", now: 200 }, { refuse });
  assert.equal(core.refusal[0]?.key, "TABLE_FULL");
});

test("two zones that do not fit do not hold up the steering either", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  const refuse = ({ put }) => put.some(({ serial }) => serial === 77);
  const text = CONFIG.replace(
    "  plain.example:",
    "  other.example: { file: other.example.zone }\n$&",
  );
  write("other.example.zone", zoneText(1));
  drive(core, configured(desiredState(folder, text)));
  for (const [i, apex] of ["plain.example.", "other.example."].entries()) {
    write(`${apex}zone`, zoneText(77, `$GENERATE 1-${500 + i} h$ A 192.0.2.1`));
    drive(core, { kind: "files-changed", now: 77, zones: [apex], maps: [] }, { refuse });
  }
  assert.equal(core.zones.waiting.size, 2);
  const state = desiredState(folder, text.replace("192.0.2.1 ", "192.0.2.9 "));
  drive(core, { ...configured(state), now: 100 }, { refuse });
  assert.equal(core.steeringDirty, false);
});
