// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { buildForcedTable, findForcedState } from "../../../../src/steering/planning/forced.ts";
import { parseDuration, parseRate } from "../../../../src/steering/planning/forced-durations.ts";
import {
  decideForced,
  FORCED_MAX,
  type ForcedOrder,
  isPlainText,
} from "../../../../src/steering/planning/forced-order.ts";
import { findSubject, parseSubject } from "../../../../src/steering/planning/forced-subjects.ts";
import { withStaged } from "../../../../src/steering/resource/staged.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

const order = (action: ForcedOrder["action"], subject: string, fields = {}): ForcedOrder => ({
  ...{ action, subject, forMs: null, reason: "", author: "ops" },
  ...fields,
});

test("durations are parsed in their common forms", () => {
  const good = { "90s": 90, "15m": 900, "2h": 7200, "1d": 86_400, "1h30m": 5400, "1d1s": 86_401 };
  for (const [text, secs] of Object.entries(good)) assert.equal(parseDuration(text), secs * 1000);
  const bad = [
    "",
    "2",
    "0s",
    "-1h",
    "1.5h",
    "30m1h",
    "2 h",
    "2H",
    "2h ",
    "367d",
    "999999999d",
    "1w",
  ];
  for (const text of bad) assert.equal(parseDuration(text), null, text);
});

test("subjects are parsed in their common forms", () => {
  assert.deepEqual(parseSubject("fra"), { scope: null, id: "fra" });
  assert.deepEqual(parseSubject("pop:fra"), { scope: "pop", id: "fra" });
  assert.deepEqual(parseSubject("pool:edge"), { scope: "pool", id: "edge" });
  for (const text of ["edge/fra1", "endpoint:edge/fra1"]) {
    assert.deepEqual(parseSubject(text), { scope: "endpoint", id: "edge/fra1" }, text);
  }
  const bad = ["", "a b", "pop:", "pop:edge/fra1", "zone:x", "a/b/c", "endpoint:fra", "../x", "\n"];
  for (const text of bad) assert.equal(parseSubject(text), null, text);
});

test("an ambiguous id is refused with both names, and an unknown one with the closest match", () => {
  const known = [
    { scope: "pop", id: "fra" },
    { scope: "pool", id: "fra" },
    { scope: "pop", id: "iad" },
    { scope: "endpoint", id: "fra/web1" },
  ] as const;
  assert.deepEqual(findSubject("fra", known), {
    refusal: "fra is ambiguous: write pop:fra or pool:fra",
    unknown: false,
  });
  assert.equal(findSubject("pool:fra", known), known[1]);
  assert.equal(findSubject("fra/web1", known), known[3]);
  const refusal = (text: string) => (findSubject(text, known) as { refusal: string }).refusal;
  assert.match(refusal("iadd"), /no POP, pool or endpoint iadd; did you mean iad\?$/);
  assert.match(refusal("web1"), /; did you mean fra\/web1\?$/);
  assert.match(refusal("pool:iad"), /pool:iad; did you mean pop:iad\?$|pool:iad/);
  assert.match(refusal("somewhere"), /endpoint somewhere$/);
});

test("endpoints of a staged revision are found by their listed names and their future names", (t) => {
  const { folder } = createFolder(t);
  const before = desiredState(folder);
  const state = desiredState(
    folder,
    CONFIG.replace("iad1:", "fra2: { pop: fra, v4: 192.0.2.2 }\n      iad1:"),
  );
  const staged = withStaged(before, { revision: 7, state, share: 13 }).state;
  for (const [text, id] of [
    ["web/fra2", "web/fra2"],
    ["web~7/fra2", "web/fra2"],
    ["pool:web~7", "web"],
    ["web", "web"],
  ] as const) {
    const found = decideForced(staged, [], order("drain", text), 0);
    assert.ok(!("refusal" in found) && found.subject?.id === id, text);
    const { endpoints } = indexEndpoints(staged);
    const table = buildForcedTable(staged, found.states);
    const drained = endpoints
      .filter((one) => findForcedState(table, one) !== null)
      .map((one) => one.id);
    assert.deepEqual(drained, id === "web" ? endpoints.map((one) => one.id) : ["web~7/fra2"], text);
  }
});

test("text with line breaks or direction overrides is not accepted as plain", () => {
  for (const text of ["", "Wartung – Schränke 3/4", "保守", "a\u200bb"])
    assert.ok(isPlainText(text));
  for (const text of ["a\nb", "\u001b[31m", "a\u2028b", "\u202eabc", "\u0085"]) {
    assert.ok(!isPlainText(text), JSON.stringify(text));
  }
});

test("an order replaces the state of its subject, and ending it leaves other states alone", (t) => {
  const state = desiredState(createFolder(t).folder);
  const decide = (states: readonly ForcedState[], wish: ForcedOrder, now = 1000) => {
    const decided = decideForced(state, states, wish, now);
    assert.ok("states" in decided, JSON.stringify(decided));
    return decided.states;
  };
  const one = decide([], order("drain", "fra", { forMs: 5000, reason: "r" }));
  assert.deepEqual(one, [
    {
      ...{ scope: "pop", id: "fra", state: "draining", source: "verb" },
      ...{ author: "ops", reason: "r", since: 1000, until: 6000 },
    },
  ]);
  const two = decide(one, order("up", "web/iad1"));
  const three = decide(two, order("down", "pop:fra"), 2000);
  assert.deepEqual(
    three.map(({ id, state, until }) => [id, state, until]),
    [
      ["web/iad1", "up", null],
      ["fra", "down", null],
    ],
  );
  assert.deepEqual(decide(three, order("auto", "fra")), [three[0]]);
  assert.equal(decide(three, order("auto", "iad")), three, "it had none");
  assert.deepEqual(decide(one, order("undrain", "fra")), []);
});

