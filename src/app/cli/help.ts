// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the help of the whole program from the table of commands.
 *
 * `azimuth --help` fits a screen of 24 lines by 80 columns: it describes the everyday commands, and only
 * names the others. `azimuth help all` describes them all.
 */
import type { ExampleRow, GroupRow, VerbRow } from "../../runtime/terminal/verb-rows.ts";

export interface CommandTable<Row = VerbRow> {
  readonly verbs: readonly (Row & { readonly heading: string })[];
  readonly groups: readonly GroupRow[];
}

const COLUMNS = 80;

/** By first word, in the order in which a new operator needs them. */
const EVERYDAY =
  "init invite join serve check reload status troubles zone record steer drain explain".split(" ");

const HEAD = `Usage: azimuth <command> [arguments] [options]
An authoritative DNS server that sends each client to the nearest healthy edge.
`;

export function shortHelp(table: CommandTable): string {
  const entries = listTopLevelEntries(table);
  const everyday = EVERYDAY.flatMap((word) => entries.filter(({ name }) => name === word));
  const others = entries.map(({ name }) => name).filter((name) => !EVERYDAY.includes(name));
  return `${HEAD}
Everyday commands ("azimuth help <command>" has the details):
${formatEntries(everyday, everyday).trimEnd()}
Other commands ("azimuth help all" describes them):
${wrapText("  ", others.toSorted().join(" "))}`;
}

export function fullHelp(table: CommandTable): string {
  const entries = listTopLevelEntries(table);
  const sections = [...Map.groupBy(entries, ({ heading }) => heading)].map(
    ([heading, rows]) => `\n${heading}:\n${formatEntries(rows, entries)}`,
  );
  return `${HEAD}${sections.join("")}
Options:
  -v, --version  print the version
  -h, --help     print the short help
`;
}

export function helpFooter(
  examples: readonly ExampleRow[],
  exits: readonly (readonly [number, string])[],
): string {
  const lines = examples.map(({ line, doc }) => `  ${line}\n      ${doc}\n`);
  const codes = exits.map(([code, doc]) => `  ${String(code).padEnd(4)}${doc}\n`);
  return `\nExamples:\n${lines.join("")}\nExit codes:\n${codes.join("")}`;
}

interface Entry {
  readonly name: string;
  readonly summary: string;
  readonly heading: string;
}

function listTopLevelEntries({ verbs, groups }: CommandTable): readonly Entry[] {
  return [...Map.groupBy(verbs, ({ name }) => name.split(" ")[0]!)].map(([name, rows]) => {
    const { summary } = [...rows, ...groups].find((row) => row.name === name)!;
    return { name, summary, heading: rows[0]!.heading };
  });
}

function formatEntries(rows: readonly Entry[], aligned: readonly Entry[]): string {
  const width = Math.max(...aligned.map(({ name }) => name.length));
  return rows.map(({ name, summary }) => wrapText(`  ${name.padEnd(width)}  `, summary)).join("");
}

function wrapText(start: string, text: string): string {
  const lines = text.match(new RegExp(`\\S.{0,${COLUMNS - start.length - 1}}(?= |$)`, "g")) ?? [];
  return `${start}${lines.join(`\n${" ".repeat(start.length)}`)}\n`;
}
