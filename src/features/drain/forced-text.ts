// SPDX-License-Identifier: Apache-2.0
/**
 * Formats forced states for the terminal, and the result of `azimuth drain` and `force`: the new
 * state, and the clients that move. Policies with the same changes share a line.
 */
import { formatImpact } from "../../reconciler/impact/text.ts";
import { state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type { ForcedResult, ForcedStatus } from "../../state/documents/documents.ts";
import { SERVER, sourceText } from "../../steering/planning/forced.ts";

/** How many names of regions or policies are shown. The rest are only counted. */
const NAMES_SHOWN = 6;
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
export function countText(count: number, singular: string, plural = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}

/** `kernel update, until 14:00 UTC, by ops`. */
export function describeForcedOrigin(
  { source, author, reason, until, emptyAt }: ForcedStatus,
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
export function momentText(time: string, now: number): string {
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
