// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import { type LoadedText, loadEdit } from "../../../../src/state/config/edit.ts";
import { findSectionSpans, toPlainUtf8 } from "../../../../src/state/config/edited-rows.ts";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { NODES_MAX } from "../../../../src/state/config/yaml-values.ts";
import { createFolder } from "../../../support/control.ts";
import { rounds } from "../../../support/long.ts";

const OPTIONS = { defaultCountryFile: "", served: true };

const TEXT = `node: { location: fra }
keys:
  k: { secret: c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0 }
remotes:
  ns: { addresses: [192.0.2.53] }
zoneDefaults: { allowTransfer: [192.0.2.0/24] }
zoneFolders: [zones.d]
pops:
  fra: { latitude: 50.1, longitude: 8.7 }
  nyc: { latitude: 40.7, longitude: -74 }
maps:
  world: { default: EU }
policies:
  a: { pool: eu, ttlSecs: 30 }
  b:
    pools: [us, eu]
    ttlSecs: 40
  # near this server, in Zürich
  c: { pool: eu, client: site, ttlSecs: 50 }
  inner: { pool: us, ttlSecs: 60 }
  outer: { pool: "policy:inner" }
zones:
  a.example: { file: a.zone, steer: { www: a, near: c } }
  b.example:
    file: b.zone
    steer:
      www: b
      api: a
      all: outer
  c.example: { primaries: [ns] }
  d.example: { steer: { www: a } }
  e.example: { file: a.zone }
pools:
  eu: { endpoints: { one: { pop: fra, v4: 192.0.2.1 } } }
  us: { endpoints: { two: { pop: nyc, v4: 192.0.2.2 } } }
  unused: { endpoints: { three: { pop: nyc, v4: 192.0.2.3 } } }
`;

/** A configuration that is edited again and again; each edit is compared with a whole load (D1). */
function open(t: TestContext) {
  const { folder, write } = createFolder(t);
  for (const name of ["d.example.zone", "f.example.zone"]) write(`zones.d/${name}`, "");
  const file = join(folder, "azimuth.yaml");
  const load = (text: string | Uint8Array): LoadedText => {
    const octets = Buffer.from(text);
    const { value, faults } = loadConfigText(file, octets, OPTIONS);
    return { octets, value: value!, faults };
  };
  /** Null if the edit was left to a whole load. */
  const edit = (before: LoadedText, text: string | Uint8Array, members = null) => {
    const octets = Buffer.from(text);
    const edited = loadEdit(file, before, octets, members);
    if (edited === null) return null;
    const whole = load(octets);
    assert.deepEqual(edited.faults, whole.faults);
    assert.deepEqual({ ...edited.value, placeOf: null }, { ...whole.value, placeOf: null });
    assert.deepEqual(edited.sections, findSectionSpans(toPlainUtf8(octets)!));
    return edited;
  };
  const remove = (name: string) => rmSync(join(folder, name), { force: true });
  return { folder, load, edit, write, remove };
}

test("D2: a TTL edit changes only its policy, and warnings move with their lines", (t) => {
  const { load, edit } = open(t);
  const before = load(TEXT);
  const { value, faults } = edit(
    before,
    TEXT.replace("ttlSecs: 40", "ttlSecs: 41\n    spread: 2"),
  )!;
  const { state } = before.value;
  const others = value.state.policies.filter((one) => !state.policies.includes(one));
  assert.deepEqual(
    others.map(({ id, ttlSecs }) => [id, ttlSecs]),
    [["b", 41]],
  );
  assert.equal(value.state.zones, state.zones);
  assert.deepEqual([before.faults[0]!.place.line, faults[0]!.place.line], [36, 37]);
  assert.equal(value.placeOf(["pools", "unused"], "key").line, 37);
});

