// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Holding, Route } from "../../../../src/features/anycast/daemon.ts";
import { createKeeper } from "../../../../src/features/anycast/keeper.ts";

async function keep(holding: Holding) {
  const daemon = { holding, best: "all" as Holding };
  const route: Route = {
    pollMs: 0,
    read: async () => daemon.holding,
    async set(announced) {
      daemon.holding = announced ? daemon.best : "none";
    },
  };
  const lines: string[] = [];
  const keeper = await createKeeper(route, (level, text) => void lines.push(`${level} ${text}`));
  const round = async (announced: boolean) => {
    keeper.follow({ announced, reason: "" });
    await keeper.idle();
    return keeper.takeReports();
  };
  return { daemon, keeper, lines, round };
}

const ANNOUNCED = { announced: true, reason: "", trouble: "" };

test("a route that the daemon has dropped is set again, logged and reported", async () => {
  const { daemon, lines, round } = await keep("all");
  assert.deepEqual(await round(true), [ANNOUNCED]);
  daemon.holding = "none";
  const reason = "the BGP daemon has dropped a route, as after a reload or a restart";
  assert.deepEqual(await round(true), [{ announced: false, reason, trouble: "" }, ANNOUNCED]);
  assert.equal(daemon.holding, "all");
  assert.deepEqual(lines, [`warn ${reason}; the route is announced again`, "info announced"]);
  assert.deepEqual(await round(true), [ANNOUNCED]);
});

test("a partly announced set of prefixes counts as neither announced nor withdrawn", async () => {
  const { daemon, keeper, round } = await keep("some");
  assert.notEqual(keeper.takeReports()[0]?.trouble, "");
  await round(false);
  daemon.holding = "some";
  await round(false);
  assert.equal(daemon.holding, "none");
});

test("a command that leaves the daemon without a route is reported as a trouble", async () => {
  const { daemon, keeper, lines, round } = await keep("none");
  daemon.best = "some";
  const [report] = await round(true);
  assert.match(report!.trouble, /has no route for at least one/);
  assert.equal(keeper.inForce(), null);
  assert.ok(!lines.includes("info announced"));
});
