// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { concat } from "../../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { createSrvSource } from "../../../../src/runtime/sources/srv.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";
import { answered, NXDOMAIN, simulate } from "../../../support/steering/hosts.ts";

/** Priority, weight and port below 256. */
function srv(...lines: readonly string[]) {
  const rdatas = lines.map((line) => {
    const words = line.split(" ");
    const numbers = words.slice(0, 3).flatMap((word) => [0, Number(word)]);
    return concat([Uint8Array.from(numbers), nameFromText(words[3]!)!]);
  });
  return () => ({ ...answered([]), rdatas });
}

async function watch(pattern: readonly string[], ...lines: readonly string[]) {
  const lookup = { kind: "srv", name: "_web._tcp.test.", pattern, labels: [], key: "" } as const;
  const seen = simulate(createSrvSource, lookup, srv(...lines));
  await seen.pass(0);
  return seen;
}

test("RFC 2782: the best priority shares by weight, the others stand by, and a host counts once", async () => {
  const seen = await watch(
    [],
    "20 9 80 c.test.",
    "10 0 81 B.test.",
    "30 1 80 a.test.",
    "10 60 82 a.test.",
  );
  assert.deepEqual(seen.targets, [
    { id: "a.test", host: "a.test.", port: 82, labels: { weight: "60" } },
    { id: "b.test", host: "b.test.", port: 81, labels: { weight: "1" } },
    { id: "c.test", host: "c.test.", port: 80, labels: { weight: "0" } },
  ]);
  seen.script = srv("0 0 80 a.test.");
  await seen.pass(60_000);
  seen.script = srv("0 0 90 a.test.", "0 0 80 a\\032b.test.");
  await seen.pass(60_000);
  assert.deepEqual(seen.targets, [{ id: "a.test", host: "a.test.", port: 90, labels: {} }]);
  assert.match(seen.facts.warning!, /^1 of/);
});

test("failures and a short NXDOMAIN keep the targets; the target . means none", async () => {
  const seen = await watch([], "0 0 80 a.test.");
  for (const answer of ["SERVFAIL", NXDOMAIN]) {
    seen.script = () => answer;
    await seen.pass(120_000);
    assert.deepEqual([seen.ids(), typeof seen.failure], [["a.test"], "string"]);
  }
  seen.script = srv("0 0 0 .");
  await seen.pass(60_000);
  assert.deepEqual([seen.ids(), seen.failure], [[], null]);
});

test("a pattern takes labels from the name, and probes use the port", async (t) => {
  const text = `${CONFIG}\nsources:\n  s: { srv: { name: _web._tcp.test, pattern: "*-{pop}.Test." } }\n`;
  const [source] = desiredState(
    createFolder(t).folder,
    text.replace("probes: [web]", "probes: [web]\n    discover: [s]"),
  ).sources!;
  assert.ok(source!.probeTargetPort && source!.lookup.kind === "srv");
  const seen = await watch(
    source!.lookup.pattern,
    "0 0 80 web-1-fra.test.",
    "0 0 81 web.test.",
    "0 0 82 a-b.c.test.",
  );
  assert.deepEqual(
    seen.targets!.map(({ labels }) => labels),
    [{ pop: "fra" }, {}, {}],
  );
});
