// SPDX-License-Identifier: Apache-2.0
/**
 * No code decides by the text of a message, so that any message can be reworded. A decision needs a code, a field
 * or a class of error. This test finds the usual forms only: a search for words in something that is named like a message.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { codeOf, read, sources } from "./tree.ts";

/** Files that may do so, and why. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  "src/base/common/reason.ts": "rmSync gives no code for a read-only file system",
  "src/cluster/etcd/gateway.ts": "etcd gives one code to several errors",
  "src/cluster/etcd/state.ts": "etcd gives one code to several errors",
  "src/base/common/yaml.ts": "the errors of js-yaml have no codes",
  "src/runtime/sources/kubernetes/follow.ts": "Kubernetes names the user only in its text",
  "src/runtime/sources/shapes.ts": "JSON.parse gives the position only in its text",
  "src/features/dnssec/stepping/look.ts":
    "a failed write to the store has only a text as its reason",
  "src/state/revision/revision.ts": "only the stored reason marks a return to revision 0",
};

const MESSAGE = String.raw`\b\w*(?:[mM]essage|[dD]etail|[rR]eason)`;
/** A literal of several words, or a constant, which may hold one. */
const WORDS = String.raw`(?:["'\x60][^"'\x60\n]*\w \w|[A-Z][A-Z_]+\))`;
const DECISIONS = [
  String.raw`${MESSAGE}[?!]?\.(?:includes|startsWith|endsWith)\(\s*${WORDS}`,
  String.raw`${MESSAGE}[?!]?\.(?:match|search)\(`,
  String.raw`\.(?:test|exec)\(\s*(?:(?:\([^()]*\)|[\w.?!])*${MESSAGE}\)|reasonOf\()`,
  String.raw`${MESSAGE} [!=]== ["'\x60][^"'\x60\n]*\w \w`,
];
const DECISION = new RegExp(DECISIONS.join("|"), "g");

function findDecisions(text: string): number[] {
  // Removing the comments takes long, so most files are spared it.
  if (text.search(DECISION) < 0) return [];

  const code = codeOf(text, true);
  return Array.from(
    code.matchAll(DECISION),
    ({ index }) => code.slice(0, index).split("\n").length,
  );
}

test("a decision by the text of a message is recognised", () => {
  const decisions = [
    'detail.endsWith("has no anchor")',
    "error.message?.includes(`is full`)",
    "one.reason.startsWith(REFUSES)",
    "lastReason.match(/full/)",
    "/full/.test((error as Error).message)",
    "FULL.test(reasonOf(error))",
    'reason === "no answer"',
  ];
  const others = ['reason === ""', 'detail.endsWith(".")', "detail.startsWith(at)", "ID.test(id)"];
  const isFound = (line: string): boolean => findDecisions(line).length > 0;
  assert.deepEqual([...decisions, ...others].filter(isFound), decisions);
});

test("no code decides by the text of a message", () => {
  const found = sources()
    .filter((path) => !(path in EXCEPTIONS))
    .flatMap((path) => findDecisions(read(path)).map((line) => `${path}:${line}`));
  assert.deepEqual(found, [], "decide by a code or a field");
});

test("every excepted file still needs its exception", () => {
  const needless = Object.keys(EXCEPTIONS).filter((path) => findDecisions(read(path)).length === 0);
  assert.deepEqual(needless, []);
});
