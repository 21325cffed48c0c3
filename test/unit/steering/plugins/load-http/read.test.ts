// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LoadQuery } from "../../../../../src/steering/health/types.ts";
import { headerAgeMs, readFigures } from "../../../../../src/steering/plugins/load-http/read.ts";

const query = (format: LoadQuery["format"], load: string, capacity = ""): LoadQuery => ({
  ...{ format, load, capacity, rate: false, tokenFile: "" },
});
const NOW = Date.UTC(2026, 11, 20, 12);
const read = (asked: LoadQuery, page: unknown, headerAge: number | null = null) =>
  readFigures(asked, typeof page === "string" ? page : JSON.stringify(page), NOW, headerAge);

test("an agent's report gives load, capacity, time and drain", () => {
  const report = {
    at: NOW - 300,
    draining: true,
    load: { requests: 812.5, connections: 40, slots: 64 },
    capacity: { requests: 2000 },
  };
  assert.deepEqual(read(query("agent", "requests"), report), {
    ...{ load: 812.5, capacity: 2000, ageMs: 300, draining: true },
  });
  assert.deepEqual(read(query("agent", "connections"), { ...report, at: "now", draining: 1 }), {
    ...{ load: 40, capacity: null, ageMs: null, draining: false },
  });
  const named = read(query("agent", "connections", "slots"), report);
  assert.equal(typeof named === "string" ? named : named.capacity, 64);
  assert.equal(read(query("agent", "cpu"), {}), "the page is not the report of an agent");
  assert.equal(read(query("agent", "cpu"), "[1]"), "the page is not the report of an agent");
  assert.equal(read(query("agent", "cpu"), "<html>"), "the page is not JSON");
});

test("JSON: a value is found by its path, also through lists and keys with dots", () => {
  const page = {
    connections: { active: 7, text: "7", list: [1], nothing: null, yes: true },
    pools: [{ busy: 3 }, { busy: 4 }],
    counters: { "MAIN.sess_conn": { value: 99 } },
    constructor: { name: 1 },
  };
  const loadOf = (path: string) => {
    const found = read(query("json", path), page);
    return typeof found === "string" ? found : found.load;
  };
  assert.equal(loadOf("connections.active"), 7);
  assert.equal(loadOf("pools.1.busy"), 4);
  assert.equal(loadOf("counters.MAIN.sess_conn.value"), 99);
  assert.equal(loadOf("connections.text"), "7");
  assert.equal(loadOf("connections.list"), "a list");
  assert.equal(loadOf("connections"), "a mapping");
  assert.equal(loadOf("connections.yes"), "true");
  assert.equal(loadOf("pools.length"), 2);
  for (const none of ["connections.nothing", "connections.idle", "toString", "."]) {
    assert.equal(loadOf(none), null, none);
  }
  const both = read(query("json", "connections.active", "pools.0.busy"), page, 2000);
  assert.deepEqual(both, { load: 7, capacity: 3, ageMs: 2000, draining: false });
});

test("Prometheus: load and capacity are found by their selectors, with their timestamp", () => {
  const page = 'busy{pool="a"} 5\nbusy{pool="b"} 6\nslots 40\nold 1 1395066363000\n';
  assert.deepEqual(read(query("prometheus", 'busy{pool="b"}', "slots"), page), {
    ...{ load: 6, capacity: 40, ageMs: null, draining: false },
  });
  assert.deepEqual(read(query("prometheus", "old"), page, 5), {
    ...{ load: 1, capacity: null, ageMs: NOW - 1_395_066_363_000, draining: false },
  });
  assert.deepEqual(read(query("prometheus", "idle"), page), {
    ...{ load: null, capacity: null, ageMs: null, draining: false },
  });
});

test("the age of a file is the one that its server reports", () => {
  const at = (secs: number) => new Date(NOW + secs * 1000).toUTCString();
  assert.equal(headerAgeMs({}, NOW), null);
  assert.equal(headerAgeMs({ date: at(0) }, NOW), null);
  assert.equal(headerAgeMs({ "last-modified": at(-30) }, NOW), 30_000);
  // The clock of the server is an hour slow, which does not matter.
  const slow = { date: at(-3600), "last-modified": at(-3610) };
  assert.equal(headerAgeMs(slow, NOW), 10_000);
  assert.equal(headerAgeMs({ "last-modified": at(5), date: at(0) }, NOW), 0);
});
