// SPDX-License-Identifier: Apache-2.0
/**
 * Converts between local (*wall*) time and UNIX time in any time zone, with daylight saving time,
 * and validates the names of time zones.
 *
 * When the clock changes, a local time that is skipped means the moment of the change, and one that
 * occurs twice means the first of the two. So a later local time never gives an earlier moment.
 */
import { suggest } from "./suggest.ts";

const DAY_MS = 86_400_000;

/** Formatters by time zone. Creating one costs as much as hundreds of conversions. */
const clocks = new Map<string, Intl.DateTimeFormat>();

/**
 * The time zone that people mean by each abbreviation. `Intl` does not know these, or takes them
 * for other zones: EST for Panama, which has no daylight saving time, and BST for Bangladesh.
 */
const zonesByAbbreviation: ReadonlyMap<string, string> = new Map(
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

/** Returns why the name cannot be used, or null if it can. Like `Intl`, it ignores letter case. */
export function timeZoneRefusal(name: string): string | null {
  const city = zonesByAbbreviation.get(name.toUpperCase());
  if (city !== undefined) return `${name} is ambiguous: write the name of a city, ${city}`;
  if (/^Etc\/GMT[+-]/i.test(name)) {
    return `${name} has its sign reversed: write a name such as Europe/Berlin, or UTC`;
  }

  try {
    getFormatter(name);
    return null;
  } catch {
    const suggestion = suggestZone(name);
    return suggestion === null
      ? "there is no such time zone: write a name such as Europe/Berlin, or UTC"
      : `there is no such time zone; did you mean ${suggestion}?`;
  }
}

/** Suggests a time zone for a bare city name or a typo. */
function suggestZone(name: string): string | null {
  const zones = Intl.supportedValuesOf("timeZone");
  const suffix = `/${name.toLowerCase().replaceAll(" ", "_")}`;
  return zones.find((zone) => zone.toLowerCase().endsWith(suffix)) ?? suggest(name, zones);
}

/** Returns the local time at a moment, in milliseconds as if it were UTC. */
export function unixToWallTime(unixMs: number, timeZone: string): number {
  if (timeZone === "UTC") return unixMs;

  const parts = new Map(
    getFormatter(timeZone)
      .formatToParts(unixMs)
      .map(({ type, value }) => [type, Number(value)]),
  );
  const [year, month, day] = (["year", "month", "day"] as const).map((part) => parts.get(part)!);
  const [hour, minute, second] = (["hour", "minute", "second"] as const).map(
    (part) => parts.get(part)!,
  );

  const secs = hour! * 3600 + minute! * 60 + second!;
  return daysSinceEpoch(year!, month!, day!) * DAY_MS + secs * 1000 + (unixMs % 1000);
}

/** Returns the UNIX time at which the local time is `wallMs`. */
export function wallTimeToUnix(wallMs: number, timeZone: string): number {
  const offsetAt = (unixMs: number): number => unixToWallTime(unixMs, timeZone) - unixMs;
  // The offset is assumed to change at most once within two days.
  const [before, after] = [offsetAt(wallMs - DAY_MS), offsetAt(wallMs + DAY_MS)];
  for (const offset of [before, after]) {
    if (offsetAt(wallMs - offset) === offset) return wallMs - offset;
  }

  // The local time was skipped. Find the moment of the change by bisection.
  let [early, late] = [wallMs - DAY_MS, wallMs + DAY_MS];
  while (late - early > 1) {
    const middle = Math.floor((early + late) / 2);
    if (offsetAt(middle) === before) early = middle;
    else late = middle;
  }
  return late;
}

/** Days since 1970. Years begin in March here, so that the leap day is the last day of a year. */
export function daysSinceEpoch(year: number, month: number, day: number): number {
  const marchYear = month > 2 ? year : year - 1;
  const monthDays = Math.floor((153 * ((month + 9) % 12) + 2) / 5);
  const leapDays =
    Math.floor(marchYear / 4) - Math.floor(marchYear / 100) + Math.floor(marchYear / 400);
  return 365 * marchYear + leapDays + monthDays + day - 1 - 719_468;
}

function getFormatter(timeZone: string): Intl.DateTimeFormat {
  const cached = clocks.get(timeZone);
  if (cached !== undefined) return cached;

  const parts = { year: "numeric", month: "numeric", day: "numeric" } as const;
  const time = { hour: "numeric", minute: "numeric", second: "numeric" } as const;
  const options = { ...parts, ...time, timeZone, hourCycle: "h23", calendar: "gregory" } as const;
  const clock = new Intl.DateTimeFormat("en-US", options);
  clocks.set(timeZone, clock);
  return clock;
}
