// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createConnectionPool,
  POOL_IDLE_MS_MAX,
} from "../../../../src/steering/plugins/connection-pool.ts";
import { target } from "./servers.ts";

function connection() {
  const one = { closed: 0, isOpen: () => one.closed === 0, close: () => void (one.closed += 1) };
  return one;
}

test("L1: targets that came together open new connections in different rounds", () => {
  const pool = createConnectionPool();
  const many = Array.from({ length: 1000 }, (_, i) => target(i + 1));
  const opened = Array.from({ length: 30 }, () => {
    const fresh = many.filter((one) => {
      const open = pool.take(one);
      pool.keep(one, open ?? connection());
      return open === null;
    });
    return fresh.length;
  });
  assert.equal(opened[0], 1000);
  assert.ok(
    opened.slice(1).every((count) => count > 50 && count < 150),
    `${opened}`,
  );
  const perTen = opened.slice(10, 20).reduce((sum, count) => sum + count, 0);
  assert.equal(perTen, 1000, "each opens one in ten rounds");
});

test("L2: a connection is given out once, and closed if it cannot be kept", () => {
  const pool = createConnectionPool();
  const asked = target(80, { requestsPerConnection: 1000 });
  const one = connection();
  assert.equal(pool.take(asked), null);
  pool.keep(asked, one);
  assert.equal(pool.take(asked), one);
  assert.equal(pool.take(asked), null);
  pool.keep(asked, one);
  pool.retain(new Set());
  assert.equal(one.closed, 1);
  const late = connection();
  pool.keep(asked, late);
  assert.equal(late.closed, 1, "its target has left");
});

test("a connection that the peer has closed is not given out", () => {
  const pool = createConnectionPool();
  const asked = target(80, { requestsPerConnection: 1000 });
  const one = connection();
  pool.take(asked);
  pool.keep(asked, one);
  one.closed = 1;
  assert.equal(pool.take(asked), null);
});

test("connections that would be idle for too long are not kept", () => {
  const pool = createConnectionPool();
  const asked = target(80, { intervalMs: POOL_IDLE_MS_MAX + 1 });
  const one = connection();
  pool.take(asked);
  pool.keep(asked, one);
  assert.equal(one.closed, 1);
});

test("L3: the number of kept connections is bounded, and a removed one frees its slot", () => {
  const pool = createConnectionPool(2);
  const all = [1, 2, 3].map((port) => target(port, { requestsPerConnection: 1000 }));
  const connections = all.map((one) => {
    const open = connection();
    pool.take(one);
    pool.keep(one, open);
    return open;
  });
  assert.deepEqual(
    connections.map((one) => one.closed),
    [0, 0, 1],
  );
  pool.take(all[0]!);
  pool.take(all[2]!);
  const third = connection();
  pool.keep(all[2]!, third);
  assert.equal(third.closed, 0);
});
