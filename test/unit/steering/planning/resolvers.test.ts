// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { USERS_MIN } from "../../../../src/steering/geo/resolvers.ts";
import {
  createResolvers,
  listResolverPlaces,
  noteResolverQuery,
  noteResolverUser,
} from "../../../../src/steering/planning/resolvers.ts";

const NETWORK = "192.0.2.0/24";
const MINUTE = 60_000;

/** Users of one resolver, one for each path, each in a network of its own. */
function learned(paths: readonly string[], now = 0) {
  const table = createResolvers();
  paths.forEach((path, i) => {
    noteResolverQuery(table, `n${i}`, NETWORK, now);
    noteResolverUser(table, `n${i}`, i, [{ map: "world", path }], now);
  });
  return table;
}

const times = (count: number, path: string) => Array.from({ length: count }, () => path);

test("V1: a resolver is located where more than half of its users are, given enough users", () => {
  const pathOf = (...paths: string[]) => listResolverPlaces(learned(paths), 0)[0]?.path;
  assert.equal(pathOf(...times(USERS_MIN - 1, "EU/DE")), undefined);
  assert.equal(pathOf(...times(USERS_MIN, "EU/DE")), "EU/DE");
  assert.equal(pathOf(...times(12, "EU/DE/BE"), ...times(10, "EU/FR")), "EU/DE/BE");
  assert.equal(
    pathOf(...times(8, "EU/DE/BE"), ...times(6, "EU/DE/HE"), ...times(9, "NA/US")),
    "EU/DE",
  );
  // A continent says less than the address of the resolver.
  assert.equal(pathOf(...times(10, "EU/DE"), ...times(10, "EU/FR")), undefined);
  const day = 24 * 60 * MINUTE;
  const table = learned(times(30, "EU/DE"));
  assert.deepEqual(listResolverPlaces(table, day - 1), [
    { map: "world", network: NETWORK, path: "EU/DE" },
  ]);
  assert.deepEqual(listResolverPlaces(table, day), []);
});

test("V2: a name counts once, only soon after its query, and for the first resolver that asked", () => {
  const table = createResolvers();
  const report = (name: string, now: number) =>
    noteResolverUser(table, name, now, [{ map: "world", path: "EU/DE" }], now);
  noteResolverQuery(table, "late", NETWORK, 0);
  report("late", MINUTE);
  report("unknown", MINUTE);
  assert.equal(table.resolvers.size, 0);
  noteResolverQuery(table, "once", NETWORK, MINUTE);
  noteResolverQuery(table, "once", "198.51.100.0/24", MINUTE);
  report("once", MINUTE + 1);
  report("once", MINUTE + 2);
  const [resolver, ...others] = [...table.resolvers.values()];
  assert.deepEqual([resolver!.network, resolver!.users.size, others.length], [NETWORK, 1, 0]);
});

test("V3: memory has a bound", () => {
  const table = createResolvers();
  for (let i = 0; i < 10_050; i += 1) noteResolverQuery(table, `n${i}`, `net ${i}`, 0);
  assert.equal(table.names.size, 10_000);
  assert.ok(!table.names.has("n49") && table.names.has("n50"));
  for (let i = 0; i < 10_050; i += 1) {
    noteResolverQuery(table, `m${i}`, `net ${i}`, 1);
    noteResolverUser(table, `m${i}`, i, [{ map: "world", path: "EU/DE" }], 1);
  }
  assert.equal(table.resolvers.size, 10_000);
  const one = learned(times(500, "EU/DE"));
  assert.equal([...one.resolvers.values()][0]!.users.size, 64);
});
