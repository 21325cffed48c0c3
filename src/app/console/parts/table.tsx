// SPDX-License-Identifier: Apache-2.0
/**
 * A sortable table that shows its rows page by page, and a pager for lists that the server pages.
 * On a narrow screen each row becomes a block.
 */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Empty } from "./layout.tsx";
import { numberText, type Tone } from "./words.ts";

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /**
   * Selects the style. `name` is the heading of its row. `actions` holds buttons, and only screen
   * readers get its title.
   */
  readonly kind?: "name" | "number" | "long" | "actions";
  /** Makes the title a button that sorts by this value: numbers descending, text ascending. */
  readonly sortBy?: (row: T) => number | string;
}

export interface TableProps<T> {
  readonly label: string;
  /** `false` entries are skipped, so a column can be written as `condition && column`. */
  readonly columns: readonly (Column<T> | false)[];
  readonly rows: readonly T[];
  readonly keyOf: (row: T) => string;
  readonly toneOf?: (row: T) => Tone;
  /** Shown in place of a table without rows. */
  readonly empty: ComponentChildren;
  readonly pageSize?: number;
}

interface SortOrder {
  /** The title of the column to sort by; "" keeps the given order. */
  readonly title: string;
  readonly isReversed: boolean;
}

const collator = new Intl.Collator("en", { numeric: true });

function sortRows<T>(rows: readonly T[], column: Column<T> | undefined, isReversed: boolean) {
  const sortBy = column?.sortBy;
  if (sortBy === undefined) return rows;
  const list = rows.toSorted((rowA, rowB) => {
    const [a, b] = [sortBy(rowA), sortBy(rowB)];
    return typeof a === "number" ? Number(b) - a : collator.compare(a, String(b));
  });
  return isReversed ? list.reverse() : list;
}

/** Change its `key` to go back to the first page, as after a change of a filter. */
export function Table<T>(props: TableProps<T>) {
  const { label, keyOf, toneOf, pageSize = 50 } = props;
  const columns = props.columns.filter((column) => column !== false);
  const [order, setOrder] = useState<SortOrder>({ title: "", isReversed: false });
  const [wantedPage, setPage] = useState(0);
  const sortColumn = columns.find(({ title }) => title === order.title);
  const rows = useMemo(
    () => sortRows(props.rows, sortColumn, order.isReversed),
    [props.rows, order],
  );
  if (rows.length === 0) return <Empty>{props.empty}</Empty>;

  // The list may have shrunk since the user chose the page.
  const page = Math.min(wantedPage, Math.ceil(rows.length / pageSize) - 1);
  const [first, end] = [page * pageSize, Math.min(rows.length, (page + 1) * pageSize)];
  // A second click on the same title reverses the order.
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

/**
 * The heading of a column. `row` is any row, and shows whether the column sorts by numbers or by
 * text.
 */
function Title<T>(props: {
  column: Column<T>;
  order: SortOrder;
  row: T;
  sort(title: string): void;
}) {
  const { column, order } = props;
  const { title, kind, sortBy } = column;
  // Numbers descend and text ascends, unless the order is reversed.
  const isDescending = (typeof sortBy?.(props.row) === "number") !== order.isReversed;
  const direction = isDescending ? "descending" : "ascending";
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
  /** Goes to the previous page; false on the first. */
  readonly back: false | (() => void);
  /** Goes to the next page; false on the last. */
  readonly on: false | (() => void);
}

/**
 * Renders nothing if there is only one page. Its buttons use `aria-disabled`, because `disabled`
 * would lose the focus.
 */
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

/**
 * Tracks the cursors of a list that the server sends in pages. It returns to the first page when
 * `filter` changes.
 */
export function useCursor(filter: string) {
  // `cursors` is a stack with the cursor of each page after the first, up to the shown one.
  const [state, setState] = useState({ filter, cursors: [] as readonly string[] });
  const cursors = state.filter === filter ? state.cursors : [];
  return {
    cursor: cursors.at(-1) ?? "",
    /** Returns the properties of a `Pager`, given the cursor that follows the shown page. */
    pager: (next: string): PagerProps => ({
      text: `Page ${numberText(cursors.length + 1)}`,
      back: cursors.length > 0 && (() => setState({ filter, cursors: cursors.slice(0, -1) })),
      /** A second click before the new page has arrived must not push the same cursor again. */
      on:
        next !== "" &&
        (() => next !== cursors.at(-1) && setState({ filter, cursors: [...cursors, next] })),
    }),
  };
}
