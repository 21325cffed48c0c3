// SPDX-License-Identifier: Apache-2.0
/**
 * Converts metrics and spans to the JSON format of the OpenTelemetry protocol.
 *
 * Why not the SDK of OpenTelemetry: it has 25 packages and would store all numbers a second time.
 * The metrics already exist, and the protocol mostly needs other names for their parts.
 */
import { type Family, type Labels, type Sample, withBaseUnits } from "./metrics.ts";

/** The resource: attributes of everything that is sent. */
export interface OtlpSource {
  readonly instance: string;
  readonly version: string;
}

export interface Span {
  /** 32 and 16 hexadecimal digits. */
  readonly traceId: string;
  readonly spanId: string;
  /** "" for the first of a trace. */
  readonly parentSpanId: string;
  readonly name: string;
  /** Answers a request from outside. */
  readonly isServer: boolean;
  /** UNIX time in milliseconds, with fractions. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Labels;
  /** What went wrong; "" if nothing. */
  readonly error: string;
}

const CUMULATIVE = 2;
const KINDS = { internal: 1, server: 2 } as const;
const STATUS_ERROR = 2;

export function otlpSpans(source: OtlpSource, spans: readonly Span[]): string {
  const rows = spans.map((span) => ({
    traceId: span.traceId,
    spanId: span.spanId,
    parentSpanId: span.parentSpanId,
    name: span.name,
    kind: span.isServer ? KINDS.server : KINDS.internal,
    startTimeUnixNano: nanos(span.startMs),
    endTimeUnixNano: nanos(span.endMs),
    attributes: attributesOf(span.attributes),
    status: span.error === "" ? {} : { code: STATUS_ERROR, message: span.error },
  }));
  const scopeSpans = [{ scope: scopeOf(source), spans: rows }];
  return JSON.stringify({ resourceSpans: [{ resource: resourceOf(source), scopeSpans }] });
}

/** Counts are since `sinceMs`, the values of `atMs`. */
export function otlpMetrics(
  source: OtlpSource,
  families: readonly Family[],
  sinceMs: number,
  atMs: number,
): string {
  const time = { startTimeUnixNano: nanos(sinceMs), timeUnixNano: nanos(atMs) };
  const metrics = withBaseUnits(families).map(({ name, help, type, samples }) => {
    const about = { name, description: help, unit: unitOf(name) };
    if (type === "histogram") {
      const dataPoints = histogramsOf(samples).map((one) => ({ ...one, ...time }));
      return { ...about, histogram: { dataPoints, aggregationTemporality: CUMULATIVE } };
    }
    const dataPoints = samples.map(({ labels, value }) => ({
      attributes: attributesOf(labels),
      asDouble: value,
      ...time,
    }));
    if (type === "gauge") return { ...about, gauge: { dataPoints } };
    const sum = { dataPoints, aggregationTemporality: CUMULATIVE, isMonotonic: true };
    return { ...about, sum };
  });
  const scopeMetrics = [{ scope: scopeOf(source), metrics }];
  return JSON.stringify({ resourceMetrics: [{ resource: resourceOf(source), scopeMetrics }] });
}

function resourceOf({ instance, version }: OtlpSource) {
  const about = { "service.name": "azimuth", "service.instance.id": instance };
  return { attributes: attributesOf({ ...about, "service.version": version }) };
}

function scopeOf({ version }: OtlpSource) {
  return { name: "azimuth", version };
}

/** By the ends of their names. Others have no unit: with "1", Prometheus appends `_ratio` to a gauge. */
function unitOf(name: string): string {
  if (/_seconds(_total)?$/.test(name)) return "s";
  if (/_bytes(_total)?$/.test(name)) return "By";
  return name.endsWith("_ratio") ? "1" : "";
}

function attributesOf(labels: Labels) {
  return Object.entries(labels).map(([key, value]) => ({
    key,
    value: typeof value === "number" ? { doubleValue: value } : { stringValue: value },
  }));
}

/** Prometheus has a sample for each bucket, and in it all lower ones. */
function histogramsOf(samples: readonly Sample[]) {
  const byLabels = Map.groupBy(samples, ({ labels: { le, ...rest } }) => JSON.stringify(rest));
  return [...byLabels].map(([labels, own]) => {
    const buckets = own.filter(({ suffix }) => suffix === "_bucket");
    const valueAt = (suffix: string): number => own.find((one) => one.suffix === suffix)!.value;
    return {
      attributes: attributesOf(JSON.parse(labels) as Labels),
      count: String(valueAt("_count")),
      sum: valueAt("_sum"),
      bucketCounts: buckets.map(({ value }, i) => String(value - (buckets[i - 1]?.value ?? 0))),
      explicitBounds: buckets.slice(0, -1).map(({ labels: { le } }) => Number(le)),
    };
  });
}

/** As text: a number of JavaScript does not hold so many digits. */
function nanos(ms: number): string {
  return String(BigInt(Math.round(ms * 1000)) * 1000n);
}

/** A collector of OpenTelemetry. */
export interface OtlpSettings {
  readonly url: string;
  /** Absolute path, or "". */
  readonly tokenFile: string;
  /** From one report of all metrics to the next. */
  readonly intervalMs: number;
  /** One query in so many becomes a span; 0 for none. */
  readonly every: number;
  readonly logLevel?: "trace" | "debug" | "info" | "warn" | "error" | "silent";
  /** The resource: the name of the node, and its version. */
  readonly source: { readonly instance: string; readonly version: string };
}
