// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  timeZoneRefusal,
  unixToWallTime,
  wallTimeToUnix,
} from "../../../../src/steering/resource/time-zone.ts";

const at = (wall: string, zone: string): string =>
  new Date(wallTimeToUnix(Date.parse(`${wall}Z`), zone)).toISOString().slice(0, 19);

test("the same wall-clock time is a different instant in summer", () => {
  assert.equal(at("2026-01-15T18:00:00", "Europe/Berlin"), "2026-01-15T17:00:00");
  assert.equal(at("2026-07-15T18:00:00", "Europe/Berlin"), "2026-07-15T16:00:00");
  assert.equal(at("2026-07-15T18:00:00", "Asia/Kolkata"), "2026-07-15T12:30:00");
  assert.equal(at("2026-07-15T18:00:00", "UTC"), "2026-07-15T18:00:00");
});

test("a skipped time maps to the clock change, and a repeated time to its first occurrence", () => {
  // 2026-03-29 at 02:00 clocks in Berlin go to 03:00, and on 2026-10-25 from 03:00 back to 02:00.
  assert.equal(at("2026-03-29T02:30:00", "Europe/Berlin"), "2026-03-29T01:00:00");
  assert.equal(at("2026-03-29T03:00:00", "Europe/Berlin"), "2026-03-29T01:00:00");
  assert.equal(at("2026-10-25T02:30:00", "Europe/Berlin"), "2026-10-25T00:30:00");
  assert.equal(at("2026-10-25T03:00:00", "Europe/Berlin"), "2026-10-25T02:00:00");
  // Lord Howe Island changes by half an hour.
  assert.equal(at("2026-10-04T02:15:00", "Australia/Lord_Howe"), "2026-10-03T15:30:00");
});

test("conversion round-trips for every hour of a year, except repeated hours", () => {
  for (const zone of ["America/New_York", "Pacific/Chatham"]) {
    let twice = 0;
    for (let hour = 0; hour < 8760; hour += 1) {
      const moment = Date.UTC(2026, 0, 1, hour);
      const back = wallTimeToUnix(unixToWallTime(moment, zone), zone);
      if (back !== moment) twice += 1;
      assert.ok(back <= moment && moment - back <= 3_600_000, `${zone} ${hour}`);
    }
    assert.ok(twice <= 1, `${zone} ${twice}`);
  }
});

test("a name is taken as the time zone database has it, in any letter case", () => {
  const names = ["UTC", "utc", "GMT", "Europe/Berlin", "europe/berlin", "CET", "cet", "EST5EDT"];
  for (const name of [...names, "Japan", "+01:00", "America/Argentina/Buenos_Aires"]) {
    assert.equal(timeZoneRefusal(name), null, name);
  }
  assert.equal(at("2026-07-15T18:00:00", "CET"), "2026-07-15T16:00:00");
});

test("a misleading or unknown time zone name is refused with a better one", () => {
  const better: Readonly<Record<string, string>> = {
    EST: "America/New_York",
    bst: "Europe/London",
    CEST: "Europe/Berlin",
    Berlin: "Europe/Berlin",
    "new york": "America/New_York",
    "Europe/Berln": "Europe/Berlin",
    "Etc/GMT+5": "Europe/Berlin",
    "UTC+1": "Europe/Berlin",
    local: "Europe/Berlin",
    "": "Europe/Berlin",
  };
  for (const [name, city] of Object.entries(better)) {
    assert.ok(timeZoneRefusal(name)?.includes(city), `${name}: ${timeZoneRefusal(name)}`);
  }
});
