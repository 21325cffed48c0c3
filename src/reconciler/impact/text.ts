// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the predicted impact of a change for the command line: a summary, and tables of moves,
 * POPs and endpoints.
 */
import { describePredictionBasis } from "../../base/common/coverage-text.ts";
import { type Cell, cell, paint, tableText } from "../../runtime/terminal/table.ts";
import type { Impact } from "../../state/documents/documents.ts";

type Move = Impact["moves"][number];
/**
 * The queries and load of one POP or endpoint, before and after the change. `fullRatio` is load
 * divided by capacity, and null is unknown.
 */
type Sides = Pick<Impact["pops"][number], "before" | "after">;

/** The limits of the tables. `--json` shows more. */
const ROWS_SHOWN = 20;
const REGIONS_SHOWN = 6;

/** By `Move.left`: the endpoints that are left for clients whose service gets worse. */
const LEFT_WORDS = { none: "nobody", down: "down", draining: "draining" } as const;

const percent = (part: number): string => `${Math.round(100 * part)} %`;
const rateText = (rate: number | null): string => (rate === null ? "-" : String(rate));
const regionsText = (count: number): string => `${count} region${count === 1 ? "" : "s"}`;

/** Returns "" if the change affects no region, POP or endpoint. */
export function formatImpact(impact: Impact, colour: boolean): string {
  const { moves, pops, endpoints } = impact;
  if (moves.length + pops.length + endpoints.length === 0) return "";

  const paintLines = (texts: readonly string[], style: "plain" | "bad" | "dim") =>
    texts.map((text) => `${paint(text, style, colour)}\n`).join("");
  const overloadWarnings = pops
    .filter(isOverflowing)
    .map(({ pop, after }) => `${pop} would be at ${percent(after.fullRatio!)} of its capacity.`);
  const byPop = pops.map((row) => [row.pop, row] as const);
  const byEndpoint = endpoints.map((row) => [row.endpoint, row] as const);

  const parts = [
    paintLines([formatSummary(impact)], "plain") + paintLines(overloadWarnings, "bad"),
    formatMovesTable(impact, colour),
    formatBeforeAfterTable("POP", byPop, impact.morePops, colour),
    formatBeforeAfterTable("ENDPOINT", byEndpoint, impact.moreEndpoints, colour),
    paintLines([describePredictionBasis(impact), ...impact.notes], "dim"),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

/** Whether the change leaves a POP or endpoint at or above its capacity, and fuller than before. */
const isOverflowing = ({ before, after }: Sides): boolean =>
  (after.fullRatio ?? 0) >= 1 && after.fullRatio! > (before.fullRatio ?? 0);

function formatSummary({ moved, moves, queriesPerSecond: totalRate }: Impact): string {
  if (moved.regions === 0) return "No client moves to another POP or pool.";

  const hasSeveralPolicies = moves.some(({ policy }) => policy !== moves[0]!.policy);
  const counting = hasSeveralPolicies ? " (regions are counted per policy)" : "";
  const regions = `Clients of ${regionsText(moved.regions)} move${counting}`;
  if (totalRate === null) return `${regions}.`;
  const rate = moved.queriesPerSecond ?? 0;
  return `${regions}: ${rate} queries/s, ${percent(rate / totalRate)} of all.`;
}

function formatMovesTable({ moves, moreMoves }: Impact, colour: boolean): string {
  if (moves.length === 0) return "";

  const rows = moves.slice(0, ROWS_SHOWN).map((move) => {
    // `left` is null unless the service gets worse, and `family` is null if that concerns IPv4 and
    // IPv6 alike. `regions` are the largest of `count` regions.
    const { policy, from, to, left, family, regions, count } = move;
    const names = regions
      .slice(0, REGIONS_SHOWN)
      .map(({ region }) => (region === "default" ? "unknown location" : region));
    const more = count > names.length ? ` and ${count - names.length} more` : "";

    const remarks = [
      ...(move.morePlaces > 0 ? [`${move.morePlaces} more places`] : []),
      ...(move.isByLoad ? ["by load"] : []),
      /**
       * The loss of service is not named if the move has no destination, which reads "nobody"
       * already.
       */
      ...(left === null || to.length === 0 ? [] : [`${family ?? "all"}: ${LEFT_WORDS[left]}`]),
    ];
    const target = formatPlaces(move, to) + (remarks.length > 0 ? ` (${remarks.join(", ")})` : "");
    return [
      cell(policy),
      cell(formatPlaces(move, from)),
      cell(target, left === null ? "plain" : "bad"),
      cell(rateText(move.queriesPerSecond)),
      cell(names.join(", ") + more),
    ];
  });

  const columns = ["POLICY", "FROM", "TO", "QUERIES/S", "REGIONS"].map((heading) =>
    heading === "QUERIES/S" ? { heading, right: true as const } : { heading },
  );
  return tableText(columns, rows, colour) + formatOmittedRows(moves.length + moreMoves.moves);
}

/**
 * Formats the sites on one side of a move. Pools are named only if the move involves more than one.
 */
function formatPlaces({ from, to }: Move, places: Move["from"]): string {
  const hasPools = new Set([...from, ...to].map(({ pool }) => pool)).size > 1;
  // A part that would round to 100 % is not printed.
  const texts = places.map(
    ({ pop, pool, part }) =>
      `${pop}${hasPools ? ` (${pool})` : ""}${part < 0.995 ? ` ${percent(part)}` : ""}`,
  );
  return texts.join(", ") || "nobody";
}

function formatBeforeAfterTable(
  heading: string,
  receivers: readonly (readonly [string, Sides])[],
  omittedCount: number,
  colour: boolean,
): string {
  const isKnown = ({ queriesPerSecond, fullRatio }: Sides["after"]): boolean =>
    (queriesPerSecond ?? fullRatio) !== null;
  if (!receivers.some(([, { before, after }]) => isKnown(before) || isKnown(after))) return "";

  const formatLoad = (ratio: number | null): string => (ratio === null ? "-" : percent(ratio));
  const rows = receivers.slice(0, ROWS_SHOWN).map(([name, sides]): Cell[] => {
    const { before, after } = sides;
    return [
      cell(name, "bold"),
      cell(rateText(before.queriesPerSecond)),
      cell(rateText(after.queriesPerSecond)),
      cell(formatLoad(before.fullRatio)),
      cell(formatLoad(after.fullRatio), isOverflowing(sides) ? "bad" : "plain"),
    ];
  });

  const figures = ["QUERIES/S", "AFTER", "LOAD", "AFTER"].map((title) => {
    return { heading: title, right: true as const };
  });
  return (
    tableText([{ heading }, ...figures], rows, colour) +
    formatOmittedRows(receivers.length + omittedCount)
  );
}

/** `count` is the number of all rows, including those shown. */
const formatOmittedRows = (count: number): string =>
  count > ROWS_SHOWN ? `  and ${count - ROWS_SHOWN} more\n` : "";
