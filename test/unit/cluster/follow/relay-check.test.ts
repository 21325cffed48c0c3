// SPDX-License-Identifier: Apache-2.0
/** When relays are checked; `sources.test.ts` returns to one over TLS. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FollowLinkOptions } from "../../../../src/cluster/follow/link.ts";
import { createRelayCheck } from "../../../../src/cluster/follow/relay-check.ts";

test("relays are checked in turn, with longer and longer pauses, until one has a newer state", (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  t.mock.method(Math, "random", () => 0.5);
  const opened: string[] = [];
  const found: number[] = [];
  let open = 0;
  let handlers: Pick<FollowLinkOptions, "onFrame" | "onEnd"> | null = null;
  const relays = ["r1", "r2"].map((name, i) => {
    return {
      name,
      address: { family: 4, address: "192.0.2.1", port: i + 1, every: false },
    } as const;
  });
  const check = createRelayCheck({
    relays,
    newerThanNow: () => (frame) => frame.kind === "files",
    onFound: (at) => found.push(at),
    open({ name }, given) {
      opened.push(`${name} ${now / 1000}`);
      handlers = given;
      open += 1;
      const close = (): void => void (open -= 1);
      const unused = { ask: async () => null, report: () => {}, isOpen: () => true };
      return { server: name, ...unused, close };
    },
  });
  const pass = (secs: number, isAway = true): void => {
    for (const end = now + secs * 1000; now < end; now += 250) check.poll(isAway);
  };
  pass(60, false);
  assert.deepEqual(opened, []);
  // One that refuses is asked again like one that has nothing newer.
  pass(5);
  assert.equal(open, 1);
  handlers!.onEnd("refused");
  pass(120);
  const times = opened.map((one) => Number(one.split(" ")[1]));
  const pauses = times.slice(1).map((one, i) => Math.round(one - times[i]!));
  assert.ok(
    pauses.every((one, i) => one >= (pauses[i - 1] ?? 0)),
    pauses.join(),
  );
  assert.deepEqual(new Set(opened.map((one) => one.split(" ")[0])), new Set(["r1", "r2"]));

  while (open === 0) pass(1);
  handlers!.onFrame({ kind: "files", files: [] });
  assert.deepEqual([found.length, open], [1, 0]);
  pass(60, false);
  assert.equal(open, 0);
});
