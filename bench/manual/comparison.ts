// SPDX-License-Identifier: Apache-2.0
/** Tables that compare servers: one figure in each row, and which servers are ahead in it. */

export const SERVERS = ["Azimuth", "NSD", "Knot", "gdnsd", "BIND", "Unbound"] as const;
export type ServerName = (typeof SERVERS)[number];

export interface Comparison {
  readonly label: string;
  /** Higher is better. */
  readonly isRate?: boolean;
  readonly values: Readonly<Partial<Record<ServerName, number>>>;
  /** Why a server has no figure. */
  readonly notes?: Readonly<Partial<Record<ServerName, string>>>;
}

export interface Verdict {
  /** Azimuth's figure divided by that of the best other server. */
  readonly ratio: number;
  /** "Azimuth", "level", or all servers that are better than Azimuth. */
  readonly ahead: string;
}

/** Smaller differences do not repeat from run to run on a virtual machine. */
const MARGIN = 1.1;

/** Null if there is nothing to compare. */
export function verdictOf({ isRate, values }: Comparison): Verdict | null {
  const others = SERVERS.filter((name) => name !== "Azimuth" && name in values);
  if (others.length === 0) return null;
  const figures = others.map((name) => values[name]!);
  const best = isRate ? Math.max(...figures) : Math.min(...figures);
  const beats = (a: number, b: number): boolean => (isRate ? a / b : b / a) >= MARGIN;
  const ours = values.Azimuth!;
  const better = others.filter((name) => beats(values[name]!, ours)).join(", ");
  return { ratio: ours / best, ahead: better || (beats(ours, best) ? "Azimuth" : "level") };
}

/** Three significant digits, or two below 10. */
export function figureText(value: number): string {
  const digits = value < 10 ? 2 : 3;
  return value.toLocaleString("en", { maximumSignificantDigits: digits });
}

/** A figure below the resolution of its clock is 0, and gives no ratio. */
export function ratioText(ratio = Number.NaN): string {
  return Number.isFinite(ratio) ? ratio.toFixed(ratio < 10 ? 2 : 0) : "–";
}

/** A Markdown table. The first `textColumns` are aligned left, the others right. */
export function markdownTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  textColumns = 1,
): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const rule = `|${head.map((_, i) => (i < textColumns ? "---" : "---:")).join("|")}|`;
  return [line(head), rule, ...rows.map(line)].join("\n");
}

/** Throws if Azimuth has no figure in a row: such a result must not replace a complete one. */
export function comparisonTable(rows: readonly Comparison[]): string {
  const servers = SERVERS.filter((name) => rows.some(({ values }) => name in values));
  const cellsOf = (row: Comparison): readonly string[] => {
    if (row.values.Azimuth === undefined) throw new Error(`Azimuth has no figure: ${row.label}`);
    const verdict = verdictOf(row);
    return [
      row.label,
      ...servers.map((name) =>
        name in row.values ? figureText(row.values[name]!) : (row.notes?.[name] ?? "–"),
      ),
      ratioText(verdict?.ratio),
      verdict?.ahead ?? "–",
    ];
  };
  return markdownTable(["", ...servers, "Azimuth ÷ best other", "Ahead"], rows.map(cellsOf));
}
