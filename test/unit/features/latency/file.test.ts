// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LATENCIES_FILE_NAME,
  readLatencies,
  writeLatencies,
} from "../../../../src/features/latency/file.ts";
import { createFolder } from "../../../support/control.ts";

test("latencies are read as written; invalid rows are left out and reported", (t) => {
  const { folder, write } = createFolder(t);
  assert.deepEqual(readLatencies(folder, 0, 9), {
    latencies: [],
    compared: [],
    forgotten: [],
    problem: null,
    isDamaged: false,
  });
  const row = {
    map: "world",
    region: "EU/DE",
    pop: "fra",
    source: "agents",
    ms: 12.5,
    at: 100,
  } as const;
  const compared = [row, { ...row, pop: "ams", win: { ms: 8, at: 70 } }];
  const saved = { latencies: [row], compared, forgotten: ["an-order"] };
  writeLatencies(folder, saved, 1_800_000_000_000);
  assert.deepEqual(readLatencies(folder, 1_800_000_000_000, 200), {
    ...saved,
    problem: null,
    isDamaged: false,
  });
  // The clock was set back: nothing was measured in the future.
  assert.equal(readLatencies(folder, 1_800_000_000_000, 50).latencies[0]!.at, 50);
  const problemOf = (text: string) => {
    write(LATENCIES_FILE_NAME, text);
    return readLatencies(folder, 0, 0).problem;
  };
  assert.match(problemOf("{")!, /not complete JSON/);
  assert.match(problemOf("{}")!, /no list/);
  assert.match(problemOf('{"latencies":[null,{"map":"m"}]}')!, /^2 of 2 rows are not valid/);
});
