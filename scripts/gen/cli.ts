// SPDX-License-Identifier: Apache-2.0
/** The page of the command line from its verbs, and the description of the API from its routes. */
import { openApiDocument } from "../../src/app/api/openapi.ts";
import { argumentText, type ArgumentRow, exitRows, ofServer, type OptionRow, type VerbRow } from "../../src/runtime/terminal/verb-rows.ts";
import { verbGroups, verbs } from "../../src/app/cli/verbs.ts";

const PAGE = "<!-- Generated from src/app/cli/verbs.ts by scripts/gen.ts. Not edited. -->\n\n";

const INTRODUCTION = `# Command line

\`azimuth <command> [arguments] [options]\`. \`azimuth <command> --help\` prints the same text.
`;

const COMMON: readonly OptionRow[] = ofServer;
const TABLE_HEAD = "| parameter | meaning | default |\n|---|---|---|\n";

export function files(): Record<string, string> {
  return {
    "docs/reference/gen/cli.md": page(),
    "docs/reference/gen/openapi.json": `${JSON.stringify(openApiDocument(), null, 2)}\n`,
  };
}

function page(): string {
  const exits = exitRows.map(([code, doc]) => `| ${code} | ${doc} |\n`).join("");
  const sections = verbs.map((row, i) => groupHead(row, verbs[i - 1]) + section(row)).join("");
  const common = `\n## Common options\n\nEach command below says which of these it takes.\n\n${TABLE_HEAD}${COMMON.map(optionLine).join("")}`;
  return `${PAGE}${INTRODUCTION}${common}\n## Exit codes\n\n| code | meaning |\n|---|---|\n${exits}${sections}`;
}

/** The head of a group in front of its first verb, with all of them. */
function groupHead({ name }: VerbRow, before: VerbRow | undefined): string {
  const [first, second] = name.split(" ");
  const group = verbGroups.find((one) => one.name === first);
  if (second === undefined || group === undefined || before?.name.startsWith(`${first} `)) return "";
  const rows = (verbs as readonly VerbRow[]).filter((row) => row.name.startsWith(`${first} `));
  const lines = rows.map((row) => `| [\`${row.name}\`](#${anchor(row)}) | ${cell(row.summary)} |\n`);
  return `\n## ${first}\n\n\`azimuth ${first} <command> …\`: ${group.summary}.\n\n${group.doc}\n
| command | purpose |\n|---|---|\n${lines.join("")}`;
}

function anchor({ name }: VerbRow): string {
  return name.replaceAll(" ", "-");
}

function section(row: VerbRow): string {
  const words = row.arguments.map(argumentText);
  const call = ["azimuth", row.name, ...words].join(" ");
  const negative = row.negative === null ? "" : ` Exit code 1: ${row.negative}.`;
  const trouble = row.trouble === undefined ? "" : ` Exit code 2: ${row.trouble}.`;
  const depth = row.name.includes(" ") ? "###" : "##";
  const examples = row.examples.map(({ line, doc }) => `${line}   # ${doc}\n`).join("");
  const own = row.options.filter((option) => !COMMON.includes(option));
  const parameters = [...row.arguments.map(argumentLine), ...own.map(optionLine)].join("");
  const table = parameters === "" ? "" : `${TABLE_HEAD}${parameters}\n`;
  return `\n${depth} ${row.name}\n\n\`${call}\`: ${row.summary}.\n\n${row.doc}${negative}${trouble}\n
${table}${commonLine(row)}\`\`\`\n${examples}\`\`\`\n`;
}

function commonLine({ options }: VerbRow): string {
  const taken = COMMON.filter((option) => options.includes(option));
  if (taken.length === 0) return "";
  const flags = taken.map(({ flags }) => `\`${/--[\w-]+/.exec(flags)![0]}\``);
  return `[Common options](#common-options): ${taken.length === COMMON.length ? "all" : flags.join(", ")}.\n\n`;
}

function argumentLine(row: ArgumentRow): string {
  return `| \`${argumentText(row)}\` | ${cell(row.doc)} | |\n`;
}

function optionLine(row: OptionRow): string {
  const choices = row.choices === undefined ? "" : ` One of ${row.choices.join(", ")}.`;
  const value = row.required === true ? "required" : (row.default ?? "");
  return `| \`${row.flags}\` | ${cell(row.doc + choices)} | ${value} |\n`;
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}
