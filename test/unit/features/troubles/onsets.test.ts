// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOnsets, type Onset } from "../../../../src/features/troubles/onsets.ts";
import type { Symptom } from "../../../../src/state/documents/symptom.ts";

const of = (kind: Symptom["kind"], subject = "", more = {}): Symptom => ({
  kind,
  subject,
  details: [],
  ...more,
});

function open(saved: Record<string, Onset> = {}) {
  const onsets = createOnsets({
    saved: new Map(Object.entries(saved)),
    *trafficOf() {
      yield;
      return { "SA/BR": 9 };
    },
  });
  const look = (secs: number, ...symptoms: Symptom[]) => {
    Array.from(onsets.note(symptoms, 1000 * secs, 1000 * (secs - 100)));
    return symptoms.map(({ kind, subject }) => {
      const { sinceMs, isKnown } = onsets.book().get(kind)!.get(subject)!.onset;
      return `${sinceMs / 1000}${isKnown ? "" : "?"}`;
    });
  };
  return { onsets, look };
}

test("O1: a recurring symptom gets a new onset, unless its service supplies one", () => {
  const { look, onsets } = open();
  const gru = of("pop-down", "gru");
  look(100);
  assert.deepEqual([look(105, gru), look(110, gru)], [["105"], ["105"]]);
  assert.deepEqual(onsets.rows().get("pop-down:gru")!.before, { "SA/BR": 9 });
  const version = onsets.version();
  look(111, gru);
  assert.equal(onsets.version(), version, "nothing is to be saved");
  look(115);
  assert.notEqual(onsets.version(), version);
  assert.deepEqual(look(120, gru, of("drained", "pop:a", { sinceMs: 7000 })), ["120", "7"]);
});

test("O2: saved onsets count only until the server knows its state", () => {
  const old = { sinceMs: 5000, isKnown: true };
  const { look, onsets } = open({
    "pop-down:a": old,
    "pop-down:b": old,
    "source-failing:s": old,
    "source-failing:t": old,
  });
  look(100, of("endpoints-unknown"));
  assert.deepEqual(look(101, of("pop-down", "a"), of("pop-down", "c")), ["5", "101?"]);
  assert.deepEqual(look(102, of("pop-down", "b"), of("source-failing", "s")), ["102", "5"]);
  look(160);
  assert.equal(onsets.rows().size, 0);
  assert.deepEqual(look(161, of("source-failing", "t")), ["161"]);
});

test("symptoms of the same kind from two services are merged into one", () => {
  const { look, onsets } = open();
  look(100, of("disk", "", { details: ["a"] }), of("disk", "", { details: ["b", "a"] }));
  assert.deepEqual(onsets.book().get("disk")!.get("")!.symptom.details, ["a", "b"]);
});