test("the usual edits are loaded by their rows, in each encoding and with each line end", (t) => {
  const { load, edit } = open(t);
  const edits = [
    ["ttlSecs: 50", "ttlSecs: 5"],
    ["ttlSecs: 60", "ttlSecs: 6"],
    ["# near this server", "# another comment"],
    ["b.zone", "other.zone"],
    ["      api: a\n", ""],
    ["  e.example: { file: a.zone }\n", ""],
    ["  d.example: { steer: { www: a } }\n", ""],
    [
      "pools:\n  eu",
      "  G.Example.: { file: g, steer: { x: b }, allowUpdate: [{ key: k }] }\npools:\n  eu",
    ],
    ["  c.example", "  f.example: { strict: true }\n  c.example"],
  ];
  const forms = [
    (text: string) => text,
    (text: string) => `\ufeff${text.replaceAll("\n", "\r\n")}`,
    (text: string) => Buffer.from(`\ufeff${text}`, "utf16le"),
  ];
  // Zones with chains of policies are left to a whole load.
  const text = TEXT.replace("      all: outer\n", "").replace("near: c", "near: c, all: outer");
  for (const form of forms) {
    const before = load(form(text));
    for (const [from, to] of edits) assert.ok(edit(before, form(text.replace(from!, to!))), from);
  }
});

test("an edit with a finding, or one that concerns other rows, is left to a whole load", (t) => {
  const { load, edit } = open(t);
  const before = load(TEXT);
  const edits = [
    ["ttlSecs: 30", "ttlSecs: 30, ttlMinSecs: 31"],
    ["ttlSecs: 30", "ttlSecs: &short 30"],
    ["ttlSecs: 30", '"ttlSecs":&short 30'],
    ["ttlSecs: 30", "ttlSecs: 30, skip: 1"],
    ["ttlSecs: 60", "ttlSecs: 60, allDown: none"],
    ['inner" }', 'inner", ttlSecs: 1 }'],
    ["a: { pool: eu", "a: { pool: unused"],
    ["  c: {", "  d: { pool: eu }\n  c: {"],
    ["e.example", "A.example"],
    ["e.example", "f.example"],
    ["d.example: { steer: { www: a", "d.example: { steer: { www: inner"],
    [", near: c", ""],
    ["[ns]", "[nobody]"],
    ["192.0.2.1", "192.0.2.9"],
  ];
  for (const [from, to] of edits) assert.equal(edit(before, TEXT.replace(from!, to!)), null, to);
});

test("added and removed zone files load as edits, but needed or duplicate files take a full load", (t) => {
  const { load, edit, write, remove } = open(t);
  const before = load(TEXT);
  assert.equal(edit(before, TEXT)!.value, before.value);
  write("zones.d/G.example", "");
  remove("zones.d/f.example.zone");
  const after = edit(before, TEXT)!;
  assert.equal(after.value.state.zones.at(-1)!.apex, "g.example.");
  assert.equal(after.value.state.zones[0], before.value.state.zones[0]);
  for (const name of ["g.example.zone", "a.example", "c.example", "copy of a.zone"]) {
    write(`zones.d/${name}`, "");
    assert.equal(edit(after, TEXT), null, name);
    remove(`zones.d/${name}`);
  }
  remove("zones.d/d.example.zone");
  assert.equal(edit(after, TEXT), null);
});

test("with the names of changed members, no other file of a folder or a pattern is looked at", (t) => {
  for (const row of ["zones.d", "{ glob: zones.d/*.zone }"]) {
    const { folder, load, edit, write, remove } = open(t);
    const text = TEXT.replace("[zones.d]", `[${row}]`);
    const named = (...names: string[]) =>
      new Set(names.map((name) => join(folder, "zones.d", name)));
    const before = load(text);
    for (const name of ["g.example.zone", "g.example.zone.tmp", "sub.zone/x"])
      write(`zones.d/${name}`, "");
    remove("zones.d/f.example.zone");
    const members = named(
      "g.example.zone",
      "g.example.zone.tmp",
      "sub.zone",
      "f.example.zone",
      "x",
    );
    const after = edit(before, text, members)!;
    write("zones.d/h.example.zone", "");
    const apexes = (members) =>
      loadEdit(join(folder, "azimuth.yaml"), after, after.octets, members)!
        .value.state.zones.slice(5)
        .map(({ apex }) => apex);
    assert.deepEqual(apexes(named()), ["g.example."]);
    assert.deepEqual(apexes(null), ["g.example.", "h.example."]);
  }
});

