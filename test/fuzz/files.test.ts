// SPDX-License-Identifier: Apache-2.0
/** Damaged archives and logs are read or refused, and reading ends. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { LogDamaged, openLogFile, parseLog } from "../../src/cluster/raft/log-file.ts";
import { extractDatabase } from "../../src/features/databases/archive.ts";
import { createSite } from "../support/daemon.ts";
import { fuzz, spoiled } from "../support/fuzz.ts";
import { tarArchive } from "../support/packages/tar.ts";

test("tar archives with any sizes and types are read or refused", {
  timeout: 600_000,
}, async () => {
  const member = fc.record(
    {
      name: fc.constant("a"),
      type: fc.constantFrom("0", "5", "x", "g", "L", "K", "2"),
      size: fc.constantFrom("-0000001000", "-1", "77777777777", "\xff".repeat(12), "x", "1000"),
      content: spoiled({ samples: ["12 size=512\n", "13 size=-512\n"], pieces: ["-", "0", " "] }),
    },
    { requiredKeys: ["name"] },
  );
  const members = fc.array(member, { minLength: 1, maxLength: 4 });
  const property = fc.asyncProperty(members, async (list) => {
    assert.equal(typeof (await extractDatabase(tarArchive(...list))), "string");
  });
  await fc.assert(property, { numRuns: 500 });
});

test("a damaged cluster log is read or refused", async (t) => {
  const folder = createSite(t, {}).path("log");
  const log = await openLogFile(folder);
  for (const term of [1, 2]) {
    await log.write({ hardState: { term, vote: "a" }, restored: null, entries: [] });
  }
  await log.close();
  fuzz({
    samples: readdirSync(folder).map((name) => readFileSync(`${folder}/${name}`)),
    pieces: ["\0", "\xff"],
    read(octets) {
      try {
        assert.ok(parseLog(octets, "log", () => {}).hardState.term <= 2);
      } catch (error) {
        if (!(error instanceof LogDamaged)) throw error;
      }
    },
  });
});
