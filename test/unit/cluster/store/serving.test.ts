// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { describeAbsentServers, listAbsent } from "../../../../src/base/common/absent-text.ts";
import {
  absentFollower,
  summariseProgress,
} from "../../../../src/cluster/publish/follower-progress.ts";
import { createServing } from "../../../../src/cluster/store/serving.ts";
import { EMPTY_HEAD } from "../../../../src/state/store/database.ts";

function create(isShared = true) {
  const others = new Map([
    ["ns2", ""],
    ["ns3", "it cannot be reached"],
  ]);
  const file = {
    head: () => ({ ...EMPTY_HEAD, version: 9 }),
    isShared: () => isShared,
    onChange() {},
  };
  const serving = createServing({ file, others: () => others });
  const take = (version: number, lagging: { scope: string; since: number }[] = []): void =>
    serving.take("ns2", { ...serving.own(), progress: { version, lagging } });
  const named = async (version: number) =>
    (await serving.served({ version, scopes: ["s"] })).map(({ name }) => name).join();
  /** What it gives without a wait. */
  const atOnce = (result: Promise<string>) => Promise.race([result, turn("waits")]);
  return { serving, take, named, atOnce };
}

test("a change waits for its own scope on the servers that can be reached", async () => {
  const { take, named, atOnce } = create();
  const result = named(5);
  take(5, [{ scope: "s", since: 5 }]);
  assert.equal(await atOnce(result), "waits");
  take(5, [{ scope: "other", since: 4 }]);
  assert.equal(await atOnce(result), "ns3");
});

test("G1: a slow server is waited for once, and again when it has caught up", async () => {
  const { take, named, atOnce } = create();
  assert.equal(await named(5), "ns2,ns3");
  assert.equal(await atOnce(named(6)), "ns2,ns3");
  take(6);
  const result = named(7);
  assert.equal(await atOnce(result), "waits");
  take(7);
  assert.equal(await result, "ns3");
});

test("the progress in a store that is not the cluster's is not reported", () => {
  const versions = [true, false].map((isShared) => {
    const { serving } = create(isShared);
    serving.progressed({ version: 4, lagging: [] });
    return serving.own().progress.version;
  });
  assert.deepEqual(versions, [4, 0]);
});

test("late-after-its-server: a follower's deadline starts when its server serves the change", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const { serving, take, atOnce } = create();
  const lagging = [{ scope: "s", since: 5 }];
  const report = (own) => {
    serving.followed(
      summariseProgress([{ name: "edge", progress: { version: 6, lagging: own } }], [], 5),
    );
  };
  const judge = async (version: number) =>
    JSON.stringify(listAbsent(await serving.served({ version, scopes: ["s"] })));

  take(6);
  serving.progressed({ version: 5, lagging });
  report(lagging);
  const result = judge(5);
  now = 8000;
  report(lagging);
  assert.equal(await atOnce(result), "waits", "this server is still at work itself");

  serving.progressed({ version: 6, lagging: [] });
  report(lagging);
  now += 1900;
  report(lagging);
  assert.equal(await atOnce(result), "waits");

  now += 200;
  report(lagging);
  const named = '{"absent":["ns3","edge"],"late":["edge"]}';
  assert.equal(await atOnce(result), named);
  assert.equal(await atOnce(judge(6)), named, "it is not waited for again");
  assert.deepEqual(describeAbsentServers(JSON.parse(named)), [
    "Not reached: ns3.",
    "Unreachable servers get the change when they return.",
    "edge is late, and has not confirmed the change yet.",
  ]);
});

test("disconnected servers and followers are listed, but not those that are only late", () => {
  const { serving } = create();
  const progress = { version: 1, lagging: [] };
  const reportOf = (gone: string) =>
    summariseProgress([{ name: "slow", progress }], [absentFollower(gone)], 5);
  serving.followed(reportOf("edge1"));
  serving.take("ns2", { progress, followers: reportOf("edge2") });
  serving.take("ns3", { progress, followers: reportOf("outdated") });
  assert.deepEqual(serving.unreachable(), ["ns3", "edge1", "edge2"]);
});
