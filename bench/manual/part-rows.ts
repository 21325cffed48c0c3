// SPDX-License-Identifier: Apache-2.0
/** Comparisons from the results that have `rows` (peers/figures.ts). A part that was never run has none. */
import type { Rows } from "../peers/figures.ts";
import type { Comparison } from "./comparison.ts";
import type { PartName } from "./parts.ts";
import type { Results } from "./results.ts";
import { countText, SERVER_OF, valuesOf } from "./rows.ts";

type ByKey = Readonly<Record<string, Comparison>>;
/** A text is a label. */
type Descriptions = Readonly<Record<string, string | Omit<Comparison, "values">>>;

/** The described rows that were measured. */
function described(rows: Rows, descriptions: Descriptions): ByKey {
  const measured = Object.entries(descriptions).filter(([key]) => key in rows);
  return Object.fromEntries(
    measured.map(([key, row]) => {
      const values = valuesOf(Object.entries(rows[key]!));
      return [key, { ...(typeof row === "string" ? { label: row } : row), values }];
    }),
  );
}

/** `describe` gets the result, and returns the rows to show by their keys in it. */
function rowsOf<T>(results: Results, part: PartName, describe: (result: T) => Descriptions): ByKey {
  if (!(part in results)) return {};
  const result = results[part].results as T & { readonly rows: Rows };
  return described(result.rows, describe(result));
}

export function tcpRows(results: Results): ByKey {
  return rowsOf(results, "tcp", () => ({
    new: "TCP query on a new connection, CPU µs",
    kept: "TCP query on a kept connection, CPU µs",
    tlsNew: "TLS query in a new session, CPU µs",
    tlsKept: "TLS query on a kept connection, CPU µs",
    https: "HTTPS query on a kept connection, CPU µs",
  }));
}

export function oneProcessorRows(results: Results): ByKey {
  return rowsOf(results, "one-processor", () => ({
    steadyP99: "one processor, 99th percentile, µs",
    startP99: "the same after a first start, µs",
  }));
}

export function overloadRows(results: Results): ByKey {
  return rowsOf(results, "overload", () => ({
    regular: { label: "overload, regular queries answered, %", isRate: true },
  }));
}

export function forwardRows(results: Results): ByKey {
  return rowsOf(results, "forward", ({ rate }: { rate: number }) => ({
    warmCpuUs: "forwarded, cached, CPU µs",
    coldPacedCpuUs: `forwarded, ${countText(rate)} new names per second, CPU µs`,
  }));
}

export function ixfrRows(results: Results): ByKey {
  if (!("ixfr-in" in results)) return {};
  type Saved = { readonly "ixfr-in": { readonly records: number; readonly rows: Rows } };
  const { records, rows } = (results["ixfr-in"].results as Saved)["ixfr-in"];
  const row = (kind: string) => `IXFR into ${countText(records)} records, ${kind}, CPU ms`;
  return described(rows, { unsigned: row("unsigned"), nsec: row("NSEC"), nsec3: row("NSEC3") });
}

export function secondariesRows(results: Results): ByKey {
  return rowsOf(results, "secondaries", ({ zones }: { zones: number }) => ({
    ms: `first transfers of ${countText(zones)} zones, ms`,
  }));
}

export function zoneRows(results: Results): ByKey {
  return rowsOf(results, "zones", ({ zones }: { zones: number }) => {
    const size = `${countText(zones)} zones`;
    return {
      startMs: `${size}: first start, ms`,
      startCpuMs: `${size}: first start, CPU ms`,
      residentMiB: `${size}: memory, MiB`,
      reloadMs: `${size}: reload of one, ms`,
      reloadCpuMs: `${size}: reload of one, CPU ms`,
      restartMs: `${size}: restart, ms`,
      restartReadyMs: `${size}: restart until an edit is served, ms`,
    };
  });
}

interface DataSetsResult {
  readonly delegations: number;
  readonly zones: number;
  readonly withoutDnssec: readonly string[];
}

export function dataSetRows(results: Results): ByKey {
  return rowsOf(results, "data-sets", ({ delegations, zones, withoutDnssec }: DataSetsResult) => {
    const sizes = {
      tld: `${countText(delegations)} delegations`,
      hosting: `${countText(zones)} zones`,
    };
    const notes = Object.fromEntries(withoutDnssec.map((name) => [SERVER_OF[name], "no DNSSEC"]));
    const rows = Object.entries(sizes).flatMap(([kind, size]) => [
      [`${kind} udp`, { label: `answers per second, ${size}`, isRate: true }],
      [`${kind}-signed udp`, { label: "the same, signed", isRate: true, notes }],
    ]);
    return Object.fromEntries(rows);
  });
}
