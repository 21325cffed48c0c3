// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  eventsNear,
  groupEventsIntoMarks,
  transitionToChartEvent,
} from "../../../../../src/app/console/charts/marks.ts";

const event = (secs: number, kind: string, subject: string, from: string, to: string) =>
  transitionToChartEvent({
    at: new Date(1000 * secs).toISOString(),
    kind,
    subject,
    from,
    to,
    reason: "revision 7",
  });

test("changes that can move traffic are marked as events, and routine ones are not", () => {
  const texts = [
    event(0, "pop", "gru", "up", "down"),
    event(0, "forced", "pop:lhr", "draining", "auto"),
    event(0, "server", "configuration", "changed", "loaded"),
    event(0, "pop", "gru", "unknown", "up"),
    event(0, "zone", "example.org.", "loaded 1", "loaded 2"),
  ].map((one) => one?.text);
  assert.deepEqual(texts, [
    "POP gru is down",
    "Drain of POP lhr ends",
    "New configuration: revision 7",
    undefined,
    undefined,
  ]);
});

test("close events share a mark, with the severity of the worst", () => {
  const range = { from: 100, to: 700 };
  const events = [
    [50, "down"],
    [200, "up"],
    [205, "down"],
    [400, "up"],
  ].map(([secs, to]) => event(secs, "pop", "gru", "x", to));
  const marks = groupEventsIntoMarks(events, range);
  assert.deepEqual(
    marks.map(({ atSecs, tone }) => `${atSecs} ${tone}`),
    ["200 bad", "400 good"],
  );
  assert.deepEqual(
    [195, 300].map((secs) => eventsNear(marks, secs, range, 10).length),
    [2, 0],
  );
});
