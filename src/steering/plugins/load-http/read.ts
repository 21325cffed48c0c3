// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the load figures in a page. Invalid values are passed on unchanged: src/steering/health/load.ts
 * refuses them and reports the reason.
 */
import { atPath } from "../../../base/common/json-path.ts";
import { REASON_MAX } from "../../../base/common/latency-problem.ts";
import { parseSelector, sumSeries } from "../../../base/common/prometheus.ts";
import { byResource } from "../../health/load.ts";
import type { Figure, LoadFigures, LoadQuery } from "../../health/types.ts";

type Names = Pick<LoadQuery, "load" | "capacity">;

/** A returned string is the error message. `headerAge` counts if the page itself has no time. */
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
  const read = ({ load, capacity }: Names) => ({
    load: figureOf(atPath(value, load)),
    capacity: capacity === "" ? null : figureOf(atPath(value, capacity)),
  });
  return {
    ...read(query),
    ...byResource(query.resources, read),
    ageMs: headerAge,
    draining: false,
  };
}

/** The document of `azimuth agent`: src/steering/agent/report.ts. */
function readReport(query: LoadQuery, value: unknown, nowMs: number): LoadFigures | string {
  const { at, draining, load, capacity, latencies, latencyProblem } = mappingOf(value);
  if (typeof load !== "object") return "the page is not the report of an agent";
  const read = (names: Names) => ({
    load: figureOf(mappingOf(load)[names.load]),
    capacity: figureOf(
      mappingOf(names.capacity === "" ? capacity : load)[names.capacity || names.load],
    ),
  });
  return {
    ...read(query),
    ...byResource(query.resources, read),
    ageMs: typeof at === "number" && Number.isFinite(at) ? nowMs - at : null,
    draining: draining === true,
    ...latenciesOf(latencies),
    ...readLatencyProblem(latencyProblem),
  };
}

/** Networks in one report; an agent sends no more. */
const NETWORKS_MAX = 256;
/** What takes longer was no measurement of a network. */
const MS_MAX = 10_000;

function latenciesOf(value: unknown): Pick<LoadFigures, "latencies"> {
  const { at, ms } = mappingOf(value);
  if (typeof at !== "number") return {};
  const networks = Object.entries(mappingOf(ms))
    .slice(0, NETWORKS_MAX)
    .filter((row): row is [string, number] => {
      return typeof row[1] === "number" && row[1] > 0 && row[1] <= MS_MAX;
    });
  return { latencies: { at, networks } };
}

function readLatencyProblem(value: unknown): Pick<LoadFigures, "latencyProblem"> {
  const { at, reason, mayBeIdle } = mappingOf(value);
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
  const sumOf = (name: string) => {
    const selector = parseSelector(name);
    return selector === null ? null : sumSeries(page, selector);
  };
  const found = sumOf(load);
  const claimedAtMs = found?.claimedAtMs ?? null;
  return {
    load: found?.value ?? null,
    capacity: sumOf(capacity)?.value ?? null,
    ...byResource(resources, (one) => ({
      load: sumOf(one.load)?.value ?? null,
      capacity: sumOf(one.capacity)?.value ?? null,
    })),
    ageMs: claimedAtMs === null ? headerAge : nowMs - claimedAtMs,
    draining: false,
  };
}

/**
 * How old a file is that a web server sends: by its own clock, if it says that as well (RFC 9110
 * §8.8.2). Null for a page that is made for the request.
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

function mappingOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function figureOf(value: unknown): Figure {
  if (typeof value === "number" || typeof value === "string") return value;
  if (value === undefined || value === null) return null;
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "a mapping";
  return String(value);
}
