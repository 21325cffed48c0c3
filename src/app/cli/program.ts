// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the `azimuth` command line parser from the rows of the commands (verbs), and runs it. Only the
 * files with the first word of the command are imported, which gen/command-files.ts names.
 *
 * The commands get the server as `Actions` and the process as `Terminal`, so tests can run the whole
 * command line.
 *
 * Invariants
 *   C1  The exit code is always one of `exitCodes`. A usage error is 2, wherever it is found.
 *   C2  A broken invariant is printed with its stack and ends with 70; an error of the system, such
 *       as a folder without write permission, is printed as one line and ends with 1.
 */
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import type { Actions } from "../../runtime/terminal/actions.ts";
import type { Call, Commands, Outcome, Verb } from "../../runtime/terminal/command.ts";
import { reportFailure } from "../../runtime/terminal/failure.ts";
import { processTerminal, type Terminal } from "../../runtime/terminal/terminal.ts";
import {
  type ArgumentRow,
  argumentText,
  type Check,
  exitCodes,
  exitRows,
  type GroupRow,
  type OptionRow,
  type VerbRow,
} from "../../runtime/terminal/verb-rows.ts";
import { commandFiles } from "./gen/command-files.ts";
import { type CommandTable, helpFooter, shortHelp } from "./help.ts";

/**
 * Creates the parser. Its `parseAsync` runs a command, sets the exit code, and ends the process only
 * for help, versions and usage errors.
 */
