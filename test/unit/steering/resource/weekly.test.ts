// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateWeeklyAt, parseWeekly } from "../../../../src/steering/resource/weekly.ts";

test("days and times are parsed in their common forms", () => {
  const rows: Record<string, [string, ...string[]]> = {
    "weekdays 18:00-23:00": ["01234", "1080-1380"],
    "Mon-Fri 18:00–23:00": ["01234", "1080-1380"],
    "monday, Wed 9:00-12:00, 13:00-17:30": ["02", "540-720", "780-1050"],
    "Fri - Mon 22:00 - 04:00": ["0456", "1320-1680"],
    "18:00-24:00": ["0123456", "1080-1440"],
    weekends: ["56", "0-1440"],
    "Su,Tu": ["16", "0-1440"],
  };
  for (const [text, [days, ...times]] of Object.entries(rows)) {
    const spans = parseWeekly(text);
    assert.ok(typeof spans !== "string", text);
    assert.deepEqual(
      spans.map((one) => [one.days.join(""), `${one.from}-${one.until}`]),
      times.map((time) => [days, time]),
      text,
    );
  }
});

test("an ambiguous schedule is refused with a remedy", () => {
  const rows: Record<string, RegExp> = {
    "": /is not like/,
    constructor: /constructor is not a day/,
    "T 18:00-23:00": /t is not a day: write Mon/,
    "Mo-We-Fr": /not a span of days/,
    "Montag 18:00-23:00": /not a day/,
    "Mon 18-23": /write it as 18:00-23:00/,
    "Mon 6pm-11pm": /write it as 18:00-23:00/,
    "Mon 18:00-18:00": /write 00:00-24:00/,
    "Mon 18:00-25:00": /has an invalid time/,
    "Mon 24:00-03:00": /has an invalid time/,
    "Mon 09:00-12:00, Tue 10:00-12:00": /write it as/,
  };
  for (const [text, wanted] of Object.entries(rows)) {
    const refusal = parseWeekly(text);
    assert.ok(typeof refusal === "string", text);
    assert.match(refusal, wanted);
  }
});

const look = (text: string, moment: string, timeZone = "Europe/Berlin") => {
  const spans = parseWeekly(text);
  assert.ok(typeof spans !== "string");
  const { isActive, nextAt } = evaluateWeeklyAt({ timeZone, spans }, Date.parse(moment));
  return `${isActive ? "on" : "off"} until ${new Date(nextAt).toISOString().slice(0, 16)}`;
};

test("a span begins and ends by wall-clock time, in summer and in winter", () => {
  // 2026-12-18 is a Friday.
  const evenings = "weekdays 18:00-23:00";
  assert.equal(look(evenings, "2026-12-18T16:59:59Z"), "off until 2026-12-18T17:00");
  assert.equal(look(evenings, "2026-12-18T17:00:00Z"), "on until 2026-12-18T22:00");
  assert.equal(look(evenings, "2026-12-18T22:00:00Z"), "off until 2026-12-21T17:00");
  assert.equal(look(evenings, "2026-07-17T16:00:00Z"), "on until 2026-07-17T21:00");
});

test("a night belongs to the day on which it begins", () => {
  const night = "Fri 22:00-04:00";
  assert.equal(look(night, "2026-12-19T02:59:00Z"), "on until 2026-12-19T03:00");
  assert.equal(look(night, "2026-12-18T02:00:00Z"), "off until 2026-12-18T21:00");
  assert.equal(look(night, "2026-12-19T03:00:00Z"), "off until 2026-12-25T21:00");
  // Clocks are set back in the night to Sunday: it lasts an hour longer.
  assert.equal(look("Sat 22:00-04:00", "2026-10-24T20:00:00Z"), "on until 2026-10-25T03:00");
});

test("a span that a clock skips as a whole does not take place", () => {
  assert.equal(look("Sun 02:10-02:50", "2026-03-29T00:59:00Z"), "off until 2026-04-05T00:10");
});

test("spans that touch or overlap are one", () => {
  assert.equal(look("Fri-Sun", "2026-12-19T12:00:00Z"), "on until 2026-12-20T23:00");
  const parts = "Fri 10:00-12:00, 12:00-14:00, 13:00-15:00";
  assert.equal(look(parts, "2026-12-18T11:00:00Z"), "on until 2026-12-18T14:00");
});

test("no span begins on omitted days, however many there are", () => {
  const spans = parseWeekly("Fri 22:00-04:00");
  assert.ok(typeof spans !== "string");
  const day = (date: string): number => Date.parse(date) / 86_400_000;
  const at = (moment: string, except: readonly number[]) => {
    const { isActive, nextAt } = evaluateWeeklyAt(
      { timeZone: "UTC", spans, except },
      Date.parse(moment),
    );
    return [isActive, new Date(nextAt).toISOString().slice(0, 10)];
  };
  const holidays = ["2026-12-25", "2027-01-01", "2027-01-08"].map(day);
  assert.deepEqual(at("2026-12-18T23:00Z", holidays), [true, "2026-12-19"]);
  assert.deepEqual(at("2026-12-25T23:00Z", holidays), [false, "2027-01-15"]);
});