test("an edit that passes the limit of nodes is left to a whole load", (t) => {
  const { load, edit } = open(t);
  const before = load(TEXT);
  const full = { ...before, value: { ...before.value, nodes: NODES_MAX } };
  const text = TEXT.replace("ttlSecs: 40", "ttlSecs: 40\n    spread: 2");
  assert.equal(edit(before, text)!.value.nodes, before.value.nodes! + 1);
  assert.equal(edit(full, text), null);
});

const PIECES = [
  ...[
    "",
    " ",
    "\n",
    "  ",
    "\t",
    "#",
    ":",
    ",",
    "{",
    "}",
    '"',
    "|",
    "1",
    "a",
    "b",
    "ü",
    "\r",
    "&x ",
    "*x",
    "- ",
  ],
  ...["\n...\n", "\n---\n", "<<: {}", "? ", ", ttlSecs: 9", ", order: weight", ", spread: 2"],
];
const LINES = [
  ...TEXT.split("\n").map((line) => `${line}\n`),
  ...[
    "    ttlMinSecs: 35\n",
    "    order: weight\n",
    "    strict: true\n",
    "      x: inner\n",
    "\n",
  ],
  ...["  g.example: { file: g.zone }\n", "  f.example: { steer: { y: c } }\n", "    fence: true\n"],
  ...["  h.example: { forward: [192.0.2.9] }\n", "  A.Example: { file: x }\n", "    file: |\n"],
];
const FILES = ["a.example", "d.example.zone", "f.example", "f.example.zone", "g.example", "x.txt"];

type Step = { kind: string; at: number; cut: number; pick: number };

const step = fc.record({
  kind: fc.constantFrom("characters", "digit", "line", "line", "file"),
  // Mostly in the sections of policies and zones.
  at: fc.noBias(fc.integer({ min: 300, max: 850 })),
  cut: fc.nat(2),
  pick: fc.noBias(fc.nat(999)),
});

test("D1: any edit that is loaded gives the same result as a full load", (t) => {
  const { folder, load, edit, write, remove } = open(t);
  let taken = 0;
  const run = (steps: readonly Step[], lineEnd: string): void => {
    for (const name of FILES) remove(`zones.d/${name}`);
    for (const name of ["d.example.zone", "f.example.zone"]) write(`zones.d/${name}`, "");
    let text = TEXT;
    let before = load(text.replaceAll("\n", lineEnd));
    const members = new Set<string>();
    for (const { kind, at, cut, pick } of steps) {
      const splice = (from: number, to: number, piece: string) =>
        text.slice(0, from) + piece + text.slice(to);
      const start = text.lastIndexOf("\n", at) + 1;
      const end = cut === 0 ? start : text.indexOf("\n", start) + 1;
      let next = text;
      if (kind === "characters") next = splice(at, at + cut, PIECES[pick % PIECES.length]!);
      if (kind === "digit") next = text.slice(0, at) + text.slice(at).replace(/\d/, `${pick % 10}`);
      if (kind === "line") next = splice(start, end, cut === 2 ? "" : LINES[pick % LINES.length]!);
      if (kind === "file") {
        const name = `zones.d/${FILES[pick % FILES.length]}`;
        (cut === 0 ? remove : write)(name, "");
        members.add(join(folder, name));
      }
      const edited = edit(before, next.replaceAll("\n", lineEnd), at % 4 === 0 ? null : members);
      if (edited !== null && edited.value !== before.value) taken += 1;
      const loaded = edited ?? load(next.replaceAll("\n", lineEnd));
      if (loaded.value === null) continue;
      [text, before] = [next, loaded];
      members.clear();
    }
  };
  const steps = fc.array(step, { minLength: 8, maxLength: 8 });
  fc.assert(fc.property(steps, fc.constantFrom("\n", "\r\n"), run), { numRuns: rounds(60, 2000) });
  assert.ok(taken >= 20, `only ${taken} edits were loaded by their rows`);
});
