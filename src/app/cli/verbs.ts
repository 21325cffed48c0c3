// SPDX-License-Identifier: Apache-2.0
/**
 * The table of all commands: those of this folder, and those of the registered features. The help,
 * the completion scripts, docs/reference/gen/cli.md and gen/command-files.ts are generated from it.
 */
import { commands as featureCommands } from "../../features/gen/commands.ts";
import type { Commands, Verb } from "../../runtime/terminal/command.ts";
import { printDocument } from "../../runtime/terminal/context.ts";
import { type ExampleRow, exitCodes, exitRows, json } from "../../runtime/terminal/verb-rows.ts";
import { completionScript, type Shell, shells } from "./completion.ts";
import { configCommands } from "./config-commands.ts";
import { explainCommands } from "./explain-commands.ts";
import { fullHelp, helpFooter, shortHelp } from "./help.ts";
import { processCommands } from "./process-commands.ts";
import { statusCommands } from "./status-commands.ts";

const helpVerbs: readonly Verb[] = [
  {
    name: "completion",
    summary: "print a completion script for your shell",
    doc: "The script completes commands, options and their values. The examples show where to save it.",
    arguments: [
      { name: "shell", required: true, values: shells, doc: "Shell: `bash`, `zsh` or `fish`." },
    ],
    options: [],
    negative: null,
    examples: [
      { line: "azimuth completion bash", doc: "save it as /etc/bash_completion.d/azimuth" },
      { line: "azimuth completion zsh", doc: "save it as _azimuth in a folder of fpath" },
      {
        line: "azimuth completion fish",
        doc: "save it as ~/.config/fish/completions/azimuth.fish",
      },
    ],
    run: ({ terminal, args }) => {
      terminal.out(completionScript(args[0] as Shell, { verbs, groups: verbGroups }));
      return exitCodes.GOOD;
    },
  },
  {
    name: "version",
    summary: "show the version",
    doc: "Prints the versions of Azimuth and of Node.js.",
    arguments: [],
    options: [json],
    negative: null,
    examples: [{ line: "azimuth version", doc: "both versions" }],
    run: (call) => {
      const document = {
        program: "azimuth",
        version: call.actions.version,
        node: process.versions.node,
      };
      printDocument(call, document, ({ version, node }) => `azimuth ${version}, node ${node}\n`);
      return exitCodes.GOOD;
    },
  },
  {
    name: "help",
    summary: "print the help of a command, or list all commands",
    doc: "Without an argument, prints the everyday commands.",
    arguments: [
      { name: "command", required: false, isRepeated: true, doc: "A command, or `all`." },
    ],
    options: [],
    negative: null,
    examples: [
      { line: "azimuth help all", doc: "list all commands" },
      { line: "azimuth help zone add", doc: "the same as `azimuth zone add --help`" },
    ],
    // `runProgram` turns the help of a single command into its `--help`.
    run: ({ terminal, args }) => {
      const table = { verbs, groups: verbGroups };
      const footer = helpFooter(programExamples, exitRows);
      terminal.out(args[0] === "all" ? fullHelp(table) + footer : shortHelp(table));
      return exitCodes.GOOD;
    },
  },
];

export const helpCommands: Commands = { heading: "Help", verbs: helpVerbs };

export const commandSets: readonly Commands[] = [
  processCommands,
  configCommands,
  explainCommands,
  statusCommands,
  ...featureCommands,
  helpCommands,
];

/**
 * The order of the help and the reference, by first word. `*` is the place of every command that is
 * not named.
 */
const ORDER =
  `init invite join serve agent announce check explain what-if test select compile status troubles top zones zone acme
  database endpoints endpoint pool policy steer resource drain undrain resume force apply rollback rollout history diff fleet transitions
  audit reload stop upgrade backup restore import export * completion version help`.split(/\s+/);

function sortForHelp<Row extends { readonly name: string }>(rows: readonly Row[]): readonly Row[] {
  const rank = ({ name }: Row): number => {
    const index = ORDER.indexOf(name.split(" ")[0]!);
    return index < 0 ? ORDER.indexOf("*") : index;
  };
  return rows.toSorted((a, b) => rank(a) - rank(b));
}

export const verbs: readonly (Verb & Pick<Commands, "heading">)[] = sortForHelp(
  commandSets.flatMap(({ heading, verbs }) => verbs.map((verb) => ({ ...verb, heading }))),
);

export const verbGroups = sortForHelp(commandSets.flatMap(({ groups = [] }) => groups));

export const programExamples: readonly ExampleRow[] = [
  { line: "azimuth check azimuth.yaml", doc: "check a configuration for errors" },
  { line: "azimuth serve azimuth.yaml", doc: "run the server" },
  {
    line: "azimuth explain www.example.org A --client 192.0.2.1",
    doc: "show why a client gets its answer",
  },
];
