// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMoment } from "../../../../src/steering/resource/moment.ts";

test("dates and times are parsed in their common forms", () => {
  const rows = {
    "2026-12-31": "2026-12-31T00:00:00.000Z",
    "2026-12-31 18:00": "2026-12-31T18:00:00.000Z",
    "2026-12-31T18:00:30Z": "2026-12-31T18:00:30.000Z",
    "2026-12-31T18:00:30.123Z": "2026-12-31T18:00:30.000Z",
    "2026-12-31T18:00:30,123456789+01:00": "2026-12-31T17:00:30.000Z",
    "2026-12-31 18:00 UTC": "2026-12-31T18:00:00.000Z",
    "2026-12-31 18:00+01:00": "2026-12-31T17:00:00.000Z",
    " 2026-12-31T18:00:00-0530": "2026-12-31T23:30:00.000Z",
  };
  for (const [text, wanted] of Object.entries(rows)) {
    assert.equal(new Date(parseMoment(text)!).toISOString(), wanted, text);
  }
});

test("an invalid or ambiguous date is refused", () => {
  for (const text of [
    "",
    "31.12.2026",
    "03/04/2026",
    "2026-02-30",
    "2026-13-01",
    "2026-12-31 24:00",
  ]) {
    assert.equal(parseMoment(text), null, text);
  }
});

test("a time without a time zone is read in the given one", () => {
  const berlin = (text: string) => new Date(parseMoment(text, "Europe/Berlin")!).toISOString();
  assert.equal(berlin("2026-07-01 18:00"), "2026-07-01T16:00:00.000Z");
  assert.equal(berlin("2026-07-01 18:00Z"), "2026-07-01T18:00:00.000Z");
  assert.equal(berlin("2026-12-24"), "2026-12-23T23:00:00.000Z");
});
