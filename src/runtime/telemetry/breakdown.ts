// SPDX-License-Identifier: Apache-2.0
/**
 * The rates of one span of the history by POP, response code and type: a column of numbers for each.
 *
 * Invariants
 *   B1  Only what had traffic in the span has a column, and at most COLUMNS_MAX. Further POPs are
 *       added to OTHER_POPS.
 *   B2  A rate that went into OTHER_POPS is unknown (NaN) in the column of its POP, not 0.
 */

export type Group = "pop" | "code" | "type";

export const keyOf = (group: Group, name: string): string => `${group}:${name}`;
export const OTHER_POPS = "other-pops";
export const COLUMNS_MAX = 512;

export interface Breakdown {
  readonly rowsMax: number;
  /** UNIX time of the end of each row, milliseconds. Oldest first. */
  readonly times: number[];
  readonly columns: Map<string, Float32Array>;
}

/** As JSON can carry it: null is unknown. */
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

/** The oldest row makes room. */
export function addRow(all: Breakdown, atMs: number, rates: ReadonlyMap<string, number>): void {
  const { times, columns, rowsMax } = all;
  if (times.length === rowsMax) {
    times.shift();
    for (const [key, column] of columns) {
      column.copyWithin(0, 1).fill(0, -1);
      if (!column.some((rate) => rate > 0)) columns.delete(key);
    }
  }
  const row = times.length;
  for (const [key, rate] of rates) {
    if (rate > 0) columnFor(all, key)[row]! += rate;
  }
  times.push(atMs);
}

function columnFor({ columns, rowsMax, times }: Breakdown, key: string): Float32Array {
  const isPop = key.startsWith(keyOf("pop", ""));
  const place = isPop && !columns.has(key) && columns.size >= COLUMNS_MAX ? OTHER_POPS : key;
  let column = columns.get(place);
  if (column === undefined) {
    column = new Float32Array(rowsMax);
    const others = isPop ? columns.get(OTHER_POPS) : undefined;
    for (const row of times.keys()) if ((others?.[row] ?? 0) > 0) column[row] = Number.NaN;
    columns.set(place, column);
  }
  return column;
}

/** A copy with one more row, which the original does not keep. */
export function withRow(all: Breakdown, atMs: number, rates: ReadonlyMap<string, number>) {
  const columns = new Map(Array.from(all.columns, ([key, column]) => [key, column.slice()]));
  const copy: Breakdown = { rowsMax: all.rowsMax, times: [...all.times], columns };
  addRow(copy, atMs, rates);
  return copy;
}

/** The columns of a group by name that have traffic in `rows`, the largest first. */
export function ranked({ columns }: Breakdown, group: Group, rows: readonly number[]) {
  const prefix = keyOf(group, "");
  return [...columns]
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, column]) => {
      const sum = rows.reduce((total, row) => total + (column[row] || 0), 0);
      return { name: key.slice(prefix.length), column, sum };
    })
    .filter(({ sum }) => sum > 0)
    .sort((a, b) => b.sum - a.sum);
}

/** The `most` largest POPs and the `wanted` one, and the sum of all others; null if that is 0. */
export function largestPops(all: Breakdown, rows: readonly number[], most: number, wanted = "") {
  const others = all.columns.get(OTHER_POPS)?.slice() ?? new Float32Array(all.rowsMax);
  const pops = ranked(all, "pop", rows).filter(({ name, column }, i) => {
    if (i < most || name === wanted) return true;
    for (const row of rows) others[row]! += column[row] || 0;
    return false;
  });
  return { pops, others: rows.some((row) => others[row]! > 0) ? others : null };
}

/** Three digits are more than a chart can show. */
export const rounded = (rate: number): number => Number(rate.toPrecision(3));

/** With `popsMax` POPs at most, so that its size does not depend on their number. */
export function savedBreakdown(all: Breakdown, popsMax: number): SavedBreakdown {
  const rows = [...all.times.keys()];
  const { pops, others } = largestPops(all, rows, popsMax);
  const columns: Record<string, (number | null)[]> = {};
  const put = (key: string, column: Float32Array): void => {
    columns[key] = rows.map((row) => (Number.isNaN(column[row]) ? null : rounded(column[row]!)));
  };
  for (const { name, column } of pops) put(keyOf("pop", name), column);
  if (others !== null) put(OTHER_POPS, others);
  for (const group of ["code", "type"] as const) {
    for (const { name, column } of ranked(all, group, rows)) put(keyOf(group, name), column);
  }
  return { times: [...all.times], columns };
}
