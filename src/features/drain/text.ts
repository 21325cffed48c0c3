// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the terminal output of `azimuth drain`, `force` and `endpoints`: the result of a command,
 * how many endpoints are in service at each POP, and which ones are not and why.
 *
 * With hundreds of endpoints a full list hides what matters. So endpoints are counted by place, and
 * only those that are not up are named. A POP that is completely drained or down is one line, not
 * one for each machine. Policies with the same changes share a line too.
 */

import { formatImpact } from "../../reconciler/impact/text.ts";
import { countsCell, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type {
  EndpointStatus,
  ForcedResult,
  ForcedStatus,
} from "../../state/documents/documents.ts";
import { downForText } from "../../steering/health/endpoint-status.ts";
import { SERVER, sourceText } from "../../steering/planning/forced.ts";
import { formatLoads, formatUnknownLoads } from "./load-text.ts";

/** How many names of regions or policies are shown. The rest are only counted. */
const NAMES_SHOWN = 6;
/** How many reasons are shown for a POP that is completely down. */
const REASONS_SHOWN = 3;
/**
 * The label of a map's region `default`. That word would be confusing, since in a policy it means
 * all other clients.
 */
const UNLOCATED = "unknown location";
/** How many lines of moves are shown; `--json` has all of them. */
const MOVES_SHOWN = 20;

export function formatForcedResult(result: ForcedResult, colour: boolean): string {
  const { done, saved, shared, warnings, moves, lastLiving } = result;
  const [head, ...rest] = [
    ...describeResultingState(result),
    ...warnings.map((warning) => printable(`${warning}.`)),
  ];
  const lines = [paint(head ?? "", "bold", colour), ...rest];
  if (result.endpoints !== undefined)
    lines.push(printable(`Endpoints: ${namesCell(result.endpoints).text}.`));
  if (shared === true) lines.push("This applies to all servers of the cluster.");
  if (!saved)
    lines.push(paint("The state could not be saved and is lost at a restart.", "bad", colour));

  // `lastLiving` lists the policies whose clients lose their last endpoint in service. `done` is
  // false for a dry run.
  const losses = lastLiving.map(({ policy, why }) => `policy ${policy}: ${why}`);
  if (losses.length > 0) lines.push("", ...losses.map((loss) => paint(loss, "bad", colour)));
  if (losses.length > 0 && !done) lines.push("Without --force this is refused.");

  const predicted = result.impact === undefined ? "" : formatImpact(result.impact, colour);
  const table = predicted || (moves.length === 0 ? "" : formatMoves(moves, colour));
  return `${lines.join("\n")}\n${table && `\n${table}`}`;
}

/**
 * Describes the subject's state after the command. If an endpoint follows the state of another
 * subject, the warnings report that.
 */
function describeResultingState({
  subject,
  done,
  forced,
  byProbes,
}: ForcedResult): readonly string[] {
  const verb = done ? "is" : "would be";
  if (forced !== null)
    return [`${subject} ${verb} ${forced.state} (${describeForcedOrigin(forced)}).`];
  if (subject === "all") {
    const ended = `All states forced by commands ${done ? "have ended" : "would end"}`;
    return [`${ended}${byProbes ? "; the probes decide again" : ""}.`];
  }
  if (subject === SERVER.id) return [`${subject} ${verb} not forced.`];
  if (byProbes) return [`${subject} ${verb} not forced; the probes decide.`];
  // The subject has no state of its own, but that of another subject applies. For an endpoint
  // (`pool/endpoint`) the warnings say it all.
  return subject.includes("/")
    ? []
    : [`${subject} ${done ? "has" : "would have"} no forced state of its own.`];
}

type Move = ForcedResult["moves"][number];

/**
 * Formats a summary of the clients that move, and a table with a line for each set of regions that
 * move alike.
 */
function formatMoves(moves: readonly Move[], colour: boolean): string {
  // Moves that differ only in their policy share a row.
  const alike = Map.groupBy(moves, (move) => JSON.stringify({ ...move, policy: "" }));
  const rows = [...alike.values()].map((equalMoves) => {
    const { regions } = equalMoves[0]!;
    const [from, to] = createPlaceCells(equalMoves[0]!);
    const unlocated = regions.filter((name) => name === "default");
    const names = [
      ...unlocated.map(() => UNLOCATED),
      ...regions.filter((name) => name !== "default"),
    ];
    const policies = equalMoves.map(({ policy }) => policy);
    return {
      isFirst: unlocated.length > 0,
      row: [namesCell(policies), from, to, namesCell(names)],
    };
  });

  const sorted = rows.toSorted((a, b) => Number(b.isFirst) - Number(a.isFirst));
  const table = tableText(
    [{ heading: "POLICY" }, { heading: "FROM" }, { heading: "TO" }, { heading: "REGIONS" }],
    sorted.slice(0, MOVES_SHOWN).map(({ row }) => row),
    colour,
  );

  const more = rows.length - MOVES_SHOWN;
  const rest = more > 0 ? `  and ${more} more; --json shows all\n` : "";
  return `${summarizeMoves(moves)}\n\n${table}${rest}`;
}

/** `Clients of 4 regions move from fra to ams, iad (2 policies).` */
function summarizeMoves(moves: readonly Move[]): string {
  const regions = new Set(moves.flatMap((move) => move.regions)).size;
  const policies = new Set(moves.map(({ policy }) => policy)).size;
  const places = moves.map(listPlaces);

  // If clients share several POPs, only the POPs that are lost or gained are named, if there are
  // any. Side 0 is where clients come from, and side 1 where they go. So a move from [ams, fra] to
  // [ams, iad] reads "from fra to iad".
  const [from, to] = [0, 1].map((side) => {
    const changed = places.map((pair) =>
      pair[side]!.filter((name) => !pair[1 - side]!.includes(name)),
    );
    const names = places.flatMap((pair, i) => (changed[i]!.length > 0 ? changed[i]! : pair[side]!));
    return abridgePlaces([...new Set(names)].sort(), new Set(changed.flat())).text;
  });

  const count = `${countText(regions, "region")} move from ${from} to ${to}`;
  return printable(`Clients of ${count} (${countText(policies, "policy", "policies")}).`);
}

/** Where clients come from and go to: POPs, with their pools if only these differ. */
function listPlaces({ from, to, fromPools, toPools }: Move): readonly [string[], string[]] {
  const isSame = from.join() === to.join();
  const list = (pops: readonly string[], pools: readonly string[]): string[] => {
    if (pops.length === 0) return ["nobody"];
    // The pools are appended to the last POP: `ams, fra (edge + spare)`.
    return isSame ? pops.with(-1, `${pops.at(-1)} (${pools.join(" + ")})`) : [...pops];
  };
  return [list(from, fromPools), list(to, toPools)];
}

function createPlaceCells(move: Move): readonly [Cell, Cell] {
  const [from, to] = listPlaces(move);
  const changed = new Set(
    [...from, ...to].filter((name) => from.includes(name) !== to.includes(name)),
  );
  const createCell = (pops: readonly string[], places: readonly string[]): Cell =>
    pops.length === 0 ? cell("nobody", "bad") : abridgePlaces(places, changed);
  return [createCell(move.from, from), createCell(move.to, to)];
}

/**
 * Shortens a long list of places, with the `changed` ones first. Clients of an unknown location
 * have all POPs, for example.
 */
function abridgePlaces(places: readonly string[], changed: ReadonlySet<string>): Cell {
  if (places.length <= NAMES_SHOWN) return namesCell(places);
  return namesCell(places.toSorted((a, b) => Number(changed.has(b)) - Number(changed.has(a))));
}

function namesCell(names: readonly string[]): Cell {
  const more = names.length - NAMES_SHOWN;
  const shown = names.slice(0, NAMES_SHOWN).join(", ");
  return cell(more > 0 ? `${shown} and ${more} more` : shown);
}

/** `1 endpoint`, `2 endpoints`. */
function countText(count: number, singular: string, plural = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}

/** `kernel update, until 14:00 UTC, by ops`. */
export function describeForcedOrigin(
  { source, author, reason, until, emptyAt = null }: ForcedStatus,
  now = Date.now(),
): string {
  const isLeaving = emptyAt !== null && Date.parse(emptyAt) > now;
  const parts = [
    ...(reason === "" ? [] : [reason]),
    ...(isLeaving ? [`empty at ${momentText(emptyAt, now)}`] : []),
    ...(until === null ? [] : [`until ${momentText(until, now)}`]),
    `by ${sourceText(source, author)}`,
  ];
  return parts.join(", ");
}

/** The time of day in UTC, with the date unless it is today's. */
function momentText(time: string, now: number): string {
  const [day, clock] = new Date(time).toISOString().split("T") as [string, string];
  const today = new Date(now).toISOString().slice(0, day.length);
  return `${day === today ? "" : `${day} `}${clock.slice(0, "00:00".length)} UTC`;
}

/** Formats the time left until `time`, such as `1 h 58 min` or `12 s`. */
export function formatTimeLeft(time: string, now: number): string {
  const secs = Math.max(0, Math.ceil((Date.parse(time) - now) / 1000));
  const parts = [
    [Math.floor(secs / 86_400), "d"],
    [Math.floor(secs / 3600) % 24, "h"],
    [Math.floor(secs / 60) % 60, "min"],
    [secs % 60, "s"],
  ] as const;

  const first = parts.findIndex(([count]) => count > 0);
  if (first < 0) return "0 s";
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, unit]) => `${count} ${unit}`).join(" ");
}

