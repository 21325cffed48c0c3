// SPDX-License-Identifier: Apache-2.0
/** The page azimuth(1), from the table of commands. */
import { programExamples, verbs } from "../../src/app/cli/verbs.ts";
import {
  argumentText,
  CONFIG_PLACES,
  type ExampleRow,
  exitRows,
  type OptionRow,
  ofServer,
  type VerbRow,
} from "../../src/runtime/terminal/verb-rows.ts";

const COMMON: readonly OptionRow[] = ofServer;

export function makeManPage(version: string, description: string): string {
  const lines = [
    `.TH AZIMUTH 1 "" "Azimuth ${version}"`,
    // Options and paths must not be hyphenated.
    ".nh",
    ".ad l",
    ".SH NAME",
    `azimuth \\- ${escapeText(description)}`,
    ".SH SYNOPSIS",
    escapeText("`azimuth` <command> [arguments] [options]"),
    ".SH EXAMPLES",
    ...programExamples.map(formatExample),
    ".SH COMMON OPTIONS",
    ...COMMON.map(formatOption),
    ".SH COMMANDS",
    ...verbs.flatMap(formatCommand),
    ".SH EXIT STATUS",
    ...exitRows.map(([code, doc]) => formatItem(`${code}`, doc)),
    ".SH FILES",
    formatItem(CONFIG_PLACES.join(", "), "The configuration, unless a command names another."),
    formatItem("/var/lib/azimuth", "The state folder of the service."),
    formatItem("/usr/share/azimuth", "Alert rules for Prometheus, and a dashboard for Grafana."),
    ".SH SEE ALSO",
    "The manual: /usr/share/doc/azimuth/docs/README.md",
  ];
  return `${lines.join("\n")}\n`;
}

function formatCommand(verb: VerbRow): string[] {
  const { common = [], own = [] } = Object.groupBy(verb.options, (option) =>
    COMMON.includes(option) ? "common" : "own",
  );
  const commonFlags = common.map(({ flags }) => /--[\w-]+/.exec(flags)![0]).join(", ");
  const sentences = [
    `${verb.summary.replace(/^./, (first) => first.toUpperCase())}.`,
    verb.doc,
    verb.negative && `Exit code 1: ${verb.negative}.`,
    verb.trouble && `Exit code 2: ${verb.trouble}.`,
    commonFlags && `Common options: ${commonFlags}.`,
  ];

  return [
    `.SS ${escapeText(["azimuth", verb.name, ...verb.arguments.map(argumentText)].join(" "))}`,
    escapeText(sentences.filter(Boolean).join(" ")),
    ...verb.arguments.map((argument) => formatItem(argumentText(argument), argument.doc)),
    ...own.map(formatOption),
    ...verb.examples.map(formatExample),
  ];
}

function formatOption(option: OptionRow): string {
  const sentences = [
    option.doc,
    option.choices && `One of ${option.choices.join(", ")}.`,
    option.default && `Default: ${option.default}.`,
    option.required && "Required.",
  ];
  return formatItem(option.flags, sentences.filter(Boolean).join(" "));
}

const formatExample = ({ line, doc }: ExampleRow): string => formatItem(`$ ${line}`, doc);

const formatItem = (term: string, text: string): string =>
  `.TP\n\\fB${escapeText(term)}\\fR\n${escapeText(text)}`;

/** roff would print typographic hyphens and quotes, which no shell reads, and take a leading dot for a request. */
function escapeText(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replaceAll('"', "\\(dq")
    .replace(/`([^`]*)`/g, "\\fB$1\\fR")
    .replace(/^\./gm, "\\&.");
}
