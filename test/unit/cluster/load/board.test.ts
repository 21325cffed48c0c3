// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLoadBoard, type LoadBoard } from "../../../../src/cluster/load/board.ts";

const NAMES = ["a", "b", "c"];

/** Builds the load boards of several servers on a fake clock, with links that can be cut. */
function createWorld() {
  let ms = 0;
  const cut = new Set<string>();
  const boards = new Map<string, LoadBoard>();
  /** By server: whose estimate it uses, and how many others it counts. */
  const uses = new Map<string, string>();
  const counts = new Map<string, number>();
  const others = (name: string) =>
    NAMES.filter((one) => one !== name && !cut.has(one) && !cut.has(name));
  const start = (name: string): void => {
    uses.set(name, "-");
    const board = createLoadBoard({
      name,
      now: () => ms,
      isConnected: () => !cut.has(name),
      others: () => others(name),
      sendAll: (note) => others(name).forEach((to) => void boards.get(to)!.take(name, note)),
      publish() {},
      notify({ estimate, isEstimating, gathered }) {
        if (estimate || isEstimating)
          uses.set(name, estimate ? String(Buffer.from(estimate)) : name);
        if (gathered) counts.set(name, gathered.servers);
      },
    });
    boards.set(name, board);
  };
  NAMES.forEach(start);
  const run = (secs: number): string => {
    for (const end = ms + 1000 * secs; ms < end; ms += 1000) {
      for (const [name, board] of boards) {
        const counted = { servers: 1, answers: new Map() };
        if (ms % 5000 === 0) board.change({ counted, estimate: Buffer.from(name) });
        board.poll();
      }
    }
    return NAMES.map((name) => uses.get(name)).join("");
  };
  return { run, start, cut, counts };
}

test("E1, E2: the first server estimates, the next takes over, and a restart changes nothing", () => {
  const { run, start, cut, counts } = createWorld();
  assert.equal(run(30), "aaa");
  assert.equal(counts.get("a"), 2);
  cut.add("a");
  run(1);
  assert.equal(counts.get("b"), 1);
  assert.equal(run(20), "abb");
  cut.clear();
  assert.equal(run(6), "bbb");
  start("a");
  assert.equal(run(60), "bbb");
});

test("E2: a server that was cut off does not impose its estimate when it returns", () => {
  const { run, cut } = createWorld();
  run(30);
  cut.add("c");
  run(100);
  cut.clear();
  assert.equal(run(30), "aaa");
});

test("a pushed load is attributed to the connected follower, whatever its note claims", () => {
  const followers: unknown[] = [];
  const open = (name: string, sendAll: (note: unknown) => void) =>
    createLoadBoard({
      name,
      now: () => 0,
      isConnected: () => true,
      others: () => [],
      sendAll,
      publish() {},
      notify: ({ pushed = [] }) => followers.push(...pushed.map((load) => load.follower)),
    });
  const second = open("b", () => {});
  const first = open("a", (note) => second.take("a", note));

  first.followed("ams1", { pushed: [{ endpoint: "www/a", figures: {}, follower: "other" }] });
  first.poll();
  assert.deepEqual(followers, ["ams1", "ams1"]);
});
