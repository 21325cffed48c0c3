// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a metric in a page of Prometheus text or OpenMetrics, and adds up its series.
 *
 * The page is not parsed completely: an Envoy or a node exporter has thousands of lines, and only
 * one metric is needed. Only lines that begin with its name are parsed. All others are ignored,
 * including HELP and TYPE.
 *
 * Sources: Prometheus exposition formats, text format 0.0.4; OpenMetrics 1.0.
 */

/** Selects all series of a metric that have these labels. They may have others too. */
export interface Selector {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
}

export interface SeriesSum {
  readonly value: number;
  /** How many series match. */
  readonly series: number;
  /** The oldest timestamp of these series, as UNIX time; null if none has one. */
  readonly claimedAtMs: number | null;
}

const NAME = /^[A-Za-z_:][A-Za-z0-9_:]*/;
/** `name="value",`; a value may have escaped quotes. */
const LABEL = /\s*([A-Za-z_][A-Za-z0-9_]*)\s*=\s*"((?:[^"\\]|\\.)*)"\s*(,|$|(?=\}))/y;
/** The value and an optional timestamp. Anything after `#` is an exemplar. */
const VALUE = /^\s*(\S+)(?:[ \t]+(-?[0-9.eE+]+))?\s*(?:#.*)?$/;
/**
 * Limits on the lines of one metric and on their length, because the thread that reads the page has
 * other work.
 */
export const SERIES_MAX = 20_000;
export const LINE_SIZE_MAX = 16_384;
/** A smaller timestamp is in seconds, as in OpenMetrics. As milliseconds it would be in 1973. */
const SECONDS_MAX = 1e11;

/** Parses a selector such as `up` or `up{job="www"}`. Returns null if it is invalid. */
export function parseSelector(text: string): Selector | null {
  const trimmed = text.trim();
  const name = NAME.exec(trimmed)?.[0];
  if (name === undefined) return null;

  const rest = trimmed.slice(name.length).trim();
  if (rest === "") return { name, labels: new Map() };
  const parsed = rest.startsWith("{") ? readLabels(rest, 1) : null;
  return parsed === null || parsed.end !== rest.length ? null : { name, labels: parsed.labels };
}

/**
 * Adds up all series that match, or returns null if none does. The sum is NaN if a line cannot be
 * read, or if the metric has SERIES_MAX lines or more.
 */
export function sumSeries(page: string, { name, labels }: Selector): SeriesSum | null {
  let value = 0;
  let series = 0;
  let claimedAtMs: number | null = null;
  let lines = 0;
  // Jumps from one occurrence of the name to the next, and reads those that begin a line.
  for (let offset = page.indexOf(name); offset >= 0; ) {
    if (offset > 0 && page[offset - 1] !== "\n") {
      offset = page.indexOf(name, offset + 1);
      continue;
    }

    const next = page.indexOf("\n", offset);
    const end = next < 0 ? page.length : next;
    const sample = readSample(page.slice(offset + name.length, end), labels);
    if (sample !== null) {
      series += 1;
      value += sample.value;
      const { atMs } = sample;
      if (atMs !== null) claimedAtMs = Math.min(claimedAtMs ?? atMs, atMs);
    }

    lines += 1;
    if (lines === SERIES_MAX) return { value: Number.NaN, series, claimedAtMs };
    offset = page.indexOf(name, end);
  }
  return series === 0 ? null : { value, series, claimedAtMs };
}

/**
 * Parses the rest of a line after the metric's name. Returns null if the line belongs to another
 * metric or series.
 */
function readSample(
  rest: string,
  wanted: Selector["labels"],
): { readonly value: number; readonly atMs: number | null } | null {
  // Any other character continues the name, so the line belongs to a longer one.
  if (!/^[\s{]/.test(rest)) return null;
  if (rest.length > LINE_SIZE_MAX) return { value: Number.NaN, atMs: null };

  const open = rest.search(/\S/);
  const hasLabels = rest[open] === "{";
  const parsed = hasLabels ? readLabels(rest, open + 1) : { labels: new Map(), end: 0 };
  if (parsed === null) return { value: Number.NaN, atMs: null };
  for (const [key, value] of wanted) if (parsed.labels.get(key) !== value) return null;

  const [, text = "", time] = VALUE.exec(rest.slice(parsed.end)) ?? [];
  const timestamp = time === undefined ? Number.NaN : Number(time);
  // Null without a timestamp. A small one is in seconds, and is converted.
  const atMs = Number.isFinite(timestamp)
    ? Math.abs(timestamp) < SECONDS_MAX
      ? timestamp * 1000
      : timestamp
    : null;
  return { value: parseSampleValue(text), atMs };
}

/**
 * Parses the labels from `from` to the closing brace, and returns them with the offset after it.
 * Returns null if they are invalid.
 */
function readLabels(
  text: string,
  from: number,
): { readonly labels: ReadonlyMap<string, string>; readonly end: number } | null {
  const labels = new Map<string, string>();
  let offset = from;
  for (;;) {
    while (text[offset] === " ") offset += 1;
    if (text[offset] === "}") return { labels, end: offset + 1 };
    LABEL.lastIndex = offset;
    const match = LABEL.exec(text);
    if (match === null) return null;
    labels.set(match[1]!, unescapeLabel(match[2]!));
    offset = LABEL.lastIndex;
  }
}

function unescapeLabel(text: string): string {
  return text.replace(/\\(.)/g, (_, char: string) => (char === "n" ? "\n" : char));
}

/** Parses a sample value. Returns NaN for anything that is not a number. */
function parseSampleValue(text: string): number {
  const infinite = /^([+-]?)Inf(?:inity)?$/i.exec(text);
  if (infinite !== null) return infinite[1] === "-" ? -Infinity : Infinity;
  return /^[+-]?[0-9.]/.test(text) ? Number(text) : Number.NaN;
}
