// SPDX-License-Identifier: Apache-2.0
/**
 * Parses and evaluates weekly schedules: `weekdays 18:00-23:00`, `Mon, Wed 09:00-12:00`, `Fri-Sun`.
 * Ambiguous times are refused, with a suggestion.
 *
 * A span belongs to the day on which it begins: `Fri 22:00-04:00` ends on Saturday.
 */
import { unixToWallTime, wallTimeToUnix } from "./time-zone.ts";
import type { Weekly } from "./types.ts";

type Span = Weekly["spans"][number];

const DAYS = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const GROUPS: ReadonlyMap<string, readonly number[]> = new Map([
  ["daily", [0, 1, 2, 3, 4, 5, 6]],
  ["weekdays", [0, 1, 2, 3, 4]],
  ["weekends", [5, 6]],
]);
const MINUTE_MS = 60_000;
const DAY_MINUTES = 1440;
const DAY_MS = DAY_MINUTES * MINUTE_MS;

/** Returns the spans of a text, or an error message. */
export function parseWeekly(text: string): readonly Span[] | string {
  const match = /^([a-z][a-z ,\u2013-]*?)? ?(\d.*)?$/i.exec(text.trim().replace(/\s+/g, " "));
  if (match === null || text.trim() === "") return `${text} is not like "Mon-Fri 18:00-23:00"`;

  const days = parseDays(match[1] ?? "daily");
  if (typeof days === "string") return days;

  const times = (match[2] ?? "00:00-24:00").split(",").map((part) => parseTimes(part.trim()));
  const refusal = times.find((time) => typeof time === "string");
  if (refusal !== undefined) return refusal as string;
  return times.map((time) => ({ days, ...(time as Pick<Span, "from" | "until">) }));
}

function parseDays(text: string): readonly number[] | string {
  const days = new Set<number>();
  for (const part of text.toLowerCase().split(",")) {
    const group = GROUPS.get(part.trim());
    const ends = part.split(/[-\u2013]/).map((name) => parseDay(name.trim()));
    const error = ends.find((end) => typeof end === "string");
    if (group === undefined && (error !== undefined || ends.length > 2)) {
      return String(error ?? `${part.trim()} is not a span of days such as Mon-Fri`);
    }

    const [first, last = first] = ends as number[];
    const count = ((last! - first! + 7) % 7) + 1;
    const partDays = group ?? Array.from({ length: count }, (_, i) => (first! + i) % 7);
    for (const day of partDays) days.add(day);
  }
  return [...days].sort();
}

/** Returns 0 for Monday, or an error message. Two letters suffice; one would be ambiguous. */
function parseDay(name: string): number | string {
  const day = name.length < 2 ? -1 : DAYS.findIndex((dayName) => dayName.startsWith(name));
  return day >= 0
    ? day
    : `${name} is not a day: write Mon, Tue, Wed, Thu, Fri, Sat, Sun, weekdays, weekends or daily`;
}

function parseTimes(text: string): Pick<Span, "from" | "until"> | string {
  const match = /^(\d{1,2}):(\d{2})\s*[-\u2013]\s*(\d{1,2}):(\d{2})$/.exec(text);
  if (match === null) return `${text} is not a span of times: write it as 18:00-23:00`;

  const [fromHour, fromMinute, untilHour, untilMinute] = match.slice(1).map(Number);
  const [from, until] = [fromHour! * 60 + fromMinute!, untilHour! * 60 + untilMinute!];
  if (fromMinute! > 59 || untilMinute! > 59 || from >= DAY_MINUTES || until > DAY_MINUTES) {
    return `${text} has an invalid time`;
  }

  if (from === until) return `${text} begins when it ends: write 00:00-24:00 for a whole day`;
  return { from, until: until < from ? until + DAY_MINUTES : until };
}

/** Returns whether a moment is in one of the spans, and when that changes next. */
export function evaluateWeeklyAt(
  { timeZone, spans, except = [] }: Weekly,
  unixMs: number,
): { readonly isActive: boolean; readonly nextAt: number } {
  const today = Math.floor(unixToWallTime(unixMs, timeZone) / DAY_MS);
  const intervals: [number, number][] = [];
  // Collect the intervals from yesterday to eight days ahead, and further if exceptions hide the
  // next one.
  const hasLookedFarEnough = (day: number): boolean =>
    day > today + 8 + 7 * except.length ||
    (day > today + 8 && intervals.some(([start]) => start > unixMs));

  for (let day = today - 1; !hasLookedFarEnough(day); day += 1) {
    if (except.includes(day)) continue;
    // 1970 began on a Thursday.
    const weekday = (((day + 3) % 7) + 7) % 7;
    for (const { days, from, until } of spans) {
      if (!days.includes(weekday)) continue;
      const [start, end] = [from, until].map((minutes) =>
        wallTimeToUnix(day * DAY_MS + minutes * MINUTE_MS, timeZone),
      );
      intervals.push([start!, end!]);
    }
  }

  intervals.sort(([a], [b]) => a - b);
  let endsAt = unixMs;
  // Spans that touch or overlap count as one.
  for (const [start, end] of intervals) if (start <= endsAt) endsAt = Math.max(endsAt, end);
  if (endsAt > unixMs) return { isActive: true, nextAt: endsAt };

  const next = intervals.find(([start, end]) => start > unixMs && end > start);
  return { isActive: false, nextAt: next?.[0] ?? Number.POSITIVE_INFINITY };
}
