// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { summaryText } from "../../../../../src/app/console/preview/words.ts";

test("the summary names the traffic and the fullest receiver, or else the regions", () => {
  const pop = (name: string, before: number, after: number) => ({
    pop: name,
    before: { fullRatio: before },
    after: { fullRatio: after },
  });
  const impact = {
    ...{ queriesPerSecond: 206, moved: { regions: 4, queriesPerSecond: 31 }, lost: { regions: 0 } },
    ...{ endpoints: [], pops: [pop("lhr", 2, 1.5), pop("waw", 0, 0.5), pop("fra", 0.6, 1.04)] },
  };
  assert.equal(
    summaryText(impact),
    "Moves 31 queries/s, 15 % of all; fra would be at 104 % of its capacity.",
  );
  const silent = { ...impact, queriesPerSecond: null, pops: [] };
  assert.equal(summaryText(silent), "Moves the clients of 4 regions.");
});
