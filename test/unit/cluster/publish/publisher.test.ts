// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { StateTable } from "../../../../src/cluster/follow/frames.ts";
import { createStatePublisher } from "../../../../src/cluster/publish/publisher.ts";

const beliefs = (statuses: string) => ({ digest: "1-a", statuses, loads: null });

test("the leader publishes every second, early after a change, and numbers the tables", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const pass = (ms: number): void => {
    for (let i = 0; i < ms; i += 50) {
      now += 50;
      t.mock.timers.tick(50);
    }
  };
  let term: number | null = 1;
  const [sent, published]: [StateTable[], StateTable[]] = [[], []];
  const publisher = createStatePublisher({
    readLeadership: () => (term === null ? null : { revision: 4, term }),
    sendAll: (table) => sent.push(table),
    publish: (table) => published.push(table),
  });
  t.after(publisher.close);
  pass(2000);
  assert.equal(sent.length, 0, "it believes nothing yet");
  publisher.change(beliefs("u"));
  pass(50);
  publisher.change(beliefs("d"));
  publisher.change(beliefs("u"));
  publisher.change(beliefs("d"));
  pass(100);
  assert.equal(sent.length, 1);
  pass(100);
  assert.deepEqual(
    sent.map((table) => table.beliefs.statuses),
    ["u", "d"],
  );
  const places = ["EU", "default"];
  publisher.change({ ...beliefs("d"), regions: { places, divided: [] } });
  pass(200);
  assert.deepEqual(sent[2]?.beliefs.regions?.places, places, "of single regions, too");
  pass(3800);
  assert.ok(sent.length >= 5 && sent.length <= 6, `${sent.length}`);
  assert.deepEqual(published, sent);
  assert.deepEqual(
    published.map(({ generation }) => generation.tick),
    sent.map((_, i) => i + 1),
  );

  // Another one leads now: its tables are passed on, and an old one that was late is not.
  term = null;
  const before = sent.length;
  const other = { generation: { revision: 4, term: 2, tick: 1 }, beliefs: beliefs("u") };
  publisher.take(other);
  publisher.take(sent[0]!);
  pass(3000);
  assert.equal(sent.length, before);
  assert.equal(published.at(-1), other);
  assert.equal(published.length, before + 1);
});
