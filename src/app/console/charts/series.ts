// SPDX-License-Identifier: Apache-2.0
/**
 * Turns the traffic history from the API into the series (lines) of the charts, and chooses their
 * colours and scales.
 */
import type { TrafficDocument } from "../../../state/documents/documents.ts";

export interface Series {
  readonly name: string;
  /** The name of a CSS variable of the theme. */
  readonly colour: string;
  /** One for each time; null is a gap. */
  readonly values: readonly (number | null)[];
}

/** UNIX times in seconds. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

/** The theme has the colours `--series-0` to `--series-9`. */
const COLOUR_COUNT = 10;
const TYPES_MAX = 6;
/**
 * The name of the series that sums the rest. It cannot clash with a POP, because ids have no
 * spaces.
 */
const OTHERS = "all others";
/** The shortest time axis, which applies when a server has just started. */
const RANGE_MIN_SECS = 180;

const CODE_COLOURS: Readonly<Record<string, string>> = {
  NOERROR: "--good-fill",
  NXDOMAIN: "--series-0",
  REFUSED: "--warn-fill",
  SERVFAIL: "--bad-fill",
  FORMERR: "--series-3",
  NOTIMP: "--series-7",
  YXDOMAIN: "--series-6",
  BADVERS: "--series-9",
  BADCOOKIE: "--series-4",
};

const rateFormat = new Intl.NumberFormat("en", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

/** Formats a rate with three significant digits, so that a small rate does not look like zero. */
export const perSecondText = (rate: number): string => `${rateFormat.format(rate)}/s`;

/** In `column`, the API marks a missing value by a negative number. */
export function columnToSeries(name: string, colour: string, column: readonly number[]): Series {
  return { name, colour, values: column.map((value) => (value < 0 ? null : value)) };
}

/**
 * Gives each name a colour of its own, as far as there are colours. `colours` keeps the assignments
 * between calls, so a line keeps its colour while others come and go. The order of the names does
 * not matter.
 */
export function assignColours(colours: Map<string, number>, names: readonly string[]): void {
  const taken = new Set<number>();
  // First, each name that has a colour claims it in `taken`. Left over are new names, and those
  // whose colour an earlier name has claimed.
  const uncoloured = names.toSorted().filter((name) => {
    const known = colours.get(name);
    // The size stays the same if an earlier name has taken this colour.
    return known === undefined || taken.size === taken.add(known).size;
  });

  for (const name of uncoloured) {
    let colour = 0;
    while (taken.has(colour) && colour < COLOUR_COUNT - 1) colour += 1;
    taken.add(colour);
    colours.set(name, colour);
  }
}

type NamedColumns = TrafficDocument["pops"];

function buildSeriesWithOthers(
  named: NamedColumns,
  others: readonly number[],
  colours: Map<string, number>,
): Series[] {
  assignColours(
    colours,
    named.map(({ name }) => name),
  );
  const namedSeries = named.map((column) =>
    columnToSeries(column.name, `--series-${colours.get(column.name)}`, column.perSecond),
  );
  return others.length === 0
    ? namedSeries
    : [...namedSeries, columnToSeries(OTHERS, "--edge", others)];
}

export function buildPopSeries(
  { pops, otherPops }: TrafficDocument,
  colours: Map<string, number>,
): Series[] {
  // Sorted by name, so that the legend keeps its order while the rates change.
  const sorted = pops.toSorted((a, b) => a.name.localeCompare(b.name));
  return buildSeriesWithOthers(sorted, otherPops, colours);
}

export function buildQueryTypeSeries(
  { types }: TrafficDocument,
  colours: Map<string, number>,
): Series[] {
  const largest = types.filter(({ name }) => name !== "other").slice(0, TYPES_MAX);
  const rest = types.filter((type) => !largest.includes(type));
  // The sum of the other types at each time; undefined if there are none. A negative value is a
  // gap, and stays one.
  const sums = rest[0]?.perSecond.map((first, i) =>
    first < 0 ? first : rest.reduce((sum, { perSecond }) => sum + perSecond[i]!, 0),
  );
  return buildSeriesWithOthers(largest, sums ?? [], colours);
}

export function buildResponseCodeSeries({ codes }: TrafficDocument): Series[] {
  return codes.map(({ name, perSecond }) =>
    columnToSeries(name, CODE_COLOURS[name] ?? "--edge", perSecond),
  );
}

/**
 * Returns the time range to draw: the requested span, without the time before the history began.
 */
export function findTrafficRange({
  fromSecs,
  toSecs,
  timesSecs,
  stepSecs,
}: TrafficDocument): Range {
  // The first value covers the step before its time.
  const began = (timesSecs[0] ?? toSecs) - stepSecs;
  return { from: Math.max(fromSecs, Math.min(began, toSecs - RANGE_MIN_SECS)), to: toSecs };
}

export function listIndexesInRange(times: readonly number[], { from, to }: Range): number[] {
  return [...times.keys()].filter((i) => times[i]! >= from && times[i]! <= to);
}

export interface Scale {
  /** Round values, from the bottom of the chart to its top. */
  readonly ticks: readonly number[];
  readonly isLogarithmic: boolean;
}

/** The most intervals between the ticks of a linear scale. */
const TICKS_MAX = 5;

export function chooseScale(values: readonly number[], isLogarithmic = false): Scale {
  // The 3 % leave room above the highest value.
  const largest = Math.max(...values) > 0 ? 1.03 * Math.max(...values) : 1;
  // Builds the ticks from 0 to `lastIndex`, rounded up, and at least two.
  const buildScale = (lastIndex: number, tick: (i: number) => number): Scale => ({
    ticks: Array.from({ length: Math.max(1, Math.ceil(lastIndex)) + 1 }, (_, i) => tick(i)),
    isLogarithmic,
  });

  // The ticks are powers of ten, from the one at or below the smallest value, but at least 1.
  if (isLogarithmic) {
    const low = Math.floor(Math.log10(Math.max(1, Math.min(largest, ...values))));
    return buildScale(Math.log10(largest) - low, (i) => 10 ** (low + i));
  }

  // The step is the smallest of 1, 2, 5 or 10 times a power of ten that reaches `largest` in
  // `TICKS_MAX` steps. For 130 it is 50, and the ticks are 0, 50, 100 and 150.
  const power = 10 ** Math.floor(Math.log10(largest / TICKS_MAX));
  const step = power * [1, 2, 5, 10].find((factor) => factor * power * TICKS_MAX >= largest)!;
  return buildScale(largest / step, (i) => i * step);
}

/** Returns the height of a value on a scale, from 0 at the bottom to 1 at the top. */
export function heightOnScale({ ticks, isLogarithmic }: Scale, value: number): number {
  const [bottom, top] = [ticks[0]!, ticks.at(-1)!];
  return isLogarithmic ? Math.log(value / bottom) / Math.log(top / bottom) : value / top;
}