export function createProgram(
  actions: Actions,
  terminal: Terminal,
  table: CommandTable<Verb>,
): Command {
  const program = new Command("azimuth")
    .version(actions.version, "-v, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .helpCommand(false)
    .configureOutput({
      writeOut: terminal.out,
      writeErr: terminal.err,
      outputError: (text, write) => write(text.replace(/^error: /, "azimuth: ")),
    })
    .showHelpAfterError("(--help lists commands and options)")
    .exitOverride((error) =>
      terminal.exit(error.exitCode === 0 ? exitCodes.GOOD : exitCodes.USAGE),
    );

  // Some programs spell -v as -V, so that works too.
  program.addOption(new Option("-V").hideHelp()).on("option:V", () => {
    terminal.out(`${actions.version}\n`);
    terminal.exit(exitCodes.GOOD);
  });

  const groups = new Map<string, Command>();
  for (const row of table.verbs) {
    const [first, second] = row.name.split(" ") as [string, string?];
    if (second === undefined) {
      const command = program.command(first);
      groups.set(first, command);
      addVerb(command, row, actions, terminal);
    } else {
      const group =
        groups.get(first) ?? addGroup(program, table.groups.find(({ name }) => name === first)!);
      groups.set(first, group);
      addVerb(group.command(second), row, actions, terminal);
    }
  }

  // Last, because commands inherit the settings that the program has when they are added.
  return program.configureHelp({ formatHelp: () => shortHelp(table) });
}

/**
 * Runs the program on `args`, without the names of interpreter and script. Resolves with the exit
 * code, which is also set on the terminal.
 */
export async function runProgram(
  actions: Actions,
  args: readonly string[],
  terminal: Terminal = processTerminal(),
): Promise<number> {
  let code: number = exitCodes.GOOD;
  const recording: Terminal = {
    ...terminal,
    finish: (exitCode) => {
      code = exitCode;
      terminal.finish(exitCode);
    },
  };

  let words = await rewriteHelpArgs(args);
  const sets = await loadCommands(words[0]);
  for (const { prepare } of sets) words = prepare?.(words) ?? words;

  const table = await createTable(sets, words[0]);
  await createProgram(actions, recording, table).parseAsync(words, { from: "user" });
  return code;
}

function loadCommands(firstWord = ""): Promise<readonly Commands[]> {
  const files = commandFiles.filter(({ words }) => words.includes(firstWord));
  return Promise.all(files.map(({ load }) => load()));
}

/** Without a known first word the table has all commands, for the help and to suggest one. */
async function createTable(sets: readonly Commands[], firstWord = ""): Promise<CommandTable<Verb>> {
  if (sets.length === 0) {
    const { verbs, verbGroups } = await import("./verbs.ts");
    return { verbs, groups: verbGroups };
  }

  const all = sets.flatMap(({ heading, verbs }) => verbs.map((verb) => ({ ...verb, heading })));
  const verbs = all.filter(({ name }) => name.split(" ")[0] === firstWord);
  return { verbs, groups: sets.flatMap(({ groups = [] }) => groups) };
}

/**
 * Rewrites `help zone check` as `zone check --help`. An unknown command is left for the parser to
 * report.
 */
async function rewriteHelpArgs(args: readonly string[]): Promise<readonly string[]> {
  const [first, ...rest] = args;
  const name = rest.join(" ");
  if (first !== "help" || name === "" || name === "all" || name.startsWith("-")) return args;

  const verbs = (await loadCommands(name.split(" ")[0])).flatMap((set) => set.verbs);
  const isKnown = verbs.some((verb) => verb.name === name || verb.name.startsWith(`${name} `));
  return isKnown ? [...rest, "--help"] : rest;
}

function addGroup(program: Command, { name, summary, doc }: GroupRow): Command {
  return program
    .command(name)
    .summary(summary)
    .description(doc)
    .usage("<command> [arguments] [options]")
    .helpCommand("help [command]", "print the help of a command");
}

function addVerb(command: Command, row: Verb, actions: Actions, terminal: Terminal): void {
  command.summary(row.summary).description(row.doc);
  for (const argument of row.arguments) command.addArgument(createArgument(argument));
  for (const option of row.options) command.addOption(createOption(option));

  const codes = exitRows.map(([code, doc]) => [code, describeExitCode(row, code, doc)] as const);
  command.addHelpText("after", helpFooter(row.examples, codes));

  command.action(async () => {
    // A parent command such as `fleet` also takes the options of `fleet add`, wherever they appear.
    const options = command.optsWithGlobals<Call["options"]>();
    const { json = false, color = "auto" } = options;
    const args = command.processedArgs.flat() as (string | undefined)[];
    const outcome = await runVerb(row, { actions, terminal, json, color, args, options });
    if (typeof outcome === "number") terminal.finish(outcome);
    else command.error(`azimuth: ${outcome.misuse}`, { exitCode: exitCodes.USAGE });
  });
}

/** Runs a command, and turns an exception into a message and an exit code (C2). */
async function runVerb(verb: Verb, call: Call): Promise<Outcome> {
  try {
    return await verb.run(call);
  } catch (error) {
    return reportFailure(error, call.terminal);
  }
}

function createArgument(row: ArgumentRow): Argument {
  const { doc, check, values } = row;
  const argument = new Argument(argumentText(row), doc);
  if (values !== undefined) {
    const message = `It must be one of ${values.join(", ")}.`;
    argument.argParser(checkToParser({ holds: (text) => values.includes(text), message }));
  } else if (check !== undefined) argument.argParser(checkToParser(check));
  return argument;
}

function checkToParser({ holds, message }: Check): (text: string) => string {
  return (text) => {
    if (!holds(text)) throw new InvalidArgumentError(message);
    return text;
  };
}

function createOption(row: OptionRow): Option {
  const option = new Option(row.flags, row.doc);
  if (row.default !== undefined) option.default(row.default);
  if (row.required === true) option.makeOptionMandatory();
  // The order matters, because commander implements choices as a parser of their own.
  if (row.check !== undefined) option.argParser(checkToParser(row.check));
  if (row.choices !== undefined) option.choices(row.choices);
  return option;
}

function describeExitCode({ negative, trouble }: VerbRow, code: number, doc: string): string {
  if (code === exitCodes.NEGATIVE && negative !== null) return toSentence(negative);
  if (code !== exitCodes.USAGE || trouble === undefined) return doc;
  return `${toSentence(trouble).slice(0, -1)}; or the command line is not valid.`;
}

function toSentence(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`;
}
