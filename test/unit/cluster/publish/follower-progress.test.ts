// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  listUnservedFollowers,
  NO_FOLLOWERS,
  narrowLags,
  readReport,
  summariseProgress,
} from "../../../../src/cluster/publish/follower-progress.ts";
import { checkChangeServed, type Lag } from "../../../../src/state/store/progress.ts";

const at = (name: string, version: number, ...lagging: Lag[]) => ({
  name,
  progress: { version, lagging },
});
const change = (version: number, scope = "a") => ({ version, scopes: [scope] });

test("P2: a change waits for a follower until it is late, and then reports it", () => {
  const followers = [at("quick", 9), at("slow", 4)];
  assert.deepEqual(listUnservedFollowers(NO_FOLLOWERS, change(9)), []);
  assert.deepEqual(listUnservedFollowers(summariseProgress(followers, [], 4), change(4)), []);
  assert.equal(listUnservedFollowers(summariseProgress(followers, [], 4), change(9)), null);
  const [late, ...others] = listUnservedFollowers(summariseProgress(followers, [], 5), change(9))!;
  assert.deepEqual([late!.name, late!.isAbsent, others], ["slow", true, []]);
});

test("a zone that a follower refuses, or compiles for long, concerns only changes of that zone", () => {
  const lags = [
    { scope: "a", since: 3, reason: "no room" },
    { scope: "b", since: 2 },
  ];
  const summary = summariseProgress([at("edge", 9, ...lags)], [], 5);
  const refusal = { name: "edge", reason: "no room", isAbsent: false };
  assert.deepEqual(listUnservedFollowers(summary, change(9, "a")), [refusal]);
  assert.equal(listUnservedFollowers(summary, change(9, "b"))![0]!.isAbsent, true);
  assert.deepEqual(listUnservedFollowers(summary, change(9, "c")), []);
  assert.equal(listUnservedFollowers(summary, change(10, "c")), null);
});

test("the summary of thousands of followers is small", () => {
  const all = Array.from({ length: 3000 }, (_, i) => at(`e${i}`, i, { scope: `z${i}`, since: i }));
  assert.ok(JSON.stringify(summariseProgress(all, [], 1500)).length < 10_000);
});

test("P1: a change with no awaited or reported follower is served by all, also behind a relay", () => {
  const version = fc.integer({ min: 1, max: 6 });
  const scope = fc.constantFrom("a", "b");
  const lag = fc.record(
    { scope, since: version, reason: fc.constant("no") },
    { requiredKeys: ["scope", "since"] },
  );
  const one = fc.record({ version, lagging: fc.array(lag, { maxLength: 2 }) });
  const many = fc.array(one, { maxLength: 30, size: "max" });
  fc.assert(
    fc.property(many, version, version, scope, (list, overdue, made, where) => {
      const followers = list.map((progress, i) => ({ name: `e${i}`, progress }));
      const { behind } = readReport({ behind: summariseProgress(followers, [], overdue) });
      const named = listUnservedFollowers(behind, change(made, where))?.map(({ name }) => name);
      for (const { name, progress } of named === undefined ? [] : followers) {
        const serves = checkChangeServed(progress, change(made, where)) === true;
        if (serves) assert.ok(!named!.includes(name));
        else assert.ok(named!.includes(name) || named!.includes("other followers"));
      }
    }),
  );
});

test("any report can be read", () => {
  const fields = fc.record({ awaited: fc.jsonValue(), exceptions: fc.array(fc.jsonValue()) });
  fc.assert(
    fc.property(fc.jsonValue(), fields, (progress, behind) => {
      listUnservedFollowers(readReport({ progress, behind }).behind, change(1));
    }),
  );
});

test("a new lag is not late because its zone was last changed long ago", () => {
  const lagging = [{ scope: "a", since: 1 }];
  const first = narrowLags({ version: 8, lagging }, { version: 7, lagging: [] });
  const named = (progress: typeof first, overdue: number) =>
    listUnservedFollowers(summariseProgress([{ name: "edge", progress }], [], overdue), {
      version: 8,
      scopes: ["a"],
    })?.length;
  const second = narrowLags({ version: 9, lagging }, first);
  assert.deepEqual(
    [named(first, 7), named(second, 7), named(second, 8)],
    [undefined, undefined, 1],
  );
});
