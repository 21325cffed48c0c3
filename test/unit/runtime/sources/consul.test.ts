// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { watchConsul } from "../../../../src/runtime/sources/consul.ts";
import { consulLookup, record, serve } from "../../../support/steering/sources.ts";

type Reply = readonly [ids: string, index: number, headers?: object];

/** Gives these replies in turn, and then blocks. An id is one letter. */
async function run(t: TestContext, replies: readonly Reply[], more = {}) {
  const queries: string[] = [];
  const url = await serve(t, ({ pathname, search }, response) => {
    if (pathname !== "/v1/health/service/web") return response.writeHead(404).end();
    const [ids, index, headers] = replies[queries.push(search) - 1] ?? [];
    if (ids === undefined) return null;
    const list = [...ids].map((ID) => ({
      Node: { Node: "n", Address: "192.0.2.1" },
      Service: { ID },
    }));
    return response
      .writeHead(200, { "x-consul-index": index, ...headers })
      .end(JSON.stringify(list));
  });
  const seen = record(t, watchConsul, consulLookup(url, more));
  await seen.until(() => queries.length > replies.length);
  return { seen, queries };
}

describe("Consul", { concurrency: true }, () => {
  test("each query waits for the index of the last reply, which is at least 1", async (t) => {
    const more = { datacenter: "eu", namespace: "ns", tags: ["x", "y"], staleMaxMs: 0 };
    const { seen, queries } = await run(
      t,
      [
        ["a", 0],
        ["ab", 7],
      ],
      more,
    );
    assert.deepEqual(seen.history, ["a.n", "a.n b.n"]);
    const waits = ["", "&index=1&wait=30000ms", "&index=7&wait=30000ms"];
    assert.deepEqual(
      queries,
      waits.map((wait) => `?dc=eu&ns=ns&leader=true${wait}&tag=x&tag=y`),
    );
  });

  const doubts: Readonly<Record<string, Reply>> = {
    "a lower index": ["x", 3],
    "an old reply": ["x", 10, { "x-consul-lastcontact": 5001 }],
    "a reply without a leader": ["x", 10, { "x-consul-knownleader": "false" }],
    "an empty list": ["", 10],
  };
  for (const [name, doubt] of Object.entries(doubts)) {
    test(`C1: after ${name} the leader decides`, async (t) => {
      const { seen, queries } = await run(t, [["a", 9], doubt, ["b", 4]]);
      assert.deepEqual(seen.history, ["a.n", "b.n"]);
      assert.deepEqual(queries.slice(2), ["?leader=true", "?stale=true&index=4&wait=30000ms"]);
    });
  }

  // The headers of Consul 1.10 and later.
  const streamed = { "x-consul-query-backend": "streaming", "x-consul-knownleader": "false" };

  test("C3: a streamed change is taken, and the leader confirms a list that stands still", async (t) => {
    const { seen, queries } = await run(t, [
      ["a", 1],
      ["ab", 2, streamed],
      ["ab", 2, streamed],
      ["c", 5],
    ]);
    assert.deepEqual(seen.history, ["a.n", "a.n b.n", "c.n"]);
    assert.deepEqual(queries.slice(3), ["?leader=true", "?stale=true&index=5&wait=30000ms"]);
  });

  test("C3: with staleMaxSecs 0 the leader confirms a streamed change", async (t) => {
    const replies: Reply[] = [
      ["a", 1],
      ["x", 7, streamed],
      ["b", 6],
    ];
    const { seen, queries } = await run(t, replies, { staleMaxMs: 0 });
    assert.deepEqual(seen.history, ["a.n", "b.n"]);
    assert.deepEqual(queries.slice(2), ["?leader=true", "?leader=true&index=7&wait=30000ms"]);
  });

  test("C2: a filtered list is a warning, and a failure if it is empty", async (t) => {
    const filtered = { "x-consul-results-filtered-by-acls": "true" };
    const { seen, queries } = await run(
      t,
      [
        ["a", 1, filtered],
        ["", 2, filtered],
      ],
      { staleMaxMs: 0 },
    );
    assert.deepEqual(seen.history, ["a.n", "!"]);
    assert.match(seen.warning!, /ACLs hide instances/);
    assert.match(seen.failure!, /tokenFile is needed, with a token that may read service "web"/);
    assert.equal(queries[2], "?leader=true");
  });
});
