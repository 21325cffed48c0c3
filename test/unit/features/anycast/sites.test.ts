// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { openSites } from "../../../../src/features/anycast/sites.ts";
import { parseListen } from "../../../../src/state/config/listen.ts";
import { freePort } from "../../../support/ports.ts";

test("a site counts the others that are announced, and none that is silent", async (t: TestContext) => {
  const ports = await Promise.all(["a", "b", "gone"].map(() => freePort()));
  const sites = ["a", "b", "gone"].map((name, i) => {
    const parsed = parseListen(`127.0.0.1:${ports[i]}`);
    assert.ok(typeof parsed !== "string");
    return { name, address: parsed[0]! };
  });
  let isAnnounced = true;
  const troubles: (string | null)[] = [];
  const note = (_: string, trouble: string | null): void => void troubles.push(trouble);
  const a = openSites({ sites }, "a", () => isAnnounced, note);
  const b = openSites({ sites }, "b", () => false, note);
  const earlier = openSites({ sites }, "a", () => false, note);
  t.after(() => [a, b, earlier].map((one) => one.close()));
  // A port that is not free yet is tried again.
  await earlier.listen();
  await a.listen();
  assert.match(troubles.at(-1) ?? "", /another program uses this address; stop it/);
  earlier.close();
  await Promise.all([a.listen(), b.listen()]);
  assert.deepEqual(troubles.slice(-2), [null, null]);
  assert.equal(await b.countAnnounced(), 1);
  assert.equal(await a.countAnnounced(), 0);
  isAnnounced = false;
  assert.equal(await b.countAnnounced(), 0);
  const alone = openSites({ sites: [] }, "a", () => true, note);
  assert.equal(await alone.countAnnounced(), Number.POSITIVE_INFINITY);
});
