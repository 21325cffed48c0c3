// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildGroupHeadline,
  groupChangesByCause,
  isProblem,
} from "../../../../../src/app/console/activity/groups.ts";

/** Each line is `seconds kind subject from to`. */
function rowsOf(...lines: string[]): string[] {
  const changes = lines.map((line, i) => {
    const [secs, kind, subject, from, ...state] = line.split(" ");
    const to = state.join(" ");
    return {
      sequence: i + 1,
      at: "",
      atMs: 1000 * Number(secs),
      kind,
      subject,
      from,
      to,
      reason: "",
    };
  });
  return groupChangesByCause(changes).map((group) => {
    const { title, state } = buildGroupHeadline(group);
    return `${title} ${state} ${group.length}${isProblem(group) ? "!" : ""}`;
  });
}

test("a POP that fails machine by machine is one row, and the next POP another", () => {
  const rows = rowsOf(
    ...["1 endpoint w/g1 up down", "1 pop gru up degraded", "2 zone a. loading loaded"],
    ...[
      "3 endpoint w/g2 up down",
      "5 endpoint w/g3 up down",
      "5 pop gru degraded down",
      "5 policy w normal degraded",
    ],
    ...[
      "6 endpoint w/f1 up down",
      "6 pop fra up degraded",
      "7 endpoint w/f1 down up",
      "7 pop fra degraded up",
    ],
  );
  assert.deepEqual(rows, [
    "POP fra up 2",
    "POP fra degraded 2!",
    "Zone a loaded 1",
    "POP gru down 6!",
  ]);
});

test("a drain is shown as a problem only if no endpoint is left", () => {
  const drain = [
    "1 forced pop:lhr auto draining",
    "1 endpoint w/l1 up draining",
    "1 pop lhr up draining",
  ];
  assert.deepEqual(rowsOf(...drain, "1 forced pop:lhr draining auto"), [
    "POP lhr drain ended 1",
    "POP lhr drained 3",
  ]);
  assert.deepEqual(rowsOf(...drain, "1 policy w normal all-down"), ["POP lhr drained 4!"]);
});

test("many zones with the same transition are one row", () => {
  const zones = [1, 2, 3, 4, 5].map((i) => `${i} zone z${i}. loaded stale ${i}`);
  assert.deepEqual(rowsOf(...zones), ["Zones z1, z2, z3 and 2 more stale 5!"]);
});

test("POPs that fail together are one row", () => {
  const rows = rowsOf(
    ...["1 endpoint w/g1 up down", "1 pop gru up degraded"],
    ...["1.5 endpoint w/f1 up down", "1.5 pop fra up degraded"],
    ...["2 endpoint w/g2 up down", "2 pop gru degraded down"],
    ...["3 endpoint w/f2 up down", "3 pop fra degraded down"],
  );
  assert.deepEqual(rows, ["POPs gru, fra down 8!"]);
});
