// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTroubles } from "../../../../src/features/troubles/commands.ts";
import { listTroubles } from "../../../../src/features/troubles/list.ts";
import type { Symptom } from "../../../../src/state/documents/symptom.ts";
import { troubleKinds } from "../../../../src/state/documents/trouble-kinds.ts";

const of = (kind: Symptom["kind"], subject = "", more = {}): Symptom => ({
  kind,
  subject,
  details: [],
  ...more,
});

/** Each symptom has begun a millisecond after the one before. */
function listOf(symptoms: readonly Symptom[], nowMs = 10_000_000) {
  const noted = symptoms.map((symptom, i) => ({ symptom, onset: { sinceMs: i, isKnown: true } }));
  const byKind = [...Map.groupBy(noted, ({ symptom }) => symptom.kind)];
  const book = new Map(
    byKind.map(([kind, all]) => [kind, new Map(all.map((one) => [one.symptom.subject, one]))]),
  );
  const steps = listTroubles(book, {
    server: "ns1",
    nowMs,
    mayRead: null,
    *clientsOf() {
      yield;
      return null;
    },
  });
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

test("the worst troubles come first, and many of one kind are grouped into one", () => {
  const stale = Array.from({ length: 3000 }, (_, i) => of("zone-stale", `z${i}.`));
  const lost = of("pop-degraded", "fra", { figures: { count: 48, total: 49 }, isCritical: true });
  const list = listOf([of("drained", "pop:lhr"), ...stale, lost, of("not-ready")]);
  assert.deepEqual(
    list.map(({ id, severity, subject, title }) => [
      id,
      severity,
      `${subject.kind} ${subject.id}`,
      title,
    ]),
    [
      ["not-ready", "critical", "server ns1", "Server ns1 is not ready"],
      ["pop-degraded:fra", "critical", "pop fra", "POP fra has lost 48 of 49 endpoints"],
      ["zone-stale:*", "warning", "zone ", "3,000 zones are served in an older version"],
      ["drained:pop:lhr", "notice", "pop lhr", "POP lhr is drained"],
    ],
  );
  assert.deepEqual([list[2].since, list[2].examples.length], ["1970-01-01T00:00:00.001Z", 5]);
});

test("a brief difference is not reported as a trouble", () => {
  assert.deepEqual(listOf([of("server-differs", "ns2")], 9000), []);
  assert.equal(listOf([of("server-differs", "ns2")], 10_000).length, 1);
});

test("every kind of trouble has complete titles, and a plural one where it needs it", () => {
  const figures = { count: 1, total: 2, all: 3 };
  for (const [kind, { of: about = "server", many }] of troubleKinds) {
    if (!["server", "cluster", "rollout"].includes(about)) assert.ok(many, kind);
    const all = ["a/1", "b/1", "c/1"].map((id) => of(kind, id, { figures }));
    for (const { title } of [...listOf(all), ...listOf(all.slice(2))])
      assert.doesNotMatch(title, /undefined|\{/);
  }
});

test("a POP is full until it has been overloaded for long enough, and at once after that", () => {
  const both = [of("pop-full", "gru"), of("pop-overloaded", "gru")];
  const kindsAt = (nowMs: number) => listOf(both, nowMs).map(({ kind }) => kind);
  assert.deepEqual([kindsAt(10_000), kindsAt(60_000)], [["pop-full"], ["pop-overloaded"]]);
});

test("the command prints the number of troubles that it omits", () => {
  const troubles = listOf(Array.from({ length: 8 }, (_, i) => of("pop-down", `p${i}`)));
  assert.match(formatTroubles({ troubles }, false), /\n {2}p4\n {2}and 3 more\n/);
});
