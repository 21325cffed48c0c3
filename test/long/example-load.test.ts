// SPDX-License-Identifier: Apache-2.0
/** `npm run example:load`: twelve machines whose reported load follows the answers that clients get. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/daemon.ts";
import { portInUse, runScript } from "../support/example.ts";

test("an overloaded POP gives clients to the next ones, and none is overloaded afterwards", {
  skip: await portInUse([5320, 8320]),
}, async (t) => {
  const { child, said, ended } = runScript("example:load");
  t.after(() => child.kill("SIGKILL"));
  /** How full each POP is, by line of the table. */
  const table = (): Record<string, number>[] =>
    said()
      .split("\n")
      .filter((line) => /^fra +\d/.test(line))
      .map((line) =>
        Object.fromEntries(
          [...line.matchAll(/(\w{3}) +(\d+) %/g)].map(([, pop, full]) => [pop, Number(full)]),
        ),
      );
  const isBelow = (most: number) => (row: Record<string, number>) =>
    Object.values(row).every((full) => full <= most) && row["fra"]! > 50;
  await until("Frankfurt is too full", () => table().some(({ fra }) => fra! > 110));
  await until("it gives clients away", () => table().some(isBelow(85)));
  child.stdin.write("quit\n");
  assert.equal(await ended, 0);
});
