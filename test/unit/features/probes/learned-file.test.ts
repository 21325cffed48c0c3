// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readLearned, writeLearned } from "../../../../src/features/probes/learned-file.ts";
import type { Learned } from "../../../../src/steering/planning/learned.ts";
import { createFolder } from "../../../support/control.ts";

const shares = [{ group: 0, part: 1 }];
const learned: Learned = {
  at: 9,
  tracks: [{ target: "t", status: "up", against: 1, since: -4, falls: 0, rttMs: null, reason: "" }],
  returns: [{ endpoint: "p/a", at: null, leaving: { from: null, ms: 1000 } }],
  loads: [{ endpoint: "p/a", load: 3, capacity: 4, isKnown: true, target: null }],
  draining: ["p/b"],
  balance: {
    sites: [{ pool: "p", pop: "fra", trim: -0.7 }],
    rows: [{ policy: "www", region: "EU", asked: 3, shares, present: shares }],
  },
  answers: [["www", [1, 0.5]]],
  scores: [["key", null]],
  probes: { location: "EU", ms: { fra: 3 } },
};

test("the file is read back as written; a damaged file gives a reason and no numbers", async (t) => {
  const { folder, write } = createFolder(t);
  assert.equal(readLearned(folder).value, null);
  await writeLearned(folder, learned, 1234);
  assert.deepEqual(readLearned(folder).value, { version: 1, savedAt: 1234, learned });
  const text = readFileSync(join(folder, "steering.json"), "utf8");
  write("steering.json", text.slice(0, 100));
  assert.match(readLearned(folder).problem!, /^the file is not complete JSON/);
  write("steering.json", text.replace('"asked":3', '"asked":-3'));
  assert.match(readLearned(folder).problem!, /^learned\.balance\.rows\.0\.asked is not valid/);
});

test("on a full disk the file is overwritten in place, as long as it fits", async (t) => {
  const { folder } = createFolder(t);
  const onFullDisk = (draining: readonly string[]) => {
    // A link into nowhere fails as a full disk does: the new file cannot be made.
    symlinkSync(join(folder, "nowhere/file"), join(folder, "steering.json.tmp"));
    return writeLearned(folder, { ...learned, draining }, 2);
  };
  await writeLearned(folder, learned, 1);
  const draining = ["p/b", "p/c"];
  await onFullDisk(draining);
  await assert.rejects(onFullDisk(["p/".padEnd(9000, "x")]));
  assert.deepEqual(readLearned(folder).value, {
    version: 1,
    savedAt: 2,
    learned: { ...learned, draining },
  });
});
