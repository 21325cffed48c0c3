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

/** Lines for changes, if the POPs leave them. */
const CHANGES_MAX = 8;
const BAR_WIDTH = 20;

/** At most `rows` lines. */
export function topText(top: Top, rows: number, colour: boolean): string {
  const head = headLines(top, colour);
  const room = Math.max(2, rows - head.length);
  // A heading, and an empty line before it.
  const changes = Math.max(
    0,
    Math.min(CHANGES_MAX, top.changes.length, room - top.pops.length - 4),
  );
  const popRows = room - (changes === 0 ? 0 : changes + 2) - 2;
  const pops = popsText(top.pops, Math.max(1, popRows), colour);
  const last = changes === 0 ? "" : `\n${changesText(top.changes.slice(-changes), colour)}`;
  const lines = `${head.join("\n")}\n\n${pops}${last}`.split("\n").slice(0, rows);
  return `${lines.join("\n").trimEnd()}\n`;
}

function headLines({ status, rates, busiest }: Top, colour: boolean): string[] {
  const { ok, reasons, warnings = [] } = status.ready;
  const { queriesPerSecond = 0, p99Micros = null } = rates.at(-1) ?? {};
  const { up, total } = status.endpoints;
  const facts = [
    `${numberText(queriesPerSecond)} queries/s`,
    ...(p99Micros === null ? [] : [`99 % within ${numberText(p99Micros)} µs`]),
    `${up} of ${total} endpoints up`,
    `${status.zones} ${status.zones === 1 ? "zone" : "zones"}`,
  ];
  const names = (busiest?.names ?? []).map(
    (one) => `${one.name} ${numberText(one.queriesPerSecond)}/s`,
  );
  const ready = paint(ok ? "ready" : "not ready", ok ? "good" : "bad", colour);
  return [
    `${paint(status.name, "bold", colour)}  ${ready}  ${facts.join(", ")}`,
    ...(names.length === 0 ? [] : [`busiest: ${names.join(", ")}`]),
    ...[...reasons, ...warnings].map((one) => paint(one, ok ? "warn" : "bad", colour)),
  ];
}

/** POPs in trouble first, then those with the most answers. */
function popsText(pops: readonly PopStatus[], rows: number, colour: boolean): string {
  if (pops.length === 0) return "There are no POPs.\n";
  const most = Math.max(1, ...pops.map(({ answersPerSecond }) => answersPerSecond ?? 0));
  const isWell = ({ endpoints }: PopStatus): number => (endpoints.up === endpoints.total ? 1 : 0);
  const sorted = pops.toSorted(
    (a, b) => isWell(a) - isWell(b) || (b.answersPerSecond ?? 0) - (a.answersPerSecond ?? 0),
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
      cell(answersPerSecond === null ? "-" : numberText(answersPerSecond)),
      cell("=".repeat(Math.round((BAR_WIDTH * (answersPerSecond ?? 0)) / most)), "good"),
    ]),
    colour,
  );
  const more = pops.length - shown.length;
  return more === 0 ? table : `${table}${paint(`and ${more} more POPs`, "dim", colour)}\n`;
}

function changesText(changes: readonly TransitionDocument[], colour: boolean): string {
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

function numberText(value: number): string {
  return new Intl.NumberFormat("en", { maximumFractionDigits: value < 10 ? 1 : 0 }).format(value);
}
