// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assessClusterCondition,
  assessRevisionProgress,
} from "../../../../src/state/revision/progress.ts";
import { NO_REPORT } from "../../../../src/state/revision/served.ts";

test("reasons count only for the revision that they are about", () => {
  const of = (revision: number, refused: number) =>
    assessRevisionProgress({ revision, refused, reasons: ["some"], report: NO_REPORT }, 5);
  assert.deepEqual(
    [of(4, 5), of(5, 5), of(3, 4), of(5, 0), of(5, 6)],
    ["refuses", "refuses", "pending", "serves", "serves"],
  );
});

test("servers differ by drains of their own, unless all have the same", () => {
  const localForced = [{ subject: "pop:fra", state: "draining" } as const];
  const about = { name: "ns1", address: "", since: null, revision: 1, revisionSince: null };
  const of = (...drains: readonly boolean[]) => {
    const members = drains.map((has) => {
      const report = has ? { ...NO_REPORT, localForced } : NO_REPORT;
      return { ...about, role: "member", reasons: [], report } as const;
    });
    return assessClusterCondition({ ...about, leader: "", term: 0, trouble: "", members });
  };
  assert.deepEqual(
    [of(false, false), of(true, false), of(true, true)],
    ["sound", "unsettled", "sound"],
  );
});

test("a server that joins is awaited until it has reported on its first revision", () => {
  const server = { revision: 1, reasons: [], report: { ...NO_REPORT, ownZones: ["a.example."] } };
  assert.deepEqual(
    [assessRevisionProgress(server, 1), assessRevisionProgress(server, 0)],
    ["pending", "serves"],
  );
});
