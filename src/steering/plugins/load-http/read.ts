// SPDX-License-Identifier: Apache-2.0
/**
 * Extracts load and capacity from the page that an endpoint serves: an agent's report, any JSON, or
 * Prometheus text. Invalid values are passed on unchanged: src/steering/health/load.ts refuses them
 * and reports the reason.
 */
import { findAtJsonPath } from "../../../base/common/json-path.ts";
import { REASON_MAX } from "../../../base/common/latency-problem.ts";
import { parseSelector, sumSeries } from "../../../base/common/prometheus.ts";
import { mapResources } from "../../health/load.ts";
import type { Figure, LoadFigures, LoadQuery } from "../../health/types.ts";

/**
 * Where the page has the two figures: JSON paths, or the names of an agent's loads. `capacity` is
 * "" if it is not configured.
 */
type Names = Pick<LoadQuery, "load" | "capacity">;

/**
 * A returned string is the error message. `headerAge`, in milliseconds, is used if the page itself
 * has no time.
 */
export function readFigures(
  query: LoadQuery,
  page: string,
  nowMs: number,
  headerAge: number | null,
): LoadFigures | string {
  if (query.format === "prometheus") return readMetrics(query, page, nowMs, headerAge);

  let value: unknown;
  try {
    value = JSON.parse(page);
  } catch {
    return "the page is not JSON";
  }

  if (query.format === "agent") return readReport(query, value, nowMs);
  const readPair = ({ load, capacity }: Names) => ({
    load: toFigure(findAtJsonPath(value, load)),
    capacity: capacity === "" ? null : toFigure(findAtJsonPath(value, capacity)),
  });
  // `resources` are further loads of the endpoint, such as bandwidth. Each is read like the main
  // one.
  return {
    ...readPair(query),
    ...mapResources(query.resources, readPair),
    ageMs: headerAge,
    draining: false,
  };
}

/** The document of `azimuth agent`: src/steering/agent/report.ts. */
function readReport(query: LoadQuery, value: unknown, nowMs: number): LoadFigures | string {
  const { at, draining, load, capacity, latencies, latencyProblem } = asMapping(value);
  if (typeof load !== "object") return "the page is not the report of an agent";

  const readPair = (names: Names) => ({
    load: toFigure(asMapping(load)[names.load]),
    /**
     * A configured `capacity` names another load of the report. By default it is the load's own
     * capacity.
     */
    capacity: toFigure(
      asMapping(names.capacity === "" ? capacity : load)[names.capacity || names.load],
    ),
  });
  return {
    ...readPair(query),
    ...mapResources(query.resources, readPair),
    ageMs: typeof at === "number" && Number.isFinite(at) ? nowMs - at : null,
    draining: draining === true,
    ...readLatencies(latencies),
    ...readLatencyProblem(latencyProblem),
  };
}

/** The most networks that are read from one report. An agent sends no more. */
const NETWORKS_MAX = 256;
/** A longer round trip is not a plausible network latency. */
const MS_MAX = 10_000;

function readLatencies(value: unknown): Pick<LoadFigures, "latencies"> {
  const { at, ms } = asMapping(value);
  if (typeof at !== "number") return {};
  const networks = Object.entries(asMapping(ms))
    .slice(0, NETWORKS_MAX)
    .filter((row): row is [string, number] => {
      return typeof row[1] === "number" && row[1] > 0 && row[1] <= MS_MAX;
    });
  return { latencies: { at, networks } };
}

function readLatencyProblem(value: unknown): Pick<LoadFigures, "latencyProblem"> {
  const { at, reason, mayBeIdle } = asMapping(value);
  if (typeof at !== "number" || typeof reason !== "string") return {};
  return {
    latencyProblem: { at, reason: reason.slice(0, REASON_MAX), mayBeIdle: mayBeIdle === true },
  };
}

function readMetrics(
  { load, capacity, resources }: LoadQuery,
  page: string,
  nowMs: number,
  headerAge: number | null,
): LoadFigures {
  // Sums all series that match the selector. Null if the selector is invalid or empty.
  const sumMetric = (name: string) => {
    const selector = parseSelector(name);
    return selector === null ? null : sumSeries(page, selector);
  };

  const loadSum = sumMetric(load);
  const claimedAtMs = loadSum?.claimedAtMs ?? null;
  return {
    load: loadSum?.value ?? null,
    capacity: sumMetric(capacity)?.value ?? null,
    ...mapResources(resources, (resource) => ({
      load: sumMetric(resource.load)?.value ?? null,
      capacity: sumMetric(resource.capacity)?.value ?? null,
    })),
    ageMs: claimedAtMs === null ? headerAge : nowMs - claimedAtMs,
    draining: false,
  };
}

/**
 * Returns the age of a file from its Last-Modified header, measured by the server's own clock if it
 * sends Date (RFC 9110 §8.8.2). Null without Last-Modified, as for a page that is generated for
 * each request.
 */
export function headerAgeMs(
  headers: { readonly date?: string | undefined; readonly "last-modified"?: string | undefined },
  nowMs: number,
): number | null {
  const modified = Date.parse(headers["last-modified"] ?? "");
  if (Number.isNaN(modified)) return null;
  const sent = Date.parse(headers.date ?? "");
  return Math.max(0, (Number.isNaN(sent) ? nowMs : sent) - modified);
}

function asMapping(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

/** Values of other types become a short text, for the message that refuses them. */
function toFigure(value: unknown): Figure {
  if (typeof value === "number" || typeof value === "string") return value;
  if (value === undefined || value === null) return null;
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "a mapping";
  return String(value);
}
