// SPDX-License-Identifier: Apache-2.0
/** Lists of BIND: what is flattened, and what gives nothing rather than too much. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  convertAccessEntries,
  convertAccessStatement,
  isOpen,
  type ListContext,
} from "../../../../../src/features/import/bind/lists.ts";
import { parseBindFile, type Statement } from "../../../../../src/features/import/bind/text.ts";
import { addKey, createDraft } from "../../../../../src/features/import/draft.ts";

const at = { file: "/x", line: 1 };
const parse = (text: string): readonly Statement[] => parseBindFile("/x", () => ({ text }));

function contextOf(text: string): ListContext {
  const all = parse(text);
  const named = (word: string) =>
    new Map(
      all.filter((one) => one.parts[0] === word).map((one) => [String(one.parts[1]), one] as const),
    );
  const draft = createDraft();
  addKey(draft, at, { name: "k", algorithm: "hmac-sha512", secret: "c2VjcmV0" });
  const lists = { acls: named("acl"), primaries: new Map(), port: "53", peers: [] };
  return { draft, lists, at, what: "list" };
}

test("access lists are flattened, and exceptions are subtracted or empty them", () => {
  const acls = "acl in { 10/8; deep; }; acl deep { ::1; key k; }; acl not { ! 10/9; 10/8; };";
  const cases: readonly (readonly [string, unknown, number])[] = [
    ["in; { 192.0.2.1; };", ["10.0.0.0/8", "::1", { key: "k" }, "192.0.2.1"], 0],
    ["any;", ["any"], 0],
    ["none;", [], 0],
    ["not;", ["10.128.0.0/9"], 0],
    ["10.0.0.1; { { not; }; };", ["10.0.0.1", "10.128.0.0/9"], 0],
    ["!not; 10/8;", ["10.0.0.0/9"], 0],
    ["!{ !10/8; any; }; key k;", [{ prefix: "10.0.0.0/8", key: "k" }], 0],
    ["!key K.; key k;", [], 0],
    ["!key k; any;", [], 1],
    ["!localhost; any;", [], 1],
    ["!geoip country DE; any;", [], 1],
    ["!300.1.1.1; any;", [], 1],
    ["11/8; !{ 11/8; };", [], 1],
    ["key other;", [], 1],
    ["300.1.1.1;", [], 1],
  ];
  for (const [text, rows, notes] of cases) {
    const context = contextOf(acls);
    assert.deepEqual(convertAccessEntries(context, parse(text), false), rows, text);
    assert.equal(context.draft.notes.length, notes, text);
  }
});

test("names are case-insensitive, and no entry after none matches", () => {
  const context = contextOf("acl inner { 10/8; };");
  const rows = convertAccessEntries(context, parse("INNER; Key K; NONE; 192.0.2.1;"), false);
  assert.deepEqual(rows, ["10.0.0.0/8", { key: "k" }]);
  assert.deepEqual(convertAccessEntries(context, parse("Any;"), false), ["any"]);
  assert.deepEqual(context.draft.notes, []);
});

test("a transport is kept where it can be expressed, and otherwise the list allows no client", () => {
  const cases: readonly (readonly [string, unknown, number])[] = [
    ["x { any; };", ["any"], 0],
    ["x port 853 transport tls { any; };", [{ tls: true }], 0],
    ["x Transport TLS { 10/8; key k; };", TLS_ROWS, 0],
    ["x port 53 { any; };", [], 1],
    ["x transport tcp { any; };", [], 1],
    ["x port 8853 transport tls { any; };", [], 1],
    ["x transport tls later yes { any; };", [], 1],
  ];
  for (const [text, rows, notes] of cases) {
    const context = contextOf("");
    assert.deepEqual(convertAccessStatement(context, parse(text)[0]!), rows, text);
    assert.equal(context.draft.notes.length, notes, text);
  }
});

const TLS_ROWS = [
  { prefix: "10.0.0.0/8", tls: true },
  { key: "k", tls: true },
];

test("a list is open if it matches every client", () => {
  const { lists } = contextOf("acl all { any; }; acl some { 10/8; };");
  const open = (text: string) => isOpen(lists, parse(`x { ${text} };`)[0]!);
  for (const text of ["any;", "ALL;", "some; any;", "0/0; ::/0;"])
    assert.equal(open(text), true, text);
  const shut = ["some;", "none;", "!some; any;", "0/0;", "key k;", "none; any;", "localhost;"];
  for (const text of shut) assert.equal(open(text), false, text);
});

test("a self-referencing acl does not loop", () => {
  const context = contextOf("acl a { a; };");
  assert.deepEqual(convertAccessEntries(context, parse("a;"), false), []);
});
