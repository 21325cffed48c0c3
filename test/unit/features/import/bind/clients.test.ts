// SPDX-License-Identifier: Apache-2.0
/** What BIND shows to some clients alone is shown to nobody after an import. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { createFolder } from "../../../../support/control.ts";

function imported(t: TestContext, text: string) {
  const { yaml, notes } = importConfig("bind", createFolder(t).write("named.conf", text));
  const rows = parse(yaml!).zones;
  return {
    rows,
    zones: Object.keys(rows),
    told: notes.map((one) => `${one.line} ${one.text}`).join("\n"),
  };
}

const zone = (name: string, more = ""): string =>
  `zone "${name}.example" { type primary; file "x"; notify no; ${more} };\n`;

test("allow-query is converted, and a zone whose limit cannot be converted is left out", (t) => {
  const open = zone("open", "allow-query { ANY; };");
  const limited = [
    zone("office", "allow-query { 10/8; };"),
    zone("shut", "allow-query { none; };"),
    zone("on", "allow-query-on { 10.0.0.1; };"),
    zone("except", "allow-query { !10.0/9; 10/8; };"),
    zone("local", "allow-query { !localnets; any; };"),
  ];
  const listClients = ({ rows }) =>
    Object.entries(rows).map(([apex, row]) => [apex, row.allowQuery]);
  const single = imported(t, `${zone("plain")}${open}${limited.join("")}`);
  assert.deepEqual(listClients(single), [
    ["plain.example", undefined],
    ["open.example", undefined],
    ["office.example", ["10.0.0.0/8"]],
    ["shut.example", []],
    ["except.example", ["10.128.0.0/9"]],
  ]);
  assert.match(single.told, /^5 zone on\.example is left out: allow-query-on restricts/m);
  assert.match(single.told, /^7 zone local\.example is left out: allow-query restricts/m);

  const all = imported(t, `options { allow-query { localhost; }; };\n${zone("plain")}${open}`);
  assert.deepEqual(listClients(all), [
    ["plain.example", ["127.0.0.1", "::1"]],
    ["open.example", undefined],
  ]);

  const ignoring = (list: string) =>
    imported(t, `options { blackhole { ${list} }; };\n${zone("plain")}`).zones;
  for (const list of ["none;", "10/8; 224/3; 8000::/1;", "localnets;", "!10/8;"]) {
    assert.deepEqual(ignoring(list), ["plain.example"], list);
  }
  for (const list of [
    "!localnets; any;",
    "! { localhost; }; 0/0;",
    "{ 0/1; 128/2; localnets; };",
  ]) {
    assert.deepEqual(ignoring(list), [], list);
  }
});

test("the members of a catalog inherit the enclosing options, not those of the catalog", (t) => {
  const catalog = `zone "c.example" { type secondary; primaries { 192.0.2.1; }; allow-query { any; }; };`;
  const listing = `catalog-zones { zone "c.example" default-primaries { 192.0.2.1; }; };`;
  const { rows } = imported(t, `options { allow-query { 10/8; }; ${listing} };\n${catalog}`);
  assert.deepEqual(rows["c.example"].allowQuery, ["any"]);
  assert.deepEqual(rows["c.example"].catalog.members.allowQuery, ["10.0.0.0/8"]);

  const hidden = imported(t, `options { ${listing} };\n${catalog.replace("any", "none")}`).rows[
    "c.example"
  ];
  assert.deepEqual([hidden.allowQuery, hidden.catalog.members.allowQuery], [[], ["any"]]);
});

test("the first view that matches all clients is imported", (t) => {
  const view = (name: string, condition: string) => `view ${name} { ${condition} ${zone(name)} };`;
  const inside = view("inside", "match-clients { 10/8; };");
  const two = `${inside}${view("world", "match-clients { any; };")}${view("later", "")}`;
  const shown = imported(t, two);
  assert.deepEqual(shown.zones, ["world.example"]);
  assert.match(shown.told, /view inside is not mapped: it is only for some clients/);
  assert.match(shown.told, /view later is not mapped: only the first view/);
  for (const condition of ["match-destinations { 10.0.0.1; };", "match-recursive-only yes;"]) {
    assert.deepEqual(imported(t, view("some", condition)).zones, [], condition);
  }
});

test("a view of another class is ignored", (t) => {
  const chaos = `view c chaos { match-clients { any; }; ${zone("version")} };`;
  const { zones, told } = imported(t, `${chaos} view w IN { ${zone("world")} };`);
  assert.deepEqual(zones, ["world.example"]);
  assert.match(told, /view c is not mapped: class chaos/);
});
