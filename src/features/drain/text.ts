// SPDX-License-Identifier: Apache-2.0
/**
 * Text about forced states and their endpoints: the result of a command, how many endpoints of each
 * place are in service, and which ones are not and why.
 *
 * With hundreds of endpoints a full list hides what matters. So endpoints are counted by place, and
 * only those that are not up are named. A POP that is completely drained or down is one line, not
 * one for each machine. Policies with the same changes share a line too.
 */

import { impactText } from "../../reconciler/impact/text.ts";
import { countsCell, state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type {
  EndpointStatus,
  ForcedResult,
  ForcedStatus,
} from "../../state/documents/documents.ts";
import { downForText } from "../../steering/health/endpoint-status.ts";
import { SERVER, sourceText } from "../../steering/planning/forced.ts";
import { loadLines, unknownLoadLines } from "./load-text.ts";

/** Names of regions or policies that are shown before the rest is a number. */
const NAMES_SHOWN = 6;
/** Reasons of a POP that is dead as a whole. */
const REASONS_SHOWN = 3;
/** The region `default` of a map. In a policy the same word is the row of all other clients. */
const UNLOCATED = "unknown location";
/** Lines of moves; `--json` has all of them. */
const MOVES_SHOWN = 20;

export function forcedResultText(result: ForcedResult, colour: boolean): string {
  const { done, saved, shared, warnings, moves, lastLiving } = result;
  const [head, ...rest] = [...headOf(result), ...warnings.map((one) => printable(`${one}.`))];
  const lines = [paint(head ?? "", "bold", colour), ...rest];
  if (result.endpoints !== undefined)
    lines.push(printable(`Endpoints: ${namesCell(result.endpoints).text}.`));
  if (shared === true) lines.push("This applies to all servers of the cluster.");
  if (!saved)
    lines.push(paint("The state could not be saved and is lost at a restart.", "bad", colour));
  const losses = lastLiving.map(({ policy, why }) => `policy ${policy}: ${why}`);
  if (losses.length > 0) lines.push("", ...losses.map((one) => paint(one, "bad", colour)));
  if (losses.length > 0 && !done) lines.push("Without --force this is refused.");
  const predicted = result.impact === undefined ? "" : impactText(result.impact, colour);
  const table = predicted || (moves.length === 0 ? "" : movesText(moves, colour));
  return `${lines.join("\n")}\n${table && `\n${table}`}`;
}

/** The present state. If an endpoint follows the state of another subject, the warnings report that. */
function headOf({ subject, done, forced, byProbes }: ForcedResult): readonly string[] {
  const verb = done ? "is" : "would be";
  if (forced !== null) return [`${subject} ${verb} ${forced.state} (${whyText(forced)}).`];
  if (subject === "all") {
    const ended = `All states forced by commands ${done ? "have ended" : "would end"}`;
    return [`${ended}${byProbes ? "; the probes decide again" : ""}.`];
  }
  if (subject === SERVER.id) return [`${subject} ${verb} not forced.`];
  if (byProbes) return [`${subject} ${verb} not forced; the probes decide.`];
  return subject.includes("/")
    ? []
    : [`${subject} ${done ? "has" : "would have"} no forced state of its own.`];
}

type Move = ForcedResult["moves"][number];

/** How much moves, and a line for each set of regions that moves alike. */
function movesText(moves: readonly Move[], colour: boolean): string {
  const alike = Map.groupBy(moves, (move) => JSON.stringify({ ...move, policy: "" }));
  const rows = [...alike.values()].map((same) => {
    const { regions } = same[0]!;
    const [from, to] = createPlaceCells(same[0]!);
    const first = regions.filter((name) => name === "default");
    const names = [...first.map(() => UNLOCATED), ...regions.filter((name) => name !== "default")];
    const policies = same.map(({ policy }) => policy);
    return { isFirst: first.length > 0, row: [namesCell(policies), from, to, namesCell(names)] };
  });
  const sorted = rows.toSorted((a, b) => Number(b.isFirst) - Number(a.isFirst));
  const table = tableText(
    [{ heading: "POLICY" }, { heading: "FROM" }, { heading: "TO" }, { heading: "REGIONS" }],
    sorted.slice(0, MOVES_SHOWN).map(({ row }) => row),
    colour,
  );
  const more = rows.length - MOVES_SHOWN;
  const rest = more > 0 ? `  and ${more} more; --json shows all\n` : "";
  return `${movesSummary(moves)}\n\n${table}${rest}`;
}

/** `Clients of 4 regions move from fra to ams, iad (2 policies).` */
function movesSummary(moves: readonly Move[]): string {
  const regions = new Set(moves.flatMap((move) => move.regions)).size;
  const policies = new Set(moves.map(({ policy }) => policy)).size;
  const places = moves.map(listPlaces);

  // Where clients share several POPs, only those that leave or come are named, if there are any.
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

/** Clients of an unknown location are spread over all POPs. A list that is cut keeps the `changed` ones. */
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
function countText(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** `kernel update, until 14:00 UTC, by ops`. */
export function whyText(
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

/** `1 h 58 min`, `12 s`: what is left until `time`. */
export function leftText(time: string, now: number): string {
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
export function forcedLines(forced: readonly ForcedStatus[], now: number, colour: boolean): string {
  if (forced.length === 0) return "";
  const rows = forced.map((one) => [
    cell(one.subject, "bold"),
    state(one.state),
    cell(one.until === null ? "-" : leftText(one.until, now)),
    cell(one.configured ? one.endpoints : "not configured"),
    cell(whyText(one, now)),
  ]);
  const headings = ["FORCED", "STATE", "TIME LEFT", "ENDPOINTS", "WHY"];
  return `\n${tableText(
    headings.map((heading) => ({ heading })),
    rows,
    colour,
  )}`;
}

/** What the delay of its pool does to an endpoint: `healthy again, gets clients at 14:00 UTC`. */
function delayText({ phase, until }: NonNullable<EndpointStatus["delay"]>, now: number): string {
  const at = until === null ? "" : momentText(until, now);
  if (phase === "failing") return `its POP keeps its clients until ${at}`;
  return `healthy again, gets clients ${until === null ? "on `azimuth resume`" : `at ${at}`}`;
}

/** Endpoints to which a delay of their pool applies, under a heading; "" if there are none. */
function delayLines(endpoints: readonly EndpointStatus[], now: number, colour: boolean): string {
  const rows = endpoints.flatMap(({ endpoint, status, delay = null }) => {
    if (delay === null) return [];
    const left = delay.until === null ? "-" : leftText(delay.until, now);
    return [[cell(endpoint, "bold"), state(status), cell(left), cell(delayText(delay, now))]];
  });
  if (rows.length === 0) return "";
  const headings = ["DELAYED", "STATUS", "TIME LEFT", "WHY"].map((heading) => ({ heading }));
  return `\n${tableText(headings, rows, colour)}`;
}

/** Endpoints that some regions do not get, under a heading; "" if there are none. */
function downForLines(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = endpoints.flatMap((one) => {
    const text = downForText(one.downFor ?? []);
    return text === "" ? [] : [[cell(one.endpoint, "bold"), cell(one.pop), cell(text, "warn")]];
  });
  if (rows.length === 0) return "";
  const headings = ["BY REGION", "POP", "STATUS"].map((heading) => ({ heading }));
  return `\n${tableText(headings, rows, colour)}`;
}

/** Every endpoint with its addresses, its load, and the forced states that some of them go by. */
export function endpointsListText(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const forced = endpoints.flatMap((one) => one.forced ?? []);
  const states = new Map(forced.map((one) => [one.subject, one]));
  return [
    endpointsText(endpoints, colour),
    downForLines(endpoints, colour),
    loadLines(endpoints, colour),
    delayLines(endpoints, Date.now(), colour),
    forcedLines([...states.values()], Date.now(), colour),
  ].join("");
}

/**
 * How many endpoints are up, in all and at each POP of each pool, the worst places first; and what is
 * not simply up.
 */
export function summaryText(all: readonly EndpointStatus[], colour: boolean): string {
  const endpoints = all.filter(({ memberOf }) => memberOf === undefined);
  const serving = new Set(endpoints.flatMap((one) => (one.status === "up" ? one.endpoint : [])));
  // A member is listed only if its endpoint does not show its trouble.
  const members = all.filter((one) => serving.has(one.memberOf ?? "") && one.status !== "unknown");
  if (endpoints.length === 0) return "There are no endpoints.\n";
  const places = [...Map.groupBy(endpoints, ({ pop, pool }) => `${pop} ${pool}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, own]) => ({ own, up: own.filter(({ status }) => status === "up").length }));
  // None up, some up, all up: within each class the order of names stays.
  const order = ({ own, up }: (typeof places)[number]): number =>
    up === 0 ? 0 : up < own.length ? 1 : 2;
  const rows = places
    .toSorted((a, b) => order(a) - order(b))
    .map(({ own }) => [cell(own[0]!.pop, "bold"), cell(own[0]!.pool), countsOf(own)]);
  const headings = [{ heading: "POP" }, { heading: "POOL" }, { heading: "ENDPOINTS" }];
  const { text, style } = countsOf(endpoints);
  const table = tableText(headings, rows, colour);
  const trouble =
    troubleText([...endpoints, ...members], colour) + unknownLoadLines(endpoints, colour);
  return `${paint(text, style, colour)}\n\n${table}${trouble}`;
}

function countsOf(endpoints: readonly EndpointStatus[]): Cell {
  const counts = Map.groupBy(endpoints, ({ status }) => status);
  return countsCell(endpoints.length, (status) => counts.get(status)?.length ?? 0);
}

/** A line for each forced state, each POP that is dead as a whole, and every other endpoint not up. */
function troubleText(endpoints: readonly EndpointStatus[], colour: boolean): string {
  const rows = new Map<string, readonly Cell[]>();
  const pops = Map.groupBy(endpoints, ({ pop }) => pop);
  for (const one of endpoints) {
    const { endpoint, status, forced, pop } = one;
    if (forced !== null) {
      const { subject } = forced;
      const size = subject === endpoint ? "" : `, ${countText(forced.endpoints, "endpoint")}`;
      const why = `${forced.state} (${whyText(forced)})${size}`;
      rows.set(subject, [cell(subject, "bold"), cell(why, state(forced.state).style)]);
    } else if (status !== "up") {
      const all = pops.get(pop)!;
      const isWhole = all.length > 1 && all.every((e) => e.forced === null && e.status === status);
      const subject = isWhole ? `pop:${pop}` : endpoint;
      if (rows.has(subject)) continue;
      const why = reasonsText(isWhole ? all : [one]);
      const size = isWhole ? `, all ${all.length} endpoints` : "";
      const text = `${status}${why === "" ? "" : ` (${why})`}${size}`;
      rows.set(subject, [cell(subject, "bold"), cell(text, state(status).style)]);
    }
  }
  if (rows.size === 0) return "";
  return `\n${tableText([{ heading: "SUBJECT" }, { heading: "STATUS" }], [...rows.values()], colour)}`;
}

/**
 * Why these are not up: for which regions, each reason of the probes once, the most frequent first, and
 * the delay.
 */
function reasonsText(endpoints: readonly EndpointStatus[]): string {
  const regions = [...new Set(endpoints.map(({ downFor = [] }) => downForText(downFor)))];
  const addresses = endpoints.flatMap((one) => one.addresses);
  const bad = addresses.filter(({ status, reason }) => status !== "up" && reason !== "");
  const unresolved = endpoints.flatMap(({ unresolved: reason }) => (reason ? [{ reason }] : []));
  const reasons = [...Map.groupBy([...bad, ...unresolved], ({ reason }) => reason)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([reason]) => reason);
  // The one that ends last stands for all.
  const delays = endpoints.flatMap(({ delay }) => delay ?? []);
  const last = delays.toSorted((a, b) => ((a.until ?? "9") < (b.until ?? "9") ? 1 : -1))[0];
  const more = reasons.length - REASONS_SHOWN;
  const shown = reasons.slice(0, REASONS_SHOWN).join("; ");
  const parts = [...regions, more > 0 ? `${shown} and ${more} more` : shown];
  if (last !== undefined) parts.push(delayText(last, Date.now()));
  return parts.filter((part) => part !== "").join("; ");
}

/** `web`, `web as x.cdn.example`. */
function askedText({ probe = "", host }: EndpointStatus["addresses"][number]): string {
  return host === undefined ? probe : `${probe} as ${host}`;
}

export function endpointsText(endpoints: readonly EndpointStatus[], colour: boolean): string {
  if (endpoints.length === 0) return "There are no endpoints.\n";
  const probesOf = (one: EndpointStatus) => [...one.addresses, ...(one.observed ?? [])];
  const all = endpoints.flatMap(probesOf);
  const hasTls = all.some((each) => each.certificateExpiresAt);
  // With one probe for all, the column would repeat it.
  const hasNames = new Set(all.map(askedText)).size > 1 || endpoints.some((one) => one.observed);
  const rows = endpoints.flatMap((endpoint) => {
    const head = [cell(endpoint.endpoint, "bold"), cell(endpoint.pop), state(endpoint.status)];
    // Only the first address stands beside the endpoint; the others belong to the line above.
    const addresses = probesOf(endpoint).map((each, i) => [
      cell(each.address),
      ...(hasNames
        ? [cell(askedText(each) + (i < endpoint.addresses.length ? "" : " (observes)"))]
        : []),
      state(each.status),
      cell(each.rttMs === null ? "-" : each.rttMs.toFixed(1)),
      cell(each.since ?? "-"),
      ...(hasTls ? [cell(each.certificateExpiresAt?.slice(0, 10) ?? "-")] : []),
      cell(each.reason),
    ]);
    const blank = [cell(""), cell(""), cell("")];
    const { host, memberOf, unresolved } = endpoint;
    if (unresolved !== undefined) {
      const dashes = Array.from({ length: hasTls ? 5 : 4 }, () => cell("-"));
      return [[...head, ...dashes, cell(unresolved, "warn")]];
    }
    // Its addresses follow as members.
    if (host !== undefined && memberOf === undefined) return [[...head, cell(host)]];
    if (addresses.length === 0) return [head];
    return addresses.map((each, i) => [...(i === 0 ? head : blank), ...each]);
  });
  return tableText(
    [
      { heading: "ENDPOINT" },
      { heading: "POP" },
      { heading: "STATUS" },
      { heading: "ADDRESS" },
      ...(hasNames ? [{ heading: "ASKED BY" }] : []),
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
