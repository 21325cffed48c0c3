// SPDX-License-Identifier: Apache-2.0
/**
 * Shows the predicted impact of a drain or a steering change: which clients would move where, and
 * the traffic and load of POPs and endpoints before and after.
 */
import { describePredictionBasis } from "../../../base/common/coverage-text.ts";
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

export function ImpactView({ impact }: { impact: Impact | undefined }) {
  if (impact === undefined) return null;
  // `lost` sums up the clients that would be left without an endpoint in service.
  const { lost, pops, endpoints, moves, queriesPerSecond: totalRate } = impact;
  // The POPs whose load rises, and ends at or above their capacity (`fullRatio` 1).
  const overloaded = pops.filter((pop) => isFuller(pop) && pop.after.fullRatio! >= 1);
  return (
    <section class="impact" aria-label="What moves">
      <p class="impact-summary" role="status">
        {summaryText(impact)}
      </p>
      {lost.regions > 0 && impact.moved.regions > 0 && (
        <Notice tone="bad">
          <p>
            <strong>No endpoint in service is left</strong> for {sumText(lost, totalRate)}.
          </p>
        </Notice>
      )}
      {overloaded.length > 0 && (
        <Notice tone="bad">
          <p>
            <strong>Over capacity:</strong>{" "}
            {overloaded
              .map(({ pop, after }) => `${pop} (${percentText(after.fullRatio!)})`)
              .join(", ")}
            .
          </p>
        </Notice>
      )}
      <Receivers
        kind="POP"
        rows={pops.map((pop) => ({ ...pop, name: pop.pop }))}
        more={impact.morePops}
      />
      <Receivers
        kind="Endpoint"
        rows={endpoints.map((endpoint) => ({ ...endpoint, name: endpoint.endpoint }))}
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
  const traffic = describePredictionBasis(impact);
  const hasLoad = pops.length === 0 || pops.some(({ after }) => after.fullRatio !== null);
  return hasLoad
    ? traffic
    : `${traffic} The load of these POPs cannot be predicted without load reports and capacities.`;
}

/** `fullRatio` is the load divided by the capacity. A figure is null if it is not known. */
type Figure = "queriesPerSecond" | "fullRatio";
type Row = Sides & { readonly name: string };

/**
 * A table of POPs or endpoints with their figures before and after. `more` counts those that the
 * server left out.
 */
function Receivers({ kind, rows, more }: { kind: string; rows: readonly Row[]; more: number }) {
  const has = (key: Figure): boolean =>
    rows.some(({ before, after }) => (before[key] ?? after[key]) !== null);
  const [hasRate, hasLoad] = [has("queriesPerSecond"), has("fullRatio")];
  if (!hasRate && !hasLoad) return null;

  const largest = (key: Figure): number =>
    Math.max(...rows.flatMap(({ before, after }) => [before[key] ?? 0, after[key] ?? 0]));
  const columns: (Column<Row> | false)[] = [
    { title: kind, kind: "name", cell: ({ name }) => name },
    hasRate && {
      title: "Queries/s",
      cell: (row) => (
        <Change
          row={row}
          of="queriesPerSecond"
          whole={hasLoad ? null : largest("queriesPerSecond")}
        />
      ),
    },
    hasLoad && {
      title: "Capacity used",
      cell: (row) => <Change row={row} of="fullRatio" whole={Math.max(1, largest("fullRatio"))} />,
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

/**
 * One figure before and after, with a bar. `whole` is the value that fills the bar; null for no
 * bar.
 */
function Change({ row, of, whole }: { row: Row; of: Figure; whole: number | null }) {
  const [before, after] = [row.before[of], row.after[of]];
  const isLoad = of === "fullRatio";
  const text = (value?: number | null) =>
    value == null ? "–" : (isLoad ? percentText : amountText)(value);
  // In percent of the bar. The bar shows the part that stays, then the part that is gained or lost,
  // and a mark at full capacity if the scale goes beyond it.
  const width = (value?: number | null): number => 100 * Math.min(1, (value ?? 0) / (whole || 1));
  const [widthBefore, widthAfter] = [width(before), width(after)];
  return (
    <span class={`impact-change impact-${(isLoad && fullTone(after ?? null)) || "plain"}`}>
      <span class="impact-before">{text(before)}</span>
      <span class="soft">→</span>
      <span class="impact-after">{text(after)}</span>
      {whole !== null && (before ?? after) !== null && (
        <span class="impact-track">
          <span class="impact-kept" style={{ width: `${Math.min(widthBefore, widthAfter)}%` }} />
          <span
            class={widthAfter > widthBefore ? "impact-gained" : "impact-given"}
            style={{ width: `${Math.abs(widthAfter - widthBefore)}%` }}
          />
          {isLoad && whole > 1 && <span class="impact-limit" style={{ left: `${width(1)}%` }} />}
        </span>
      )}
    </span>
  );
}

function Moves({ impact: { moves, moreMoves, queriesPerSecond: totalRate } }: { impact: Impact }) {
  const columns: (Column<Move> | false)[] = [
    { title: "Clients in", kind: "name", cell: regionsText },
    { title: "Policy", cell: ({ policy }) => policy },
    { title: "From", cell: (move) => placesText(move, move.from) || "no endpoint" },
    { title: "To", cell: (move) => <Target move={move} /> },
    totalRate !== null && {
      title: "Queries/s",
      kind: "number",
      cell: ({ queriesPerSecond: rate }) => (rate === null ? "–" : amountText(rate)),
    },
  ];
  const remainingRate = moreMoves.queriesPerSecond;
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
          {remainingRate !== null && `, with ${amountText(remainingRate)} queries/s`}.
        </p>
      )}
    </div>
  );
}

/**
 * Where clients move to. `left` is what remains for clients that lose their better endpoints: none,
 * or only down or draining ones. `family` is set if that concerns one address family alone.
 */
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
