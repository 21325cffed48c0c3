// SPDX-License-Identifier: Apache-2.0
/**
 * Formats states (in their colours), counts of states and lists of faults, for the commands of
 * several features.
 */
import { type HealthStatus, healthStatuses } from "../../steering/health/types.ts";
import { type Cell, cell, paint, type Style } from "./table.ts";

const STATE_STYLES: Readonly<Record<string, Style>> = {
  up: "good",
  loaded: "good",
  running: "good",
  degraded: "warn",
  draining: "warn",
  stale: "warn",
  loading: "warn",
  unknown: "warn",
  down: "bad",
  failed: "bad",
  dead: "bad",
};

export const state = (text: string): Cell => cell(text, STATE_STYLES[text] ?? "plain");

/** `11 of 12 up, 1 draining`. */
export function countsCell(total: number, countOf: (status: HealthStatus) => number): Cell {
  const up = countOf("up");
  const others = healthStatuses
    .filter((status) => status !== "up" && countOf(status) > 0)
    .map((status) => `${countOf(status)} ${status}`);
  const text = [`${up} of ${total} up`, ...others].join(", ");
  return cell(text, up === total ? "good" : up === 0 ? "bad" : "warn");
}

/** Faults under a heading; "" if there are none. */
export function faultLines(heading: string, faults: readonly string[], colour: boolean): string {
  if (faults.length === 0) return "";
  const lines = faults.map((line) => `  ${paint(line, "plain", colour)}\n`);
  return `\n${paint(heading, "bold", colour)}\n${lines.join("")}`;
}
