// SPDX-License-Identifier: Apache-2.0
/**
 * Builds metric families, from the counters of the data plane or from lists of samples, and formats
 * them as text for Prometheus.
 *
 * Why not a metrics library: the counters of the data plane already lie in shared memory, one block
 * per worker, and need only be read and summed. A library would keep a second copy of each number,
 * and a registry that all threads must share. The remaining work is the text format, which is one
 * page of code.
 *
 * Invariants
 *   M1  HELP and TYPE occur once per metric, directly before all of its samples.
 *   M2  No two samples carry the same name and labels: a scraper refuses the whole page for that.
 *   M3  A counter of the data plane is exposed exactly if it has a row in src/base/layout/counters.ts.
 *   M4  Any other metric takes its type and help from its row in metric-rows/, as the reference does.
 *
 * Source: Prometheus exposition formats, text format 0.0.4.
 */
import { assert } from "../../base/common/assert.ts";
import { counters, DURATION_BOUNDS_MICROS } from "../../base/layout/counters.ts";
import { COUNTER_BLOCK_WORDS, HISTOGRAM_WORDS } from "../../base/layout/gen/counters.ts";
import { type LabelsOf, type MetricName, metricRows } from "./metric-rows/index.ts";
import type { MetricRow } from "./metric-rows/row.ts";

export type Labels = Readonly<Record<string, string | number>>;

/** One number. `suffix` is only for histograms: `_bucket`, `_sum`, `_count`. */
export interface Sample {
  readonly labels: Labels;
  readonly value: number;
  readonly suffix?: "_bucket" | "_sum" | "_count";
}

/** One metric with its samples. `family` and `single` make it from its row (M4). */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: MetricRow["type"];
  readonly samples: readonly Sample[];
}

/**
 * A metric with so many samples that they are made while they are sent. They can be read once, and
 * after the configuration has changed. They must differ in their labels, and no other family may
 * have the name (M2).
 */
export interface LongFamily extends Omit<Family, "samples"> {
  readonly samples: IteratorObject<Sample>;
  /** The octets that the samples are made from, unless the server holds them anyway. */
  readonly holds: number;
}

export type AnyFamily = Family | LongFamily;

export type SampleOf<Name extends MetricName> = Sample & { readonly labels: LabelsOf<Name> };

export function family<Name extends MetricName>(
  name: Name,
  samples: readonly SampleOf<Name>[],
): Family {
  const { type, help } = metricRows[name];
  return { name, help, type, samples };
}

export function longFamily<Name extends MetricName>(
  name: Name,
  samples: IteratorObject<SampleOf<Name>>,
  holds = 0,
): LongFamily {
  const { type, help } = metricRows[name];
  return { name, help, type, samples, holds };
}

/** A sample with its labels. Octets. */
const SAMPLE_NEED = 150;

/** Estimates the octets that these families keep in memory. */
export function measureFamilies(families: readonly AnyFamily[]): number {
  return families.reduce(
    (sum, family) => sum + ("holds" in family ? family.holds : SAMPLE_NEED * family.samples.length),
    0,
  );
}

/**
 * A metric of one sample. The third argument, its labels, is required exactly if the metric has
 * any.
 */
export function single<Name extends MetricName>(
  name: Name,
  value: number,
  ...[labels]: keyof LabelsOf<Name> extends never ? [] : [LabelsOf<Name>]
): Family {
  const { type, help } = metricRows[name];
  return { name, help, type, samples: [{ labels: labels ?? {}, value }] };
}

/** One worker's counters: a view of COUNTER_BLOCK_WORDS f64 words. */
export interface WorkerBlock {
  readonly worker: string;
  readonly words: Float64Array;
}

/** Characters of the lines that are yielded together. */
const PIECE_SIZE = 4096;

/** Yields a page of metrics in pieces of whole lines. */
export function* generateExposition(families: readonly AnyFamily[]): Generator<string> {
  const formatSeries = createSeriesFormatter();
  for (const { name, help, type, samples } of mergeFamilies(families)) {
    assert(METRIC_NAME.test(name), `metric name ${name}`);
    let text = `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${type}\n`;
    for (const sample of samples) {
      text += `${name}${formatSeries(sample)} ${formatValue(sample.value)}\n`;
      if (text.length < PIECE_SIZE) continue;
      yield text;
      text = "";
    }
    yield text;
  }
}

/**
 * Converts the data plane's counters to families: summed over the workers, or with one sample per
 * worker and the label `worker`. The sum is the default, because its series do not depend on the
 * number of threads. A value may be one packet old, but is never half written.
 */
