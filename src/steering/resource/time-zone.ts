// SPDX-License-Identifier: Apache-2.0
/**
 * Converts local time to UNIX time, in any time zone with its daylight saving time.
 *
 * Twice a year the clock changes. A local time that is skipped means the moment of the change, and
 * one that occurs twice means the first of the two. So later times never lead to earlier moments.
 */
import { suggest } from "./suggest.ts";

const DAY_MS = 86_400_000;

/** By name: to make one costs as much as hundreds of its answers. */
const clocks = new Map<string, Intl.DateTimeFormat>();

/**
 * Abbreviations by the city that people mean. The library does not know them, or takes them for other
 * clocks: EST for those of Panama, which never change, and BST for those of Bangladesh.
 */
const cities: ReadonlyMap<string, string> = new Map(
  Object.entries({
    "America/New_York": "EST EDT ET",
    "America/Chicago": "CDT CT",
    "America/Denver": "MST MDT MT",
    "America/Los_Angeles": "PDT PT",
    "America/Anchorage": "AKST AKDT",
    "America/Halifax": "AST ADT",
    "America/St_Johns": "NST NDT",
    "America/Sao_Paulo": "BRT",
    "America/Argentina/Buenos_Aires": "ART",
    "Europe/London": "BST",
    "Europe/Lisbon": "WEST",
    "Europe/Berlin": "CEST MEZ MESZ MEST",
    "Europe/Helsinki": "EEST",
    "Europe/Moscow": "MSK",
    "Asia/Singapore": "SGT",
    "Asia/Hong_Kong": "HKT",
    "Asia/Seoul": "KST",
    "Australia/Sydney": "AEST AEDT AET",
    "Australia/Perth": "AWST",
    "Pacific/Auckland": "NZST NZDT",
    "Pacific/Pago_Pago": "SST",
  }).flatMap(([city, names]) => names.split(" ").map((name) => [name, city] as const)),
);

/** Why it cannot be used; null if it can. Any letter case will do, as for the library. */
export function timeZoneRefusal(name: string): string | null {
  const city = cities.get(name.toUpperCase());
  if (city !== undefined) return `${name} is ambiguous: write the name of a city, ${city}`;
  if (/^Etc\/GMT[+-]/i.test(name)) {
    return `${name} has its sign reversed: write a name such as Europe/Berlin, or UTC`;
  }
  try {
    clockOf(name);
    return null;
  } catch {
    const meant = meantZone(name);
    return meant === null
      ? "there is no such time zone: write a name such as Europe/Berlin, or UTC"
      : `there is no such time zone; did you mean ${meant}?`;
  }
}

/** By a city alone, or with a slip of typing. */
function meantZone(name: string): string | null {
  const zones = Intl.supportedValuesOf("timeZone");
  const end = `/${name.toLowerCase().replaceAll(" ", "_")}`;
  return zones.find((one) => one.toLowerCase().endsWith(end)) ?? suggest(name, zones);
}

/** What clocks show at a moment, as if it were UTC. Milliseconds. */
export function wallTime(unixMs: number, timeZone: string): number {
  if (timeZone === "UTC") return unixMs;
  const parts = new Map(
    clockOf(timeZone)
      .formatToParts(unixMs)
      .map(({ type, value }) => [type, Number(value)]),
  );
  const [year, month, day] = (["year", "month", "day"] as const).map((part) => parts.get(part)!);
  const [hour, minute, second] = (["hour", "minute", "second"] as const).map(
    (part) => parts.get(part)!,
  );
  const secs = hour! * 3600 + minute! * 60 + second!;
  return daysTo(year!, month!, day!) * DAY_MS + secs * 1000 + (unixMs % 1000);
}

/** The moment at which clocks show `wallMs`. */
export function momentAt(wallMs: number, timeZone: string): number {
  const offsetAt = (unixMs: number): number => wallTime(unixMs, timeZone) - unixMs;
  // Clocks are not set twice within two days.
  const [before, after] = [offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)];
  for (const offset of [before, after]) {
    if (offsetAt(wallMs - offset) === offset) return wallMs - offset;
  }
  let [early, late] = [wallMs - DAY_MS, wallMs + DAY_MS];
  while (late - early > 1) {
    const middle = Math.floor((early + late) / 2);
    if (offsetAt(middle) === before) early = middle;
    else late = middle;
  }
  return late;
}

/** Days since 1970. Years begin in March here, so that the leap day is the last of one. */
export function daysTo(year: number, month: number, day: number): number {
  const from = month > 2 ? year : year - 1;
  const monthDays = Math.floor((153 * ((month + 9) % 12) + 2) / 5);
  const leapDays = Math.floor(from / 4) - Math.floor(from / 100) + Math.floor(from / 400);
  return 365 * from + leapDays + monthDays + day - 1 - 719_468;
}

function clockOf(timeZone: string): Intl.DateTimeFormat {
  const known = clocks.get(timeZone);
  if (known !== undefined) return known;
  const parts = { year: "numeric", month: "numeric", day: "numeric" } as const;
  const time = { hour: "numeric", minute: "numeric", second: "numeric" } as const;
  const options = { ...parts, ...time, timeZone, hourCycle: "h23", calendar: "gregory" } as const;
  const clock = new Intl.DateTimeFormat("en-US", options);
  clocks.set(timeZone, clock);
  return clock;
}