/** The forced states of a server under a heading; "" if there are none. */
export function formatForcedStates(
  forced: readonly ForcedStatus[],
  now: number,
  colour: boolean,
): string {
  if (forced.length === 0) return "";
  const rows = forced.map((status) => [
    cell(status.subject, "bold"),
    state(status.state),
    cell(status.until === null ? "-" : formatTimeLeft(status.until, now)),
    cell(status.configured ? status.endpoints : "not configured"),
    cell(describeForcedOrigin(status, now)),
  ]);

  const headings = ["FORCED", "STATE", "TIME LEFT", "ENDPOINTS", "WHY"];
  return `\n${tableText(
    headings.map((heading) => ({ heading })),
    rows,
    colour,
  )}`;
}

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

/** Names the probe of an address, such as `web` or `web as x.cdn.example`. */
function describeProbe({ probe = "", host }: EndpointStatus["addresses"][number]): string {
  return host === undefined ? probe : `${probe} as ${host}`;
}

/** Formats the table of endpoints, with a line for each probe of each address. */
export function formatEndpointTable(endpoints: readonly EndpointStatus[], colour: boolean): string {
  if (endpoints.length === 0) return "There are no endpoints.\n";

  const allProbes = endpoints.flatMap(listProbes);
  const hasTls = allProbes.some((probe) => probe.certificateExpiresAt);
  // The column of probe names is left out if it would be the same in every line, unless some probe
  // only observes.
  const showsProbeNames =
    new Set(allProbes.map(describeProbe)).size > 1 ||
    endpoints.some((endpoint) => endpoint.observed);

  const rows = endpoints.flatMap((endpoint) =>
    buildEndpointRows(endpoint, { hasTls, showsProbeNames }),
  );

  return tableText(
    [
      { heading: "ENDPOINT" },
      { heading: "POP" },
      { heading: "STATUS" },
      { heading: "ADDRESS" },
      ...(showsProbeNames ? [{ heading: "ASKED BY" }] : []),
      { heading: "PROBE" },
      { heading: "RTT MS", right: true },
      { heading: "SINCE" },
      ...(hasTls ? [{ heading: "CERTIFICATE" }] : []),
      { heading: "REASON" },
    ],
    rows,
    colour,
  );
}

