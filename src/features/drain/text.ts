// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the terminal output of `azimuth endpoints`: how many endpoints are in service at each
 * POP, and which ones are not and why.
 *
 * With hundreds of endpoints a full list hides what matters. So endpoints are counted by place, and
 * only those that are not up are named. A POP that is completely drained or down is one line, not
 * one for each machine.
 */

import { countsCell, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, paint, tableText } from "../../runtime/terminal/table.ts";
import type { EndpointStatus, ForcedStatus } from "../../state/documents/documents.ts";
import { downForText } from "../../steering/health/endpoint-status.ts";
import { formatEndpointTable } from "./endpoint-table.ts";
import {
  countText,
  describeForcedOrigin,
  formatForcedStates,
  formatTimeLeft,
  momentText,
} from "./forced-text.ts";
import { formatLoads, formatUnknownLoads } from "./load-text.ts";

/** How many reasons are shown for a POP that is completely down. */
const REASONS_SHOWN = 3;

/**
 * Describes the delay that a pool imposes on an endpoint, such as `healthy again, gets clients at
 * 14:00 UTC`.
 */
function delayText({ phase, until }: NonNullable<EndpointStatus["delay"]>, now: number): string {
  const untilText = until === null ? "" : momentText(until, now);
  if (phase === "failing") return `its POP keeps its clients until ${untilText}`;
  return `healthy again, gets clients ${until === null ? "on `azimuth resume`" : `at ${untilText}`}`;
}

/** Endpoints to which a delay of their pool applies, under a heading; "" if there are none. */
function formatDelays(endpoints: readonly EndpointStatus[], now: number, colour: boolean): string {
  const rows = endpoints.flatMap(({ endpoint, status, delay = null }) => {
    if (delay === null) return [];
    const left = delay.until === null ? "-" : formatTimeLeft(delay.until, now);
    return [[cell(endpoint, "bold"), state(status), cell(left), cell(delayText(delay, now))]];
  });
  if (rows.length === 0) return "";
  const headings = ["DELAYED", "STATUS", "TIME LEFT", "WHY"].map((heading) => ({ heading }));
  return `\n${tableText(headings, rows, colour)}`;
}

/**
 * Formats the endpoints that are down for some regions only, under a heading; "" if there are none.
 */
function formatRegionalOutages(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = endpoints.flatMap((endpoint) => {
    const text = downForText(endpoint.downFor ?? []);
    return text === ""
      ? []
      : [[cell(endpoint.endpoint, "bold"), cell(endpoint.pop), cell(text, "warn")]];
  });
  if (rows.length === 0) return "";
  const headings = ["BY REGION", "POP", "STATUS"].map((heading) => ({ heading }));
  return `\n${tableText(headings, rows, colour)}`;
}

/**
 * Formats the full list: every endpoint with its addresses and its load, and the forced states that
 * apply.
 */
export function formatEndpointList(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const forced = endpoints.flatMap((endpoint) => endpoint.forced ?? []);
  const states = new Map(forced.map((status) => [status.subject, status]));
  return [
    formatEndpointTable(endpoints, colour),
    formatRegionalOutages(endpoints, colour),
    formatLoads(endpoints, colour),
    formatDelays(endpoints, Date.now(), colour),
    formatForcedStates([...states.values()], Date.now(), colour),
  ].join("");
}

/**
 * Formats the summary: how many endpoints are up, in total and for each pool at each POP with the
 * worst first. Then it lists those that are not up.
 */
