// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "@msgpack/msgpack";
import { readNote, sumAnswers, writeNote } from "../../../../src/cluster/load/notes.ts";

const counted = (...counts: number[]) => ({
  servers: 1,
  answers: new Map([["www", Float32Array.from(counts)]]),
});

test("a note for a thousand followers is as large as for one, and arrives unchanged", () => {
  const sum = sumAnswers([...Array.from({ length: 1000 }, () => counted(1, 2)), counted(7)]);
  const figures = {
    load: 1,
    capacity: null,
    draining: true,
    ageMs: null,
    resources: { a: { load: 2, capacity: 3 } },
  };
  const octets = encode(writeNote(sum, [{ endpoint: "p/a", figures }]));
  assert.ok(octets.length < 200);
  assert.deepEqual(readNote(decode(octets)), {
    counted: { ...counted(1000, 2000), servers: 1001 },
    pushed: [{ endpoint: "p/a", figures }],
  });
});

test("invalid counts and reports are dropped", () => {
  for (const wrong of [-1, Number.NaN, 1e20]) {
    assert.equal(readNote(writeNote(counted(5, wrong), [])).counted!.answers.size, 0);
  }
  const huge = { servers: 1, answers: new Map([["www", new Float32Array(40_000)]]) };
  assert.equal(readNote(writeNote(huge, [])).counted!.answers.size, 0);
  for (const sent of [
    null,
    7,
    { counted: { answers: [1, [2]] }, pushed: [null, {}], estimate: "x" },
  ]) {
    const { pushed, estimate } = readNote(sent);
    assert.deepEqual([pushed, estimate], [[], undefined]);
  }
});
