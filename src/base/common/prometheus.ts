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

/** Which series are meant: all of the metric that have these labels, and possibly more. */
export interface Selector {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
}

export interface SeriesSum {
  readonly value: number;
  /** How many series match. */
  readonly series: number;
  /** UNIX time, milliseconds: the oldest that a series claims; null if none does. */
  readonly claimedAtMs: number | null;
}

const NAME = /^[A-Za-z_:][A-Za-z0-9_:]*/;
/** `name="value",`; a value may have escaped quotes. */
const LABEL = /\s*([A-Za-z_][A-Za-z0-9_]*)\s*=\s*"((?:[^"\\]|\\.)*)"\s*(,|$|(?=\}))/y;
/** Value and perhaps time; what follows a `#` is an exemplar. */
const VALUE = /^\s*(\S+)(?:[ \t]+(-?[0-9.eE+]+))?\s*(?:#.*)?$/;
/** Lines of one metric, and characters of each: the thread that reads the page has other work. */
export const SERIES_MAX = 20_000;
export const LINE_SIZE_MAX = 16_384;
/** A time below it is in seconds, as in OpenMetrics; as milliseconds it would be in 1973. */
const SECONDS_MAX = 1e11;

/** `up`, `up{job="www"}`; null if it is neither. */
export function parseSelector(text: string): Selector | null {
  const trimmed = text.trim();
  const name = NAME.exec(trimmed)?.[0];
  if (name === undefined) return null;
  const rest = trimmed.slice(name.length).trim();
  if (rest === "") return { name, labels: new Map() };
  const found = rest.startsWith("{") ? readLabels(rest, 1) : null;
  return found === null || found.end !== rest.length ? null : { name, labels: found.labels };
}

/**
 * The sum over all series that match; null if none does. A line that cannot be read gives NaN, and so do
 * more series than SERIES_MAX.
 */
export function sumSeries(page: string, { name, labels }: Selector): SeriesSum | null {
  let value = 0;
  let series = 0;
  let claimedAtMs: number | null = null;
  let lines = 0;
  for (let at = page.indexOf(name); at >= 0; ) {
    if (at > 0 && page[at - 1] !== "\n") {
      at = page.indexOf(name, at + 1);
      continue;
    }
    const next = page.indexOf("\n", at);
    const end = next < 0 ? page.length : next;
    const sample = readSample(page.slice(at + name.length, end), labels);
    if (sample !== null) {
      series += 1;
      value += sample.value;
      const { atMs } = sample;
      if (atMs !== null) claimedAtMs = Math.min(claimedAtMs ?? atMs, atMs);
    }
    lines += 1;
    if (lines === SERIES_MAX) return { value: Number.NaN, series, claimedAtMs };
    at = page.indexOf(name, end);
  }
  return series === 0 ? null : { value, series, claimedAtMs };
}

/** What follows the name of a metric; null if it is another metric or another series. */
function readSample(
  rest: string,
  wanted: Selector["labels"],
): { readonly value: number; readonly atMs: number | null } | null {
  if (!/^[\s{]/.test(rest)) return null;
  if (rest.length > LINE_SIZE_MAX) return { value: Number.NaN, atMs: null };
  const open = rest.search(/\S/);
  const hasLabels = rest[open] === "{";
  const found = hasLabels ? readLabels(rest, open + 1) : { labels: new Map(), end: 0 };
  if (found === null) return { value: Number.NaN, atMs: null };
  for (const [key, value] of wanted) if (found.labels.get(key) !== value) return null;
  const [, text = "", time] = VALUE.exec(rest.slice(found.end)) ?? [];
  const at = time === undefined ? Number.NaN : Number(time);
  const atMs = Number.isFinite(at) ? (Math.abs(at) < SECONDS_MAX ? at * 1000 : at) : null;
  return { value: numberOf(text), atMs };
}

/** The labels from `from` to the closing brace, and where it ends; null if they cannot be read. */
function readLabels(
  text: string,
  from: number,
): { readonly labels: ReadonlyMap<string, string>; readonly end: number } | null {
  const labels = new Map<string, string>();
  let at = from;
  for (;;) {
    while (text[at] === " ") at += 1;
    if (text[at] === "}") return { labels, end: at + 1 };
    LABEL.lastIndex = at;
    const found = LABEL.exec(text);
    if (found === null) return null;
    labels.set(found[1]!, unescapeLabel(found[2]!));
    at = LABEL.lastIndex;
  }
}

function unescapeLabel(text: string): string {
  return text.replace(/\\(.)/g, (_, char: string) => (char === "n" ? "\n" : char));
}

/** NaN for everything that is no number, `NaN` included. */
function numberOf(text: string): number {
  const infinite = /^([+-]?)Inf(?:inity)?$/i.exec(text);
  if (infinite !== null) return infinite[1] === "-" ? -Infinity : Infinity;
  return /^[+-]?[0-9.]/.test(text) ? Number(text) : Number.NaN;
}
