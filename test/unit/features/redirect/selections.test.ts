// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { rememberSelections } from "../../../../src/features/redirect/selections.ts";

test("C1: a decision is kept for its TTL, and no longer than table and plans", () => {
  let [decisions, version, atMs] = [0, 1, 0];
  const select = rememberSelections({
    select(name, client) {
      decisions += 1;
      return name === "plain" ? null : { name, client, ttlSecs: 30, epoch: version, endpoints: [] };
    },
    version: () => version,
    now: () => atMs,
  });
  const ask = (client = "192.0.2.1", type = "") => {
    const before = decisions;
    assert.equal(select("www", client, type)!.client, client);
    return decisions > before ? "decided" : "remembered";
  };
  assert.deepEqual(
    [ask(), ask(), ask("192.0.2.2"), ask("192.0.2.1", "SRV"), ask()],
    [...["decided", "remembered", "decided", "decided", "remembered"]],
  );
  version = 2;
  assert.deepEqual([ask(), ask()], ["decided", "remembered"]);
  atMs = 30_000;
  assert.deepEqual([ask(), ask()], ["decided", "remembered"]);
  assert.equal(select("plain", "192.0.2.1", ""), null);
});

test("C2: the least recently used decision is evicted first", () => {
  const decided: string[] = [];
  const select = rememberSelections({
    select(name, client) {
      decided.push(client);
      return { name, client, ttlSecs: 30, epoch: 1, endpoints: [] };
    },
    version: () => 1,
    now: () => 0,
  });
  for (let i = 0; i < 10_000; i += 1) select("www", String(i), "");
  select("www", "0", "");
  select("www", "new", "");
  decided.length = 0;
  for (const client of ["0", "new", "1"]) select("www", client, "");
  assert.deepEqual(decided, ["1"]);
});
