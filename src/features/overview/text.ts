// SPDX-License-Identifier: Apache-2.0
/**
 * The output of `azimuth top`: readiness, rates, POPs and the last changes, fitted to the height of
 * the terminal.
 */

import { countsCell, state } from "../../runtime/terminal/state-text.ts";
import { cell, paint, tableText } from "../../runtime/terminal/table.ts";
import type {
  BusiestDocument,
  HistoryPoint,
  PopStatus,
  StatusDocument,
  TransitionDocument,
} from "../../state/documents/documents.ts";

export interface Top {
  readonly status: StatusDocument;
  readonly pops: readonly PopStatus[];
  readonly rates: readonly HistoryPoint[];
  /** Oldest first. */
  readonly changes: readonly TransitionDocument[];
  readonly busiest?: BusiestDocument;
}

/** The most changes that are shown, if the POPs leave room for them. */
const CHANGES_MAX = 8;
const BAR_WIDTH = 20;

export function formatTopScreen(top: Top, rows: number, colour: boolean): string {
  const head = formatHeadLines(top, colour);
  const room = Math.max(2, rows - head.length);

  // Each of the two tables needs two more lines: its heading, and an empty line before it.
  const changeRows = Math.max(
    0,
    Math.min(CHANGES_MAX, top.changes.length, room - top.pops.length - 4),
  );
  const popRows = room - (changeRows === 0 ? 0 : changeRows + 2) - 2;

  const pops = formatPopTable(top.pops, Math.max(1, popRows), colour);
  const changesTable =
    changeRows === 0 ? "" : `\n${formatChangeTable(top.changes.slice(-changeRows), colour)}`;
  const lines = `${head.join("\n")}\n\n${pops}${changesTable}`.split("\n").slice(0, rows);
  return `${lines.join("\n").trimEnd()}\n`;
}

function formatHeadLines({ status, rates, busiest }: Top, colour: boolean): string[] {
  const { ok, reasons, warnings = [] } = status.ready;
  const { queriesPerSecond = 0, p99Micros = null } = rates.at(-1) ?? {};
  const { up, total } = status.endpoints;

  const facts = [
    `${formatNumber(queriesPerSecond)} queries/s`,
    ...(p99Micros === null ? [] : [`99 % within ${formatNumber(p99Micros)} µs`]),
    `${up} of ${total} endpoints up`,
    `${status.zones} ${status.zones === 1 ? "zone" : "zones"}`,
  ];
  const names = (busiest?.names ?? []).map(
    (entry) => `${entry.name} ${formatNumber(entry.queriesPerSecond)}/s`,
  );
  const ready = paint(ok ? "ready" : "not ready", ok ? "good" : "bad", colour);

  return [
    `${paint(status.name, "bold", colour)}  ${ready}  ${facts.join(", ")}`,
    ...(names.length === 0 ? [] : [`busiest: ${names.join(", ")}`]),
    ...[...reasons, ...warnings].map((message) => paint(message, ok ? "warn" : "bad", colour)),
  ];
}

/** Lists the POPs with an endpoint that is not up first, then those with the most answers. */
function formatPopTable(pops: readonly PopStatus[], rows: number, colour: boolean): string {
  if (pops.length === 0) return "There are no POPs.\n";

  const highestRate = Math.max(1, ...pops.map(({ answersPerSecond }) => answersPerSecond ?? 0));
  const healthRank = ({ endpoints }: PopStatus): number =>
    endpoints.up === endpoints.total ? 1 : 0;
  const sorted = pops.toSorted(
    (a, b) =>
      healthRank(a) - healthRank(b) || (b.answersPerSecond ?? 0) - (a.answersPerSecond ?? 0),
  );
  const shown = sorted.length > rows ? sorted.slice(0, Math.max(1, rows - 1)) : sorted;

  const hasLoad = pops.some(({ fullRatio }) => fullRatio !== null);
  const table = tableText(
    [
      { heading: "POP" },
      { heading: "ENDPOINTS" },
      ...(hasLoad ? [{ heading: "LOAD", right: true as const }] : []),
      { heading: "ANSWERS/S", right: true as const },
      { heading: "" },
    ],
    shown.map(({ pop, endpoints, fullRatio, answersPerSecond }) => [
      cell(pop, "bold"),
      countsCell(endpoints.total, (status) => endpoints[status]),
      ...(hasLoad ? [cell(fullRatio === null ? "-" : `${Math.round(100 * fullRatio)} %`)] : []),
      cell(answersPerSecond === null ? "-" : formatNumber(answersPerSecond)),
      cell("=".repeat(Math.round((BAR_WIDTH * (answersPerSecond ?? 0)) / highestRate)), "good"),
    ]),
    colour,
  );

  const hiddenCount = pops.length - shown.length;
  return hiddenCount === 0
    ? table
    : `${table}${paint(`and ${hiddenCount} more POPs`, "dim", colour)}\n`;
}

function formatChangeTable(changes: readonly TransitionDocument[], colour: boolean): string {
  return tableText(
    ["LAST CHANGES", "SUBJECT", "STATE", "REASON"].map((heading) => ({ heading })),
    changes
      .toReversed()
      .map(({ at, kind, subject, to, reason }) => [
        cell(`${at.slice(0, 19)}Z`, "dim"),
        cell(`${kind} ${subject}`),
        state(to),
        cell(reason),
      ]),
    colour,
  );
}

function formatNumber(value: number): string {
  return new Intl.NumberFormat("en", { maximumFractionDigits: value < 10 ? 1 : 0 }).format(value);
}
