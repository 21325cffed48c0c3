// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listUnservedFollowers,
  readReport,
} from "../../../../src/cluster/publish/follower-progress.ts";
import {
  createProgressBoard,
  type Reporting,
} from "../../../../src/cluster/publish/progress-board.ts";

const follower = (name: string, version: number, more = {}): Reporting => ({
  name,
  report: readReport({ progress: { version }, ...more }),
});

test("the board distinguishes awaited, late and immediately reported followers", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const onLate = t.mock.fn();
  const board = createProgressBoard(2000, onLate);
  const named = (...followers: Reporting[]) =>
    listUnservedFollowers(board.summary(followers, []), { version: 5, scopes: ["a"] })?.map(
      ({ name, isAbsent }) => `${name} ${isAbsent ? "absent" : "fails"}`,
    );
  board.sent(5);
  const relay = follower("relay", 5, { behind: { awaited: { version: 4 } } });
  const awaited = [follower("slow", 4), follower("of another cluster", 77), relay];
  for (const one of awaited) assert.equal(named(one), undefined, one.name);
  assert.deepEqual(named(follower("full", 4, { trouble: "no room" }), follower("good", 5)), [
    "full absent",
  ]);
  const failing = (name: string, lag: object, more = {}) => {
    const lagging = [{ scope: "a", since: 5, reason: "no zone", ...lag }];
    return follower(name, 5, { progress: { version: 5, lagging }, ...more });
  };
  const full = failing("full", {}, { trouble: "no room" });
  assert.deepEqual(named(failing("refusing", {}), failing("damaged", { isOfDisk: true }), full), [
    "full absent",
    "refusing fails",
    "damaged absent",
  ]);
  t.mock.timers.tick(2000);
  assert.equal(onLate.mock.callCount(), 1);
  const late = ["slow absent", "of another cluster absent", "followers of relay absent"];
  assert.deepEqual(named(...awaited), late);
});