export function counterFamilies(
  blocks: readonly WorkerBlock[],
  options: { readonly perWorker?: boolean } = {},
): readonly Family[] {
  for (const block of blocks) {
    assert(block.words.length >= COUNTER_BLOCK_WORDS, `counter block of ${block.worker}`);
  }

  return COUNTER_ROWS.map(({ name, help, labels, divisor }, index) => {
    if (options.perWorker === true) {
      const samples = blocks.map(({ worker, words }) => ({
        labels: { ...labels, worker },
        value: words[index]! / divisor,
      }));
      return { name, help, type: "counter", samples };
    }

    let value = 0;
    for (const { words } of blocks) value += words[index]!;
    return { name, help, type: "counter", samples: [{ labels, value: value / divisor }] };
  });
}

/** One histogram of durations: `words` begins with its buckets (src/base/layout/counters.ts). */
export interface Durations {
  readonly labels: Labels;
  readonly words: Float64Array;
}

/**
 * Converts histograms to samples in seconds. In Prometheus, each bucket includes the lower ones.
 */
export function durationSamples(histograms: readonly Durations[]): readonly Sample[] {
  return histograms.flatMap(({ labels, words }) => {
    let count = 0;
    const buckets = BOUNDS_SECS.map((le, i): Sample => {
      count += words[i]!;
      return { labels: { ...labels, le }, value: count, suffix: "_bucket" };
    });
    // The last word is the sum of all durations, in microseconds.
    const sum = words[HISTOGRAM_WORDS - 1]! / 1e6;
    return [
      ...buckets,
      { labels, value: sum, suffix: "_sum" as const },
      { labels, value: count, suffix: "_count" as const },
    ];
  });
}

/** As labels; the last bucket has no bound. */
const BOUNDS_SECS = [...DURATION_BOUNDS_MICROS.map((micros) => String(micros / 1e6)), "+Inf"];

const METRIC_NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const LABEL_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/;
const ESCAPED = /[\\\n"]/;

/** Counter rows in the order of their words, with the labels as a record. */
const COUNTER_ROWS = Object.values(counters).map((row) => ({
  name: row.metric as string,
  help: row.help as string,
  divisor: row.metric.endsWith("_seconds_total") ? 1e6 : 1,
  /** A row has its labels as text, in the form `name="value"`. */
  labels: Object.fromEntries(
    [...row.labels.matchAll(/(\w+)="([^"]*)"/g)].map((match) => [match[1]!, match[2]!]),
  ),
}));

/**
 * Merges families of the same name, in the order of their first appearance. A sample that repeats
 * the name and labels of an earlier one is left out (M2).
 */
export function* mergeFamilies(families: readonly AnyFamily[]): Generator<AnyFamily> {
  for (const [name, group] of Map.groupBy(families, ({ name }) => name)) {
    const first = group[0]!;
    if (group.length === 1 && "holds" in first) {
      yield first;
      continue;
    }

    const samples = group.flatMap((family) => {
      assert(family.type === first.type && !("holds" in family), `two kinds of ${name}`);
      return family.samples;
    });
    yield { name, help: first.help, type: first.type, samples: dropRepeatedSamples(samples) };
  }
}

/** Keeps the first sample of each series. */
export function dropRepeatedSamples<T extends Sample>(samples: readonly T[]): readonly T[] {
  const seen = new Set<string>();
  const formatSeries = createSeriesFormatter();
  return samples.filter((sample) => seen.size < seen.add(formatSeries(sample)).size);
}

/**
 * Returns a function that writes the suffix and the labels of a sample. Neighbouring samples
 * mostly differ in one label, so it keeps the text of the others.
 */
function createSeriesFormatter(): (sample: Sample) => string {
  const last: { name: string; value: string | number; text: string }[] = [];
  return ({ suffix = "", labels }) => {
    let text = "";
    let i = 0;
    for (const name in labels) {
      const value = labels[name]!;
      let label = last[i];
      if (label?.name !== name) assert(LABEL_NAME.test(name), `label name ${name}`);
      if (label?.name !== name || label.value !== value) {
        label = { name, value, text: `${i === 0 ? "{" : ","}${name}="${escapeLabel(`${value}`)}"` };
        last[i] = label;
      }
      text += label.text;
      i += 1;
    }
    return i === 0 ? suffix : `${suffix}${text}}`;
  };
}

/** The format spells infinity `+Inf`; everything else is as JavaScript writes it. */
function formatValue(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  if (value === Number.NEGATIVE_INFINITY) return "-Inf";
  return String(value);
}

function escapeHelp(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

/** A label value is quoted, so the quote is escaped too; a help text is not. */
function escapeLabel(text: string): string {
  return ESCAPED.test(text) ? escapeHelp(text).replaceAll('"', '\\"') : text;
}
