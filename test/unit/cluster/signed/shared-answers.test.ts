// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { shareAnswers } from "../../../../src/cluster/signed/shared-answers.ts";

test("equal requests are sent once, pieces one at a time, and a failure is not cached", async () => {
  let [asked, open, most] = [0, 0, 0];
  const ask = shareAnswers(async (question) => {
    asked += 1;
    most = Math.max(most, ++open);
    await turn();
    open -= 1;
    if (question.kind !== "zone-pieces") throw new Error("no");
    return question.at;
  });
  const places = [0, 1, 0, 2, 1, 0];
  const answers = places.map((at) => ask({ kind: "zone-pieces", zones: [], at }));
  assert.deepEqual([await Promise.all(answers), asked, most], [places, 3, 1]);
  for (const _ of [1, 2]) await assert.rejects(ask({ kind: "zone-basis", apex: "a." }), /no/);
  assert.equal(asked, 5);
});