export function formatEndpointSummary(all: readonly EndpointStatus[], colour: boolean): string {
  const endpoints = all.filter(({ memberOf }) => memberOf === undefined);
  const serving = new Set(
    endpoints.flatMap((endpoint) => (endpoint.status === "up" ? endpoint.endpoint : [])),
  );
  // A member, one address of an endpoint with a host name, is listed only if its endpoint is up and
  // so hides its failure.
  const members = all.filter(
    (member) => serving.has(member.memberOf ?? "") && member.status !== "unknown",
  );
  if (endpoints.length === 0) return "There are no endpoints.\n";

  const places = [...Map.groupBy(endpoints, ({ pop, pool }) => `${pop} ${pool}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, group]) => ({ group, up: group.filter(({ status }) => status === "up").length }));

  // The order is none up, some up, all up. Within each class it stays that of the names.
  const rankHealth = ({ group, up }: (typeof places)[number]): number => {
    if (up === 0) return 0;
    return up < group.length ? 1 : 2;
  };
  const rows = places
    .toSorted((a, b) => rankHealth(a) - rankHealth(b))
    .map(({ group }) => [cell(group[0]!.pop, "bold"), cell(group[0]!.pool), countByStatus(group)]);

  const headings = [{ heading: "POP" }, { heading: "POOL" }, { heading: "ENDPOINTS" }];
  const { text, style } = countByStatus(endpoints);
  const table = tableText(headings, rows, colour);
  const trouble =
    formatNotUp([...endpoints, ...members], colour) + formatUnknownLoads(endpoints, colour);
  return `${paint(text, style, colour)}\n\n${table}${trouble}`;
}

function countByStatus(endpoints: readonly EndpointStatus[]): Cell {
  const counts = Map.groupBy(endpoints, ({ status }) => status);
  return countsCell(endpoints.length, (status) => counts.get(status)?.length ?? 0);
}

/**
 * Formats a line for each forced state, each POP whose endpoints are all in the same bad state, and
 * each other endpoint that is not up.
 */
function formatNotUp(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = new Map<string, readonly Cell[]>();
  const pops = Map.groupBy(endpoints, ({ pop }) => pop);
  for (const row of endpoints) {
    const { endpoint, status, forced, pop } = row;
    if (forced !== null) rows.set(forced.subject, buildForcedRow(forced, endpoint));
    if (forced !== null || status === "up") continue;

    const popEndpoints = pops.get(pop)!;
    const isWhole =
      popEndpoints.length > 1 &&
      popEndpoints.every((other) => other.forced === null && other.status === status);
    const subject = isWhole ? `pop:${pop}` : endpoint;
    if (!rows.has(subject))
      rows.set(subject, buildNotUpRow(subject, isWhole ? popEndpoints : [row]));
  }

  if (rows.size === 0) return "";
  return `\n${tableText([{ heading: "SUBJECT" }, { heading: "STATUS" }], [...rows.values()], colour)}`;
}

function buildForcedRow(forced: ForcedStatus, endpoint: string): Cell[] {
  const { subject } = forced;
  const size = subject === endpoint ? "" : `, ${countText(forced.endpoints, "endpoint")}`;
  const why = `${forced.state} (${describeForcedOrigin(forced)})${size}`;
  return [cell(subject, "bold"), cell(why, state(forced.state).style)];
}

/** `endpoints` is one endpoint, or all of a POP if they have the same status. */
function buildNotUpRow(subject: string, endpoints: readonly EndpointStatus[]): Cell[] {
  const { status } = endpoints[0]!;
  const why = describeReasons(endpoints);
  const size = endpoints.length > 1 ? `, all ${endpoints.length} endpoints` : "";
  const text = `${status}${why === "" ? "" : ` (${why})`}${size}`;
  return [cell(subject, "bold"), cell(text, state(status).style)];
}

/**
 * Describes why these endpoints are not up: the regions concerned, each distinct reason of the
 * probes with the most frequent first, and the delay.
 */
function describeReasons(endpoints: readonly EndpointStatus[]): string {
  const regions = [...new Set(endpoints.map(({ downFor = [] }) => downForText(downFor)))];
  const addresses = endpoints.flatMap((endpoint) => endpoint.addresses);
  const bad = addresses.filter(({ status, reason }) => status !== "up" && reason !== "");
  const unresolved = endpoints.flatMap(({ unresolved: reason }) => (reason ? [{ reason }] : []));
  const reasons = [...Map.groupBy([...bad, ...unresolved], ({ reason }) => reason)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([reason]) => reason);

  // Only the delay that ends last is shown. One without an end sorts as "9", after any date.
  const delays = endpoints.flatMap(({ delay }) => delay ?? []);
  const last = delays.toSorted((a, b) => ((a.until ?? "9") < (b.until ?? "9") ? 1 : -1))[0];

  const more = reasons.length - REASONS_SHOWN;
  const shown = reasons.slice(0, REASONS_SHOWN).join("; ");
  const parts = [...regions, more > 0 ? `${shown} and ${more} more` : shown];
  if (last !== undefined) parts.push(delayText(last, Date.now()));
  return parts.filter((part) => part !== "").join("; ");
}
