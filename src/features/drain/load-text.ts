// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the load reports of endpoints for `azimuth endpoints`, as a table below that of their
 * health.
 */

import { type Cell, cell, tableText } from "../../runtime/terminal/table.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";

/** The most endpoints with an unknown load that a summary lists. */
const UNKNOWN_SHOWN = 20;

/** Formats every endpoint that has a load report; "" if there is none. */
export function formatLoads(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = endpoints.flatMap((endpoint) => buildEndpointRows(endpoint));
  return rows.length === 0 ? "" : `\n${formatLoadTable(rows, colour)}`;
}

/**
 * Formats the first endpoints whose load is unknown or doubted, and counts the rest; "" if there
 * are none.
 */
export function formatUnknownLoads(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const unknown = endpoints.filter(
    ({ load }) =>
      load?.value === null ||
      load?.doubt !== undefined ||
      load?.resources?.some(({ value }) => value === null),
  );
  if (unknown.length === 0) return "";

  const shown = unknown.slice(0, UNKNOWN_SHOWN).flatMap((endpoint) => buildEndpointRows(endpoint));
  const more = unknown.length - UNKNOWN_SHOWN;
  return `\n${formatLoadTable(shown, colour)}${more > 0 ? `  and ${more} more\n` : ""}`;
}

function formatLoadTable(rows: readonly (readonly Cell[])[], colour: boolean): string {
  const columns = [
    { heading: "ENDPOINT" },
    { heading: "LOAD", right: true },
    { heading: "CAPACITY", right: true },
    { heading: "USED", right: true },
    { heading: "LAST REPORT" },
  ] as const;
  return tableText(columns, rows, colour);
}

function buildEndpointRows({ endpoint, load }: EndpointStatus): readonly (readonly Cell[])[] {
  if (load === null || load === undefined) return [];
  const resourceRows = (load.resources ?? []).flatMap((resource) =>
    buildLoadRow(`  ${resource.name}`, resource),
  );
  return [...buildLoadRow(endpoint, load), ...resourceRows];
}

function buildLoadRow(
  endpoint: string,
  load: Pick<NonNullable<EndpointStatus["load"]>, "value" | "capacity" | "reason" | "doubt">,
): readonly (readonly Cell[])[] {
  const { value, capacity, doubt } = load;
  const reason = load.reason || (doubt === undefined ? "" : `doubted: ${doubt}`);
  const used = value === null || capacity === null ? null : value / capacity;

  return [
    [
      cell(endpoint, "bold"),
      value === null ? cell("unknown", "warn") : cell(numberText(value)),
      cell(capacity === null ? "-" : numberText(capacity)),
      used === null ? cell("-") : cell(`${Math.round(100 * used)} %`, used >= 1 ? "bad" : "plain"),
      cell(reason === "" ? "accepted" : reason, reason === "" ? "plain" : "warn"),
    ],
  ];
}

/**
 * Rounds to three significant digits, or to a whole number from 100 on. More digits are hard to
 * compare by eye.
 */
function numberText(value: number): string {
  return value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(3)));
}