test("a rate determines the time in which all clients have left", () => {
  const rows: Record<string, number | null> = {
    "5%/min": 20 * 60_000,
    "20 % / h": 5 * 3_600_000,
    "100%/m": 60_000,
    "0.1%/min": 1000 * 60_000,
    ...{ "5%": null, "0%/min": null, "101%/min": null, "5/min": null, "0.01%/min": null },
  };
  for (const [text, ms] of Object.entries(rows)) assert.equal(parseRate(text), ms, text);
});

test("another rate continues from where a drain is, and brings no clients back", (t) => {
  const state = desiredState(createFolder(t).folder);
  const drain = (old: readonly ForcedState[], leaveMs: number, now: number) => {
    const decided = decideForced(state, old, order("drain", "fra", { leaveMs }), now);
    assert.ok("states" in decided);
    return decided.states;
  };
  const first = drain([], 1000, 5000);
  assert.deepEqual(first[0]!.leaving, { from: 5000, ms: 1000 });
  // Half of them have left: the other half has half of the new time.
  assert.deepEqual(drain(first, 4000, 5500)[0]!.leaving, { from: 3500, ms: 4000 });
  const whole = decideForced(state, [], order("drain", "fra"), 0);
  assert.ok("states" in whole);
  assert.equal(drain(whole.states, 1000, 5000)[0]!.leaving, undefined);
});

test("a repeated order keeps the earlier end and reason if it omits them", (t) => {
  const state = desiredState(createFolder(t).folder);
  const drain = (old: readonly ForcedState[], wish: ForcedOrder, now: number) => {
    const decided = decideForced(state, old, wish, now);
    assert.ok("states" in decided);
    return decided.states;
  };
  const first = drain([], order("drain", "fra", { forMs: 9000, reason: "für Köln" }), 0);
  const told = (states: readonly ForcedState[]) => [states[0]!.reason, states[0]!.until];
  assert.deepEqual(told(drain(first, order("drain", "fra", { leaveMs: 1000 }), 5)), [
    "für Köln",
    9000,
  ]);
  const changed = order("drain", "fra", { forMs: 1000, reason: "disks" });
  assert.deepEqual(told(drain(first, changed, 5)), ["disks", 1005]);
  assert.deepEqual(told(drain(first, order("down", "fra"), 5)), ["", null]);
});

test("invalid orders are refused with a reason", (t) => {
  const { folder } = createFolder(t);
  const state = desiredState(folder);
  const refusal = (states: readonly ForcedState[], wish: ForcedOrder, desired = state) => {
    const decided = decideForced(desired, states, wish, 0);
    return "refusal" in decided ? decided.refusal : null;
  };
  const down = decideForced(state, [], order("down", "fra"), 0);
  assert.ok("states" in down);
  const short = order("drain", "fra", { leaveMs: 20 * 60_000, forMs: 10 * 60_000 });
  assert.match(refusal([], short)!, /need 20 min to leave, but the drain ends sooner/);
  assert.match(refusal(down.states, order("undrain", "fra"))!, /forced down.*force auto pop:fra/);
  const drained = desiredState(folder, CONFIG.replace("fra: { ", "fra: { drain: true, "));
  assert.match(refusal([], order("auto", "fra"), drained)!, /drained by the configuration/);
  const many = Array.from({ length: FORCED_MAX }, (_, i) => ({ ...down.states[0]!, id: `x${i}` }));
  assert.match(refusal(many, order("drain", "fra"))!, /already 4096 forced states/);

  // X2: what has left the configuration can be let go, and cannot be forced anew.
  const gone = [{ ...down.states[0]!, id: "old" }];
  assert.match(refusal(gone, order("drain", "old"))!, /there is no POP/);
  assert.deepEqual(decideForced(state, gone, order("auto", "old"), 0), {
    subject: { scope: "pop", id: "old" },
    states: [],
  });
});

test("an address stands for its endpoints in all pools, and spares one that is forced down", (t) => {
  const more = `pools:
  six: { endpoints: { a: { pop: fra, v4: 192.0.2.1, v6: "2001:db8::1" } } }
  off: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }`;
  const desired = desiredState(createFolder(t).folder, CONFIG.replace("pools:", more));
  let states: readonly ForcedState[] = [];
  const give = (action: ForcedOrder["action"], subject: string): string => {
    const decided = decideForced(desired, states, order(action, subject), 0);
    if ("refusal" in decided) return decided.refusal;
    states = decided.states;
    return states.map(({ id, state }) => `${id} ${state}`).join();
  };

  give("down", "off/a");
  assert.equal(give("drain", "192.0.2.1"), "off/a down,six/a draining,web/fra1 draining");
  assert.equal(give("undrain", "2001:DB8:0::1"), "off/a down,web/fra1 draining");
  assert.equal(give("undrain", "192.0.2.1"), "off/a down");
  assert.match(give("undrain", "192.0.2.1"), /off\/a is not drained but forced down/);
  assert.equal(give("auto", "192.0.2.1"), "");
  assert.equal(give("drain", "192.0.2.9"), "no endpoint has the address 192.0.2.9");
});
