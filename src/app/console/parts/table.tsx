// SPDX-License-Identifier: Apache-2.0
/** Tables that draw one page of their rows. In a narrow place each row becomes a block. */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Empty } from "./layout.tsx";
import { numberText, type Tone } from "./words.ts";

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** `name` heads its row. `actions` has buttons, and a title for screen readers alone. */
  readonly kind?: "name" | "number" | "long" | "actions";
  /** Makes the title a button that sorts by this value: numbers downwards, text upwards. */
  readonly sortBy?: (row: T) => number | string;
}

export interface TableProps<T> {
  readonly label: string;
  readonly columns: readonly (Column<T> | false)[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  readonly toneOf?: (row: T) => Tone;
  /** Said in place of a table without rows. */
  readonly empty: ComponentChildren;
  readonly pageSize?: number;
}

interface Order {
  readonly title: string;
  readonly isReversed: boolean;
}

const collator = new Intl.Collator("en", { numeric: true });

function sorted<T>(rows: readonly T[], column: Column<T> | undefined, isReversed: boolean) {
  const sortBy = column?.sortBy;
  if (sortBy === undefined) return rows;
  const list = rows.toSorted((one, other) => {
    const [a, b] = [sortBy(one), sortBy(other)];
    return typeof a === "number" ? Number(b) - a : collator.compare(a, String(b));
  });
  return isReversed ? list.reverse() : list;
}

/** A new `key` returns it to the first page, as after a change of a filter. */
export function Table<T>(props: TableProps<T>) {
  const { label, keyOf, toneOf, pageSize = 50 } = props;
  const columns = props.columns.filter((column) => column !== false);
  const [order, setOrder] = useState<Order>({ title: "", isReversed: false });
  const [wanted, setPage] = useState(0);
  const by = columns.find(({ title }) => title === order.title);
  const rows = useMemo(() => sorted(props.rows, by, order.isReversed), [props.rows, order]);
  if (rows.length === 0) return <Empty>{props.empty}</Empty>;
  const page = Math.min(wanted, Math.ceil(rows.length / pageSize) - 1);
  const [first, end] = [page * pageSize, Math.min(rows.length, (page + 1) * pageSize)];
  const sort = (title: string): void => {
    setOrder({ title, isReversed: title === order.title && !order.isReversed });
    setPage(0);
  };
  return (
    <div class={columns.length > 3 ? "table stacks" : "table"}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Title key={column.title} column={column} order={order} row={rows[0]!} sort={sort} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(first, end).map((row) => (
            <tr key={keyOf(row)} class={`row-${toneOf?.(row) || "plain"}`}>
              {columns.map(({ title, kind, cell }) => (
                <td key={title} class={kind && `cell-${kind}`} data-title={title}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <Pager
        text={`${numberText(first + 1)} to ${numberText(end)} of ${numberText(rows.length)}`}
        back={page > 0 && (() => setPage(page - 1))}
        on={end < rows.length && (() => setPage(page + 1))}
      />
    </div>
  );
}

function Title<T>(props: { column: Column<T>; order: Order; row: T; sort(title: string): void }) {
  const { column, order } = props;
  const { title, kind, sortBy } = column;
  const falls = (typeof sortBy?.(props.row) === "number") !== order.isReversed;
  const direction = falls ? "descending" : "ascending";
  return (
    <th
      scope="col"
      class={kind && `cell-${kind}`}
      aria-sort={order.title === title ? direction : undefined}
    >
      {sortBy === undefined ? (
        <span class={kind === "actions" ? "unseen" : undefined}>{title}</span>
      ) : (
        <button type="button" onClick={() => props.sort(title)}>
          {title}
        </button>
      )}
    </th>
  );
}

interface PagerProps {
  readonly text: string;
  readonly back: false | (() => void);
  readonly on: false | (() => void);
}

/** Nothing if there is one page. Its buttons are never `disabled`, which would lose the focus. */
export function Pager({ text, back, on }: PagerProps) {
  if (!back && !on) return null;
  return (
    <div class="pager">
      <span role="status">{text}</span>
      <button type="button" class="small" aria-disabled={!back} onClick={back || undefined}>
        Previous
      </button>
      <button type="button" class="small" aria-disabled={!on} onClick={on || undefined}>
        Next
      </button>
    </div>
  );
}

/** For a list that the server sends in parts. It begins anew when `filter` changes. */
export function useCursor(filter: string) {
  const [state, setState] = useState({ filter, cursors: [] as readonly string[] });
  const cursors = state.filter === filter ? state.cursors : [];
  return {
    cursor: cursors.at(-1) ?? "",
    /** The properties of a `Pager`, given `next` of the part that is shown. */
    pager: (next: string): PagerProps => ({
      text: `Page ${numberText(cursors.length + 1)}`,
      back: cursors.length > 0 && (() => setState({ filter, cursors: cursors.slice(0, -1) })),
      on:
        next !== "" &&
        (() => next !== cursors.at(-1) && setState({ filter, cursors: [...cursors, next] })),
    }),
  };
}