/** The optional columns of the table of endpoints. */
interface ProbeColumns {
  readonly hasTls: boolean;
  readonly showsProbeNames: boolean;
}

function listProbes(endpoint: EndpointStatus) {
  return [...endpoint.addresses, ...(endpoint.observed ?? [])];
}

function buildEndpointRows(endpoint: EndpointStatus, columns: ProbeColumns): Cell[][] {
  const head = [cell(endpoint.endpoint, "bold"), cell(endpoint.pop), state(endpoint.status)];
  const addresses = buildProbeCells(endpoint, columns);

  const { host, memberOf, unresolved } = endpoint;
  if (unresolved !== undefined) {
    // The host name has no address. Dashes fill the columns before the reason.
    const length = 4 + Number(columns.hasTls) + Number(columns.showsProbeNames);
    const dashes = Array.from({ length }, () => cell("-"));
    return [[...head, ...dashes, cell(unresolved, "warn")]];
  }
  // The addresses of a host name follow as separate endpoints, its members.
  if (host !== undefined && memberOf === undefined) return [[...head, cell(host)]];
  if (addresses.length === 0) return [head];

  // The endpoint's name is shown only beside its first address.
  const blank = [cell(""), cell(""), cell("")];
  return addresses.map((cells, i) => [...(i === 0 ? head : blank), ...cells]);
}

function buildProbeCells(
  endpoint: EndpointStatus,
  { hasTls, showsProbeNames }: ProbeColumns,
): Cell[][] {
  // `listProbes` puts the probes that only observe last.
  return listProbes(endpoint).map((probe, i) => [
    cell(probe.address),
    ...(showsProbeNames
      ? [cell(describeProbe(probe) + (i < endpoint.addresses.length ? "" : " (observes)"))]
      : []),
    state(probe.status),
    cell(probe.rttMs === null ? "-" : probe.rttMs.toFixed(1)),
    cell(probe.since ?? "-"),
    ...(hasTls ? [cell(probe.certificateExpiresAt?.slice(0, 10) ?? "-")] : []),
    cell(probe.reason),
  ]);
}
