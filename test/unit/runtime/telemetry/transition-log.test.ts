// SPDX-License-Identifier: Apache-2.0
/** After the first zones that are loaded together their number is logged, and all else line by line. */
import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import {
  createTransitionLog,
  LINES_MAX,
} from "../../../../src/runtime/telemetry/transition-log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";

test("loading ten thousand zones logs a few lines and a count", () => {
  mock.timers.enable({ apis: ["setTimeout"] });
  try {
    const lines = [];
    const log = createLog({
      thread: "t",
      destination: { write: (line) => void lines.push(JSON.parse(line)) },
    });
    const ring = createTransitionRing({ onRecord: createTransitionLog(log) });
    const record = (subject, to) =>
      ring.record({ atMs: 0, kind: "zone", subject, from: "loading 0", to, reason: "compiled" });
    for (let i = 0; i < 10_000; i += 1) record(`z${i}.example.`, "loaded 1");
    record("broken.example.", "failed");
    assert.equal(lines.length, LINES_MAX + 1, "what fails is always logged");
    assert.equal(lines.at(-1).subject, "broken.example.");
    mock.timers.tick(1000);
    assert.deepEqual([lines.length, lines.at(-1).count], [LINES_MAX + 2, 10_000 - LINES_MAX]);
    record("z1.example.", "loaded 2");
    assert.equal(lines.at(-1).to, "loaded 2", "the next group begins anew");
    assert.equal(ring.counts().recorded, 10_002, "the list of transitions has them all");
  } finally {
    mock.timers.reset();
  }
});
