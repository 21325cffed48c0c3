// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatRollout } from "../../../../src/features/cluster/rollout-text.ts";
import type { RolloutDocument } from "../../../../src/state/revision/documents.ts";

const rollout: RolloutDocument = {
  revision: 13,
  author: "ada",
  reason: "more",
  at: "2026-12-20T09:10:11.000Z",
  percent: 5,
  since: "2026-12-20T09:10:11.000Z",
  movedBy: "",
  why: "",
  stages: [5, 30, 100],
  stageSecs: 600,
  next: { percent: 30, inSecs: 3720 },
  obstacles: ["ns2 does not serve it yet"],
  servers: [
    {
      name: "ns1",
      percent: 5,
      guards: [
        { guard: "success", holds: true, text: "all passed" },
        { guard: "load", holds: false, text: "too much" },
      ],
    },
    { name: "ns2", percent: 0, guards: [] },
  ],
};

test("a rollout shows stage, obstacles and the guards of each server", () => {
  assert.equal(
    formatRollout(rollout, false),
    `Revision 13 is in force for 5 % of the clients since 2026-12-20 09:10:11Z.
30 % of the clients get it in 1h 2m at the earliest. To advance now, run \`azimuth rollout promote --after 5\`.
The rollout waits: ns2 does not serve it yet
SERVER  CLIENTS  GUARD    MEASURED
ns1         5 %  success  all passed
                 load     too much
ns2         0 %
`,
  );
});

test("it shows which policies differ, and that other changes wait", () => {
  const second = (...policies: readonly string[]): string | undefined =>
    formatRollout({ ...rollout, policies }, false).split("\n")[1];
  assert.equal(second("video", "www"), "Policies that it changes: video, www.");
  assert.match(second(..."abcdefg")!, /: a, b, c, d, e and 2 more\.$/);
  assert.match(second()!, /^It changes no steering, and only steering is rolled out in stages/);
});

test("the text states what the next stage is and when it begins", () => {
  const second = (next: RolloutDocument["next"]): string | undefined =>
    formatRollout({ ...rollout, next }, false).split("\n")[1];
  assert.equal(
    second(null),
    "It stays at this stage until you run `azimuth rollout promote --after 5`.",
  );
  assert.match(
    second({ percent: 100, inSecs: 59 })!,
    /^All clients get it in 59s at the earliest\./,
  );
  assert.match(
    second({ percent: 30, inSecs: 0 })!,
    /^30 % of the clients get it as soon as all servers and guards/,
  );
});
