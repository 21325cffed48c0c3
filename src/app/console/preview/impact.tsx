// SPDX-License-Identifier: Apache-2.0
/** What a drain or a change would move, and how full the receivers would be. */
import { queriesText } from "../../../base/common/coverage-text.ts";
import type { Impact } from "../../../state/documents/documents.ts";
import { Missing } from "../parts/coverage.tsx";
import { Notice } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { countText, percentText } from "../parts/words.ts";
import {
  amountText,
  fullTone,
  isFuller,
  LEFT_WORDS,
  type Move,
  placesText,
  regionsText,
  type Sides,
  summaryText,
  sumText,
} from "./words.ts";

/** Draws nothing for a reply without the field. */
export function ImpactView({ impact }: { impact: Impact | undefined }) {
  if (impact === undefined) return null;
  const { lost, pops, endpoints, moves, queriesPerSecond: all } = impact;
  const full = pops.filter((one) => isFuller(one) && one.after.fullRatio! >= 1);
  return (
    <section class="impact" aria-label="What moves">
      <p class="impact-summary" role="status">
        {summaryText(impact)}
      </p>
      {lost.regions > 0 && impact.moved.regions > 0 && (
        <Notice tone="bad">
          <p>
            <strong>No endpoint in service is left</strong> for {sumText(lost, all)}.
          </p>
        </Notice>
      )}
      {full.length > 0 && (
        <Notice tone="bad">
          <p>
            <strong>Over capacity:</strong>{" "}
            {full.map(({ pop, after }) => `${pop} (${percentText(after.fullRatio!)})`).join(", ")}.
          </p>
        </Notice>
      )}
      <Receivers
        kind="POP"
        rows={pops.map((one) => ({ ...one, name: one.pop }))}
        more={impact.morePops}
      />
      <Receivers
        kind="Endpoint"
        rows={endpoints.map((one) => ({ ...one, name: one.endpoint }))}
        more={impact.moreEndpoints}
      />
      {moves.length > 0 && <Moves impact={impact} />}
      <p class="hint">{[sourceText(impact), ...impact.notes].join(" ")}</p>
      <Missing coverage={impact.coverage} />
    </section>
  );
}

function sourceText(impact: Impact): string {
  const { moves, pops, endpoints } = impact;
  if (moves.length + pops.length + endpoints.length === 0) return "";
  const traffic = queriesText(impact);
  const hasLoad = pops.length === 0 || pops.some(({ after }) => after.fullRatio !== null);
  return hasLoad
    ? traffic
    : `${traffic} The load of these POPs cannot be predicted without load reports and capacities.`;
}

type Figure = "queriesPerSecond" | "fullRatio";
type Row = Sides & { readonly name: string };

function Receivers({ kind, rows, more }: { kind: string; rows: readonly Row[]; more: number }) {
  const has = (key: Figure): boolean =>
    rows.some(({ before, after }) => (before[key] ?? after[key]) !== null);
  const [hasRate, hasLoad] = [has("queriesPerSecond"), has("fullRatio")];
  if (!hasRate && !hasLoad) return null;
  const most = (key: Figure): number =>
    Math.max(...rows.flatMap(({ before, after }) => [before[key] ?? 0, after[key] ?? 0]));
  const columns: (Column<Row> | false)[] = [
    { title: kind, kind: "name", cell: ({ name }) => name },
    hasRate && {
      title: "Queries/s",
      cell: (row) => (
        <Change row={row} of="queriesPerSecond" whole={hasLoad ? null : most("queriesPerSecond")} />
      ),
    },
    hasLoad && {
      title: "Capacity used",
      cell: (row) => <Change row={row} of="fullRatio" whole={Math.max(1, most("fullRatio"))} />,
    },
  ];
  return (
    <div class="impact-receivers">
      <Table
        label={`${kind}s before and after`}
        columns={columns}
        rows={rows}
        keyOf={({ name }) => name}
        toneOf={(row) => (isFuller(row) ? fullTone(row.after.fullRatio) : "")}
        empty=""
        pageSize={8}
      />
      {more > 0 && <p class="hint">And {countText(more, "smaller change")}.</p>}
    </div>
  );
}

/** `whole` fills the bar; null for no bar. */
function Change({ row, of, whole }: { row: Row; of: Figure; whole: number | null }) {
  const [before, after] = [row.before[of], row.after[of]];
  const isLoad = of === "fullRatio";
  const text = (one?: number | null) =>
    one == null ? "–" : (isLoad ? percentText : amountText)(one);
  const width = (one?: number | null): number => 100 * Math.min(1, (one ?? 0) / (whole || 1));
  const [old, next] = [width(before), width(after)];
  return (
    <span class={`impact-change impact-${(isLoad && fullTone(after ?? null)) || "plain"}`}>
      <span class="impact-before">{text(before)}</span>
      <span class="soft">→</span>
      <span class="impact-after">{text(after)}</span>
      {whole !== null && (before ?? after) !== null && (
        <span class="impact-track">
          <span class="impact-kept" style={{ width: `${Math.min(old, next)}%` }} />
          <span
            class={next > old ? "impact-gained" : "impact-given"}
            style={{ width: `${Math.abs(next - old)}%` }}
          />
          {isLoad && whole > 1 && <span class="impact-limit" style={{ left: `${width(1)}%` }} />}
        </span>
      )}
    </span>
  );
}

function Moves({ impact: { moves, moreMoves, queriesPerSecond: all } }: { impact: Impact }) {
  const columns: (Column<Move> | false)[] = [
    { title: "Clients in", kind: "name", cell: regionsText },
    { title: "Policy", cell: ({ policy }) => policy },
    { title: "From", cell: (move) => placesText(move, move.from) || "no endpoint" },
    { title: "To", cell: (move) => <Target move={move} /> },
    all !== null && {
      title: "Queries/s",
      kind: "number",
      cell: ({ queriesPerSecond: rate }) => (rate === null ? "–" : amountText(rate)),
    },
  ];
  const rest = moreMoves.queriesPerSecond;
  return (
    <div>
      <Table
        label="Moves"
        columns={columns}
        rows={moves}
        keyOf={(move) => String(moves.indexOf(move))}
        empty=""
        pageSize={8}
      />
      {moreMoves.moves > 0 && (
        <p class="hint">
          And {countText(moreMoves.moves, "smaller move")} of{" "}
          {countText(moreMoves.regions, "region")}
          {rest !== null && `, with ${amountText(rest)} queries/s`}.
        </p>
      )}
    </div>
  );
}

function Target({ move }: { move: Move }) {
  return (
    <span>
      {placesText(move, move.to)}
      {move.morePlaces > 0 && ` (${countText(move.morePlaces, "small part")} not shown)`}{" "}
      {move.left !== null && (
        <Badge tone="bad">
          {move.family && `${move.family}: `}
          {LEFT_WORDS[move.left]}
        </Badge>
      )}
      {move.isByLoad && <Badge>by load</Badge>}
    </span>
  );
}
