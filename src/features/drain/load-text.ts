// SPDX-License-Identifier: Apache-2.0
/** The load reports of endpoints, as a table below that of their health. */

import { type Cell, cell, tableText } from "../../runtime/terminal/table.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";

/** Unknown loads that a summary lists. */
const UNKNOWN_SHOWN = 20;

/** Every endpoint that is asked for its load; "" if none is. */
export function loadLines(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = endpoints.flatMap((one) => rowOf(one));
  return rows.length === 0 ? "" : `\n${table(rows, colour)}`;
}

/** Endpoints whose load is unknown or doubted, the first ones and their number; "" if there are none. */
export function unknownLoadLines(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const unknown = endpoints.filter(
    ({ load }) =>
      load?.value === null ||
      load?.doubt !== undefined ||
      load?.resources?.some(({ value }) => value === null),
  );
  if (unknown.length === 0) return "";
  const shown = unknown.slice(0, UNKNOWN_SHOWN).flatMap((one) => rowOf(one));
  const more = unknown.length - UNKNOWN_SHOWN;
  return `\n${table(shown, colour)}${more > 0 ? `  and ${more} more\n` : ""}`;
}

function table(rows: readonly (readonly Cell[])[], colour: boolean): string {
  const columns = [
    { heading: "ENDPOINT" },
    { heading: "LOAD", right: true },
    { heading: "CAPACITY", right: true },
    { heading: "USED", right: true },
    { heading: "LAST REPORT" },
  ] as const;
  return tableText(columns, rows, colour);
}

function rowOf({ endpoint, load }: EndpointStatus): readonly (readonly Cell[])[] {
  if (load === null || load === undefined) return [];
  const further = (load.resources ?? []).flatMap((one) => amountRow(`  ${one.name}`, one));
  return [...amountRow(endpoint, load), ...further];
}

function amountRow(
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

/** Three digits, or all before the point: more are hard to compare by eye. */
function numberText(value: number): string {
  return value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(3)));
}
