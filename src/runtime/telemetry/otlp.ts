// SPDX-License-Identifier: Apache-2.0
/**
 * Converts metrics and spans to the JSON format of the OpenTelemetry protocol.
 *
 * Why not the SDK of OpenTelemetry: it has 25 packages and would store all numbers a second time.
 * The metrics already exist, and the protocol mostly needs other names for their parts.
 */
import { type AnyFamily, type Family, type Labels, mergeFamilies, type Sample } from "./metrics.ts";

/** The resource: attributes of everything that is sent. */
export interface OtlpSource {
  readonly instance: string;
  readonly version: string;
}

export interface Span {
  /** 32 and 16 hexadecimal digits. */
  readonly traceId: string;
  readonly spanId: string;
  /** "" for the root span of a trace. */
  readonly parentSpanId: string;
  readonly name: string;
  /** The span covers a request from outside. */
  readonly isServer: boolean;
  /** UNIX time in milliseconds, with fractions. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Labels;
  /** What went wrong; "" if nothing. */
  readonly error: string;
}

/** Numbers from the protocol's enumerations: aggregation temporality, span kind and status code. */
const CUMULATIVE = 2;
const KINDS = { internal: 1, server: 2 } as const;
const STATUS_ERROR = 2;

export function encodeOtlpSpans(source: OtlpSource, spans: readonly Span[]): string {
  const rows = spans.map((span) => ({
    traceId: span.traceId,
    spanId: span.spanId,
    parentSpanId: span.parentSpanId,
    name: span.name,
    kind: span.isServer ? KINDS.server : KINDS.internal,
    startTimeUnixNano: msToNanos(span.startMs),
    endTimeUnixNano: msToNanos(span.endMs),
    attributes: encodeAttributes(span.attributes),
    status: span.error === "" ? {} : { code: STATUS_ERROR, message: span.error },
  }));
  const scopeSpans = [{ scope: encodeScope(source), spans: rows }];
  return JSON.stringify({ resourceSpans: [{ resource: encodeResource(source), scopeSpans }] });
}

/** The most samples of one request, which then has about 1 MB. Collectors limit its size. */
const BATCH_SAMPLES_MAX = 3000;

/** Divides the metrics into batches, at least one. A histogram stays whole. */
export function* splitIntoBatches(families: readonly AnyFamily[]): Generator<readonly Family[]> {
  let batch: Family[] = [];
  let count = 0;
  for (const { name, help, type, samples } of mergeFamilies(families)) {
    let part: Sample[] = [];
    batch.push({ name, help, type, samples: part });
    for (const sample of samples) {
      if (count >= BATCH_SAMPLES_MAX && type !== "histogram") {
        yield batch;
        [part, count] = [[], 0];
        batch = [{ name, help, type, samples: part }];
      }
      part.push(sample);
      count += 1;
    }
  }
  yield batch;
}

/** Encodes one batch. Counters count from `sinceMs`, and all values were read at `atMs`. */
export function encodeOtlpMetrics(
  source: OtlpSource,
  families: readonly Family[],
  sinceMs: number,
  atMs: number,
): string {
  const time = { startTimeUnixNano: msToNanos(sinceMs), timeUnixNano: msToNanos(atMs) };
  const metrics = families.map(({ name, help, type, samples }) => {
    const header = { name, description: help, unit: unitOf(name) };
    if (type === "histogram") {
      const dataPoints = encodeHistograms(samples).map((point) => ({ ...point, ...time }));
      return { ...header, histogram: { dataPoints, aggregationTemporality: CUMULATIVE } };
    }

    const dataPoints = samples.map(({ labels, value }) => ({
      attributes: encodeAttributes(labels),
      asDouble: value,
      ...time,
    }));
    if (type === "gauge") return { ...header, gauge: { dataPoints } };
    const sum = { dataPoints, aggregationTemporality: CUMULATIVE, isMonotonic: true };
    return { ...header, sum };
  });

  const scopeMetrics = [{ scope: encodeScope(source), metrics }];
  return JSON.stringify({ resourceMetrics: [{ resource: encodeResource(source), scopeMetrics }] });
}

function encodeResource({ instance, version }: OtlpSource) {
  const identity = { "service.name": "azimuth", "service.instance.id": instance };
  return { attributes: encodeAttributes({ ...identity, "service.version": version }) };
}

function encodeScope({ version }: OtlpSource) {
  return { name: "azimuth", version };
}

/**
 * Derives the unit from the suffix of the name. Other metrics get none, because with "1" Prometheus
 * appends `_ratio` to a gauge.
 */
function unitOf(name: string): string {
  if (/_seconds(_total)?$/.test(name)) return "s";
  if (/_bytes(_total)?$/.test(name)) return "By";
  return name.endsWith("_ratio") ? "1" : "";
}

function encodeAttributes(labels: Labels) {
  return Object.entries(labels).map(([key, value]) => ({
    key,
    value: typeof value === "number" ? { doubleValue: value } : { stringValue: value },
  }));
}

/** Converts the cumulative bucket samples of Prometheus to data points with a count per bucket. */
function encodeHistograms(samples: readonly Sample[]) {
  // The samples of one histogram differ only in `le`, the bound of a bucket.
  const byLabels = Map.groupBy(samples, ({ labels: { le, ...rest } }) => JSON.stringify(rest));
  return [...byLabels].map(([labels, series]) => {
    const buckets = series.filter(({ suffix }) => suffix === "_bucket");
    const valueAt = (suffix: string): number =>
      series.find((sample) => sample.suffix === suffix)!.value;
    return {
      attributes: encodeAttributes(JSON.parse(labels) as Labels),
      count: String(valueAt("_count")),
      sum: valueAt("_sum"),
      bucketCounts: buckets.map(({ value }, i) => String(value - (buckets[i - 1]?.value ?? 0))),
      explicitBounds: buckets.slice(0, -1).map(({ labels: { le } }) => Number(le)),
    };
  });
}

/** Returns a string, because a JavaScript number cannot hold so many digits. */
function msToNanos(ms: number): string {
  return String(BigInt(Math.round(ms * 1000)) * 1000n);
}

export interface OtlpSettings {
  readonly url: string;
  /** Absolute path, or "". */
  readonly tokenFile: string;
  readonly intervalMs: number;
  /** One of this many queries is traced; 0 for none. */
  readonly every: number;
  readonly logLevel?: "trace" | "debug" | "info" | "warn" | "error" | "silent";
  /** The resource: the name of the node, and its version. */
  readonly source: { readonly instance: string; readonly version: string };
}
