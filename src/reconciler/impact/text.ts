// SPDX-License-Identifier: Apache-2.0
/** The impact of a change, as the commands print it. */
import { queriesText } from "../../base/common/coverage-text.ts";
import { type Cell, cell, paint, tableText } from "../../runtime/terminal/table.ts";
import type { Impact } from "../../state/documents/documents.ts";

type Move = Impact["moves"][number];
type Sides = Pick<Impact["pops"][number], "before" | "after">;

/** `--json` has more. */
const ROWS_SHOWN = 20;
const REGIONS_SHOWN = 6;

const LEFT_WORDS = { none: "nobody", down: "down", draining: "draining" } as const;

const percent = (part: number): string => `${Math.round(100 * part)} %`;
const rateText = (rate: number | null): string => (rate === null ? "-" : String(rate));
const regionsText = (count: number): string => `${count} region${count === 1 ? "" : "s"}`;

/** "" if nothing moves, and no POP gets fuller. */
export function impactText(impact: Impact, colour: boolean): string {
  const { moves, pops, endpoints } = impact;
  if (moves.length + pops.length + endpoints.length === 0) return "";
  const lines = (texts: readonly string[], style: "plain" | "bad" | "dim") =>
    texts.map((text) => `${paint(text, style, colour)}\n`).join("");
  const full = pops
    .filter(isOverflowing)
    .map(({ pop, after }) => `${pop} would be at ${percent(after.fullRatio!)} of its capacity.`);
  const byPop = pops.map((one) => [one.pop, one] as const);
  const byEndpoint = endpoints.map((one) => [one.endpoint, one] as const);
  const parts = [
    lines([summaryOf(impact)], "plain") + lines(full, "bad"),
    movesTable(impact, colour),
    sidesTable("POP", byPop, impact.morePops, colour),
    sidesTable("ENDPOINT", byEndpoint, impact.moreEndpoints, colour),
    lines([queriesText(impact), ...impact.notes], "dim"),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

const isOverflowing = ({ before, after }: Sides): boolean =>
  (after.fullRatio ?? 0) >= 1 && after.fullRatio! > (before.fullRatio ?? 0);

function summaryOf({ moved, moves, queriesPerSecond: all }: Impact): string {
  if (moved.regions === 0) return "No client moves to another POP or pool.";

  const hasSeveralPolicies = moves.some(({ policy }) => policy !== moves[0]!.policy);
  const counting = hasSeveralPolicies ? " (regions are counted per policy)" : "";
  const regions = `Clients of ${regionsText(moved.regions)} move${counting}`;
  if (all === null) return `${regions}.`;
  const rate = moved.queriesPerSecond ?? 0;
  return `${regions}: ${rate} queries/s, ${percent(rate / all)} of all.`;
}

function movesTable({ moves, moreMoves }: Impact, colour: boolean): string {
  if (moves.length === 0) return "";
  const rows = moves.slice(0, ROWS_SHOWN).map((move) => {
    const { policy, from, to, left, family, regions, count } = move;
    const names = regions
      .slice(0, REGIONS_SHOWN)
      .map(({ region }) => (region === "default" ? "unknown location" : region));
    const more = count > names.length ? ` and ${count - names.length} more` : "";
    const remarks = [
      ...(move.morePlaces > 0 ? [`${move.morePlaces} more places`] : []),
      ...(move.isByLoad ? ["by load"] : []),
      ...(left === null || to.length === 0 ? [] : [`${family ?? "all"}: ${LEFT_WORDS[left]}`]),
    ];
    const target = placesText(move, to) + (remarks.length > 0 ? ` (${remarks.join(", ")})` : "");
    return [
      cell(policy),
      cell(placesText(move, from)),
      cell(target, left === null ? "plain" : "bad"),
      cell(rateText(move.queriesPerSecond)),
      cell(names.join(", ") + more),
    ];
  });
  const columns = ["POLICY", "FROM", "TO", "QUERIES/S", "REGIONS"].map((heading) =>
    heading === "QUERIES/S" ? { heading, right: true as const } : { heading },
  );
  return tableText(columns, rows, colour) + restText(moves.length + moreMoves.moves);
}

/** Pools are named if the move is from one to another. */
function placesText({ from, to }: Move, places: Move["from"]): string {
  const hasPools = new Set([...from, ...to].map(({ pool }) => pool)).size > 1;
  const texts = places.map(
    ({ pop, pool, part }) =>
      `${pop}${hasPools ? ` (${pool})` : ""}${part < 0.995 ? ` ${percent(part)}` : ""}`,
  );
  return texts.join(", ") || "nobody";
}

function sidesTable(
  heading: string,
  all: readonly (readonly [string, Sides])[],
  more: number,
  colour: boolean,
): string {
  const isKnown = ({ queriesPerSecond, fullRatio }: Sides["after"]): boolean =>
    (queriesPerSecond ?? fullRatio) !== null;
  if (!all.some(([, { before, after }]) => isKnown(before) || isKnown(after))) return "";
  const load = (ratio: number | null): string => (ratio === null ? "-" : percent(ratio));
  const rows = all.slice(0, ROWS_SHOWN).map(([name, sides]): Cell[] => {
    const { before, after } = sides;
    return [
      cell(name, "bold"),
      cell(rateText(before.queriesPerSecond)),
      cell(rateText(after.queriesPerSecond)),
      cell(load(before.fullRatio)),
      cell(load(after.fullRatio), isOverflowing(sides) ? "bad" : "plain"),
    ];
  });
  const figures = ["QUERIES/S", "AFTER", "LOAD", "AFTER"].map((one) => {
    return { heading: one, right: true as const };
  });
  return tableText([{ heading }, ...figures], rows, colour) + restText(all.length + more);
}

const restText = (count: number): string =>
  count > ROWS_SHOWN ? `  and ${count - ROWS_SHOWN} more\n` : "";
