// SPDX-License-Identifier: Apache-2.0
/** The lines of the charts, with their colours and scales. */
import type { TrafficDocument } from "../../../state/documents/documents.ts";

export interface Series {
  readonly name: string;
  /** A variable of the theme. */
  readonly colour: string;
  /** One for each time; null is a gap. */
  readonly values: readonly (number | null)[];
}

/** UNIX times in seconds. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

const COLOURS = 10;
const TYPES_MAX = 6;
/** No id of a POP has a space. */
const OTHERS = "all others";
/** A server that has just started gets a scale of this length. Seconds. */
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

const rates = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** With three digits, so that a rare answer does not look like none. */
export const perSecondText = (rate: number): string => `${rates.format(rate)}/s`;

export function seriesOf(name: string, colour: string, column: readonly number[]): Series {
  return { name, colour, values: column.map((value) => (value < 0 ? null : value)) };
}

/**
 * Gives each name a colour of its own. `given` remembers them, so a line keeps its colour while others
 * come and go. The order of the names does not matter.
 */
export function assignColours(given: Map<string, number>, names: readonly string[]): void {
  const taken = new Set<number>();
  const lacking = names.toSorted().filter((name) => {
    const known = given.get(name);
    return known === undefined || taken.size === taken.add(known).size;
  });
  for (const name of lacking) {
    let colour = 0;
    while (taken.has(colour) && colour < COLOURS - 1) colour += 1;
    taken.add(colour);
    given.set(name, colour);
  }
}

type Named = TrafficDocument["pops"];

function withOthers(named: Named, others: readonly number[], given: Map<string, number>): Series[] {
  assignColours(
    given,
    named.map(({ name }) => name),
  );
  const own = named.map((one) =>
    seriesOf(one.name, `--series-${given.get(one.name)}`, one.perSecond),
  );
  return others.length === 0 ? own : [...own, seriesOf(OTHERS, "--edge", others)];
}

export function popSeries(
  { pops, otherPops }: TrafficDocument,
  given: Map<string, number>,
): Series[] {
  // By name, so that the legend stays as it is while the rates change.
  const sorted = pops.toSorted((a, b) => a.name.localeCompare(b.name));
  return withOthers(sorted, otherPops, given);
}

export function typeSeries({ types }: TrafficDocument, given: Map<string, number>): Series[] {
  const largest = types.filter(({ name }) => name !== "other").slice(0, TYPES_MAX);
  const rest = types.filter((one) => !largest.includes(one));
  const sums = rest[0]?.perSecond.map((first, i) =>
    first < 0 ? first : rest.reduce((sum, { perSecond }) => sum + perSecond[i]!, 0),
  );
  return withOthers(largest, sums ?? [], given);
}

export function codeSeries({ codes }: TrafficDocument): Series[] {
  return codes.map(({ name, perSecond }) =>
    seriesOf(name, CODE_COLOURS[name] ?? "--edge", perSecond),
  );
}

/** The span, without the time before the history began. */
export function rangeOf({ fromSecs, toSecs, timesSecs, stepSecs }: TrafficDocument): Range {
  const began = (timesSecs[0] ?? toSecs) - stepSecs;
  return { from: Math.max(fromSecs, Math.min(began, toSecs - RANGE_MIN_SECS)), to: toSecs };
}

/** The places of the times in a range. */
export function placesIn(times: readonly number[], { from, to }: Range): number[] {
  return [...times.keys()].filter((i) => times[i]! >= from && times[i]! <= to);
}

export interface Scale {
  /** Round values, from the bottom of the chart to its top. */
  readonly ticks: readonly number[];
  readonly isLogarithmic: boolean;
}

const TICKS_MAX = 5;

export function scaleOf(values: readonly number[], isLogarithmic = false): Scale {
  const largest = Math.max(...values) > 0 ? 1.03 * Math.max(...values) : 1;
  const ticksOf = (last: number, tick: (i: number) => number): Scale => ({
    ticks: Array.from({ length: Math.max(1, Math.ceil(last)) + 1 }, (_, i) => tick(i)),
    isLogarithmic,
  });
  if (isLogarithmic) {
    const low = Math.floor(Math.log10(Math.max(1, Math.min(largest, ...values))));
    return ticksOf(Math.log10(largest) - low, (i) => 10 ** (low + i));
  }
  const power = 10 ** Math.floor(Math.log10(largest / TICKS_MAX));
  const step = power * [1, 2, 5, 10].find((factor) => factor * power * TICKS_MAX >= largest)!;
  return ticksOf(largest / step, (i) => i * step);
}

/** From 0 at the bottom to 1 at the top. */
export function heightOf({ ticks, isLogarithmic }: Scale, value: number): number {
  const [bottom, top] = [ticks[0]!, ticks.at(-1)!];
  return isLogarithmic ? Math.log(value / bottom) / Math.log(top / bottom) : value / top;
}
