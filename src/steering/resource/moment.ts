// SPDX-License-Identifier: Apache-2.0
/**
 * Parses points in time as operators write them: `2026-12-31`, `2026-12-31 18:00`,
 * `2026-12-31T18:00:00+01:00`. Without a time zone the time is UTC, since the servers of a cluster
 * may be in different zones. Other orders of day and month are refused: 03/04 is ambiguous.
 * Fractions of a second, as in logs and `azimuth transitions`, are dropped.
 */
import { daysSinceEpoch, wallTimeToUnix } from "./time-zone.ts";

const MOMENT =
  /^(\d{4})-(\d{2})-(\d{2})(?:[Tt ](\d{2}):(\d{2})(?::(\d{2})(?:[.,]\d+)?)? ?(?:([Zz]|UTC)|([+-])(\d{2}):?(\d{2}))?)?$/;

const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/**
 * Returns UNIX time in milliseconds, or null if the text is invalid. `timeZone` applies if the text
 * has none.
 */
export function parseMoment(text: string, timeZone = "UTC"): number | null {
  const match = MOMENT.exec(text.trim());
  if (match === null) return null;

  const [year, month, day, hour, minute, second] = match
    .slice(1, 7)
    .map((part) => Number(part ?? 0));
  const isLeap = (year! % 4 === 0 && year! % 100 !== 0) || year! % 400 === 0;
  const daysInMonth = month === 2 && isLeap ? 29 : (MONTH_DAYS[month! - 1] ?? 0);
  if (day! < 1 || day! > daysInMonth || hour! > 23 || minute! > 59 || second! > 59) return null;

  const wallClockMs =
    (daysSinceEpoch(year!, month!, day!) * 86_400 + hour! * 3600 + minute! * 60 + second!) * 1000;
  const [utc, sign, hours, minutes] = match.slice(7);
  if (utc === undefined && sign === undefined) return wallTimeToUnix(wallClockMs, timeZone);
  const offsetMs = (Number(hours ?? 0) * 60 + Number(minutes ?? 0)) * 60_000;
  return sign === "-" ? wallClockMs + offsetMs : wallClockMs - offsetMs;
}
