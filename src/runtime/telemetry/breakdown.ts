// SPDX-License-Identifier: Apache-2.0
/**
 * Stores query rates over time, broken down by POP, response code and type, for one span of the
 * history (history.ts). It is a table with a row for each point in time, and a column for each POP,
 * code and type.
 *
 * Invariants
 *   B1  Only a key with traffic in the span has a column. Beyond COLUMNS_MAX, further POPs are
 *       added to OTHER_POPS.
 *   B2  A rate that went into OTHER_POPS is unknown (NaN) in the column of its POP, not 0.
 */

export type Group = "pop" | "code" | "type";

export const breakdownKey = (group: Group, name: string): string => `${group}:${name}`;
export const OTHER_POPS = "other-pops";
export const COLUMNS_MAX = 512;

export interface Breakdown {
  readonly rowsMax: number;
  /** UNIX time of the end of each row, milliseconds. Oldest first. */
  readonly times: number[];
  readonly columns: Map<string, Float32Array>;
}

/** The form for JSON, in which null stands for an unknown rate. */
export interface SavedBreakdown {
  readonly times: readonly number[];
  readonly columns: Readonly<Record<string, readonly (number | null)[]>>;
}

export function createBreakdown(rowsMax: number, saved?: SavedBreakdown): Breakdown {
  const columns = new Map<string, Float32Array>();
  for (const [key, rates] of Object.entries(saved?.columns ?? {})) {
    const column = new Float32Array(rowsMax);
    column.set(rates.slice(-rowsMax).map((rate) => rate ?? Number.NaN));
    columns.set(key, column);
  }
  return { rowsMax, times: saved?.times.slice(-rowsMax) ?? [], columns };
}

export function addRow(
  breakdown: Breakdown,
  atMs: number,
  rates: ReadonlyMap<string, number>,
): void {
  const { times, columns, rowsMax } = breakdown;
  if (times.length === rowsMax) {
    times.shift();
    for (const [key, column] of columns) {
      column.copyWithin(0, 1).fill(0, -1);
      if (!column.some((rate) => rate > 0)) columns.delete(key);
    }
  }

  const row = times.length;
  for (const [key, rate] of rates) {
    if (rate > 0) findOrAddColumn(breakdown, key)[row]! += rate;
  }
  times.push(atMs);
}

/**
 * Returns the column for a key. A POP without one gets that of OTHER_POPS if the table is full. A
 * POP's new column is unknown in each row in which OTHER_POPS had traffic (B2).
 */
function findOrAddColumn({ columns, rowsMax, times }: Breakdown, key: string): Float32Array {
  const isPop = key.startsWith(breakdownKey("pop", ""));
  const columnKey = isPop && !columns.has(key) && columns.size >= COLUMNS_MAX ? OTHER_POPS : key;
  let column = columns.get(columnKey);
  if (column === undefined) {
    column = new Float32Array(rowsMax);
    const others = isPop ? columns.get(OTHER_POPS) : undefined;
    for (const row of times.keys()) if ((others?.[row] ?? 0) > 0) column[row] = Number.NaN;
    columns.set(columnKey, column);
  }
  return column;
}

export function withRow(breakdown: Breakdown, atMs: number, rates: ReadonlyMap<string, number>) {
  const columns = new Map(Array.from(breakdown.columns, ([key, column]) => [key, column.slice()]));
  const copy: Breakdown = { rowsMax: breakdown.rowsMax, times: [...breakdown.times], columns };
  addRow(copy, atMs, rates);
  return copy;
}

/** Lists the columns of a group that have traffic in `rows`, largest first. */
export function rankColumns({ columns }: Breakdown, group: Group, rows: readonly number[]) {
  const prefix = breakdownKey(group, "");
  return [...columns]
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, column]) => {
      const sum = rows.reduce((total, row) => total + (column[row] || 0), 0);
      return { name: key.slice(prefix.length), column, sum };
    })
    .filter(({ sum }) => sum > 0)
    .sort((a, b) => b.sum - a.sum);
}

/**
 * Returns the `countMax` largest POPs and the `wanted` one, and a column with the sum of all
 * others, or null if that is 0.
 */
export function largestPops(
  breakdown: Breakdown,
  rows: readonly number[],
  countMax: number,
  wanted = "",
) {
  const others = breakdown.columns.get(OTHER_POPS)?.slice() ?? new Float32Array(breakdown.rowsMax);
  // The filter also adds each POP that it drops to `others`.
  const pops = rankColumns(breakdown, "pop", rows).filter(({ name, column }, i) => {
    if (i < countMax || name === wanted) return true;
    for (const row of rows) others[row]! += column[row] || 0;
    return false;
  });
  return { pops, others: rows.some((row) => others[row]! > 0) ? others : null };
}

/** Three digits are more than a chart can show. */
export const rounded = (rate: number): number => Number(rate.toPrecision(3));

/**
 * Converts to the saved form, with at most `popsMax` POPs, so that its size does not depend on
 * their number.
 */
export function savedBreakdown(breakdown: Breakdown, popsMax: number): SavedBreakdown {
  const rows = [...breakdown.times.keys()];
  const { pops, others } = largestPops(breakdown, rows, popsMax);
  const columns: Record<string, (number | null)[]> = {};

  const put = (key: string, column: Float32Array): void => {
    columns[key] = rows.map((row) => (Number.isNaN(column[row]) ? null : rounded(column[row]!)));
  };

  for (const { name, column } of pops) put(breakdownKey("pop", name), column);
  if (others !== null) put(OTHER_POPS, others);
  for (const group of ["code", "type"] as const) {
    for (const { name, column } of rankColumns(breakdown, group, rows))
      put(breakdownKey(group, name), column);
  }
  return { times: [...breakdown.times], columns };
}
