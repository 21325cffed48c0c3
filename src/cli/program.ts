// SPDX-License-Identifier: Apache-2.0
/**
 * The program `azimuth`: a parser made from the table of commands, and one function per command.
 *
 * Read this first. The commands get the rest of the program as `Actions` and the process as
 * `Terminal`, so tests can run the whole command line.
 *
 * Invariants
 *   C1  The exit code is always one of `exitCodes`. A usage error is 2, wherever it is found.
 *   C2  A broken invariant is printed with its stack and ends with 70; an error of the system, such
 *       as a folder without write permission, is printed as one line and ends with 1.
 */
import { resolve } from "node:path";
import { Command, Option } from "commander";
import { unreachable } from "../base/assert.ts";
import type { ExplainQuery, ZoneAction } from "../control/documents.ts";
import type { ForcedAction } from "../control/forced-order.ts";
import { valueLast } from "../features/acme/commands.ts";
import { runAcmeAdd, runAcmeList, runAcmeRemove } from "../features/acme/run.ts";
import { runApply } from "../features/cluster/run.ts";
import {
  type ClusterOptions,
  type ClusterVerbName,
  runOnCluster,
  stagesRequest,
} from "../features/cluster/run-cluster.ts";
import type { databaseVerbs } from "../features/databases/commands.ts";
import {
  changeDatabaseOf,
  databaseRequest,
  listDatabasesOf,
  runDatabaseChange,
  runDatabaseList,
} from "../features/databases/run.ts";
import { runEndpoints, runForced } from "../features/drain/run.ts";
import { runTop } from "../features/overview/run.ts";
import { runUpgrade } from "../features/upgrade/run.ts";
import { runTest, runWhatIf } from "../features/what-if/run.ts";
import {
  type MasterFile,
  runZoneAction,
  runZoneCheck,
  runZoneDiff,
  runZoneDump,
} from "../features/zones/run.ts";
import { parseMoment } from "../resource/moment.ts";
import type { Actions } from "../terminal/actions.ts";
import { chooseConfig } from "../terminal/config-path.ts";
import { jsonText, type VerbContext } from "../terminal/context.ts";
import { reportFailure } from "../terminal/failure.ts";
import { chooseRemote } from "../terminal/remote.ts";
import { type ServerContext } from "../terminal/request.ts";
import { printable } from "../terminal/table.ts";
import { type ColourOption, processTerminal, type Terminal } from "../terminal/terminal.ts";
import type { ExampleRow, OptionRow, VerbRow } from "../terminal/verb-rows.ts";
import { exitCodes, importSources } from "../terminal/verb-rows.ts";
import { checks } from "../terminal/words.ts";
import { completionScript, type Shell } from "./completion.ts";
import { runCheck, runCompile, runExplainOffline, runImport } from "./run-config.ts";
import {
  runAudit,
  runExplain,
  runReload,
  runSelect,
  runStatus,
  runStop,
  runTransitions,
  runZones,
} from "./run-server.ts";
import {
  exitRows,
  helpHeadings,
  programExamples,
  type VerbName,
  verbGroups,
  verbs,
} from "./verbs.ts";

/** All options of all verbs, as commander hands them over. */
interface Options extends ClusterOptions {
  readonly config?: string;
  readonly socket?: string;
  readonly json?: boolean;
  readonly color?: ColourOption;
  readonly client?: string;
  readonly subnet?: string;
  readonly tcp?: true;
  readonly offline?: true;
  readonly output?: string;
  readonly limit?: string;
  readonly strict?: true;
  readonly all?: true;
  readonly for?: string;
  readonly force?: true;
  readonly zones?: string;
  readonly queries?: string;
  readonly load?: string;
  readonly down?: string;
  readonly maxMoved?: string;
  readonly file?: string;
  readonly server?: string;
  readonly tokenFile?: string;
  readonly ca?: string;
  readonly at?: string;
  readonly wait?: string;
}

/** Those that are not done by this program itself. */
type ServerVerbName = Exclude<
  VerbName,
  | (
      | "serve"
      | "agent"
      | "announce"
      | "check"
      | "compile"
      | "explain"
      | "what-if"
      | "test"
      | "completion"
    )
  | ("zone check" | "import" | "version")
  | ClusterVerbName
  | DatabaseVerbName
>;
type DatabaseVerbName = (typeof databaseVerbs)[number]["name"];

/** One call of a verb, after parsing. */
interface Call {
  readonly name: VerbName;
  readonly context: VerbContext;
  readonly args: readonly (string | undefined)[];
  readonly options: Options;
}

/** An exit code, or what was wrong with the command line. */
type Outcome = number | { readonly misuse: string };

/**
 * The program; `await createProgram(actions).parseAsync()` runs it on this process, sets the exit
 * code, and ends the process only for help, versions and usage errors.
 */
export function createProgram(actions: Actions, terminal: Terminal = processTerminal()): Command {
  const program = new Command("azimuth")
    .description(
      "An authoritative DNS server that sends each client to the nearest edge that works.",
    )
    .version(actions.version, "-v, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .commandsGroup("Help:")
    .helpCommand("help [command]", "print the help of a command")
    .configureOutput({
      writeOut: terminal.out,
      writeErr: terminal.err,
      outputError: (text, write) => write(text.replace(/^error: /, "azimuth: ")),
    })
    .showHelpAfterError("(--help lists commands and options)")
    .exitOverride((error) => terminal.exit(error.exitCode === 0 ? exitCodes.GOOD : exitCodes.USAGE))
    .addHelpText("after", `\nExamples:\n${examplesOf(programExamples)}${exitHelp(exitRows)}`);
  // As some programs spell it.
  program.addOption(new Option("-V").hideHelp()).on("option:V", () => {
    terminal.out(`${actions.version}\n`);
    terminal.exit(exitCodes.GOOD);
  });
  const groups = new Map<string, Command>();
  for (const row of verbs) {
    const [first, second] = row.name.split(" ") as [string, string?];
    if (second === undefined) {
      const command = program.command(first);
      groups.set(first, command);
      addVerb(command, row, actions, terminal);
    } else {
      const group = groups.get(first) ?? addGroup(program, first);
      groups.set(first, group);
      addVerb(group.command(second), row, actions, terminal);
    }
  }
  for (const [heading, names] of helpHeadings) {
    for (const name of names) groups.get(name)?.helpGroup(`${heading}:`);
  }
  return program;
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
  const noting: Terminal = {
    ...terminal,
    finish: (given) => {
      code = given;
      terminal.finish(given);
    },
  };
  await createProgram(actions, noting).parseAsync(valueLast(helpWords(args)), { from: "user" });
  return code;
}

/**
 * `help zone check` as `zone check --help`: commander's own verb knows one word, and says nothing of
 * words that are no command.
 */
function helpWords(args: readonly string[]): readonly string[] {
  const [first, ...rest] = args;
  if (first !== "help" || rest.length === 0) return args;
  const name = rest.join(" ");
  const isKnown = verbs.some((verb) => verb.name === name || verb.name.startsWith(`${name} `));
  return isKnown ? [...rest, "--help"] : rest;
}

/** The first word of the verbs that have two. */
function addGroup(program: Command, name: string): Command {
  const { summary, doc } = verbGroups.find((one) => one.name === name)!;
  return program
    .command(name)
    .summary(summary)
    .description(doc)
    .usage("<command> [arguments] [options]")
    .helpCommand("help [command]", "print the help of a command");
}

function addVerb(
  command: Command,
  row: VerbRow & { name: VerbName },
  actions: Actions,
  terminal: Terminal,
): void {
  command.summary(row.summary).description(row.doc);
  for (const { name, required, doc } of row.arguments) {
    const flags = required ? `<${name}>` : `[${name}]`;
    const check = checks[name];
    if (check === undefined) command.argument(flags, doc);
    else command.argument(flags, doc, check);
  }
  for (const each of row.options) command.addOption(optionOf(each));
  const codes = exitRows.map(([code, doc]) => [code, meaning(row, code, doc)] as const);
  command.addHelpText("after", `\nExamples:\n${examplesOf(row.examples)}${exitHelp(codes)}`);
  command.action(async () => {
    // `fleet` takes the options of `fleet add`, too, wherever they stand.
    const options = command.optsWithGlobals<Options>();
    const { json = false, color = "auto" } = options;
    const context: VerbContext = { actions, terminal, json, color };
    const args = command.processedArgs as (string | undefined)[];
    const outcome = await carryOut({ name: row.name, context, args, options });
    if (typeof outcome === "number") terminal.finish(outcome);
    else command.error(`azimuth: ${outcome.misuse}`, { exitCode: exitCodes.USAGE });
  });
}

/** Runs a verb and turns what it throws into an exit code (C2). */
async function carryOut(call: Call): Promise<Outcome> {
  try {
    return await perform(call);
  } catch (error) {
    return reportFailure(error, call.context.terminal);
  }
}

async function perform(call: Call): Promise<Outcome> {
  const { context, args, options, name } = call;
  switch (name) {
    case "serve":
      return withConfig(call, args[0], (config) => context.actions.serve(config));
    case "agent":
      return context.actions.agent(args[0]);
    case "announce":
      return withConfig(call, args[0], (config) => context.actions.announce(config));
    case "check":
      return withConfig(call, args[0], (config) => runCheck(context, config));
    case "compile":
      return withConfig(call, args[0], (config) =>
        runCompile(context, config, options.output ?? null),
      );
    case "explain":
      return explain(call);
    case "what-if":
      return whatIf(call);
    case "test":
      return test(call);
    case "completion":
      context.terminal.out(completionScript(args[0] as Shell));
      return exitCodes.GOOD;
    case "zone check":
      return checkZone(call);
    case "import": {
      const from = importSources.find((one) => one === args[0])!;
      const file = resolve(context.terminal.folder, args[1]!);
      const zones = resolve(context.terminal.folder, String(options.zones));
      return runImport(context, { from, file, zones, strict: options.strict === true });
    }
    case "version":
      return runVersion(context);
    case "apply":
      return apply(call);
    case "rollback":
    case "diff":
    case "history":
    case "rollout":
    case "rollout promote":
    case "rollout abort":
    case "fleet":
    case "fleet add":
    case "fleet remove":
      return withServer(call, (server) => runOnCluster(name, server, args, options));
    case "database list":
    case "database update":
    case "database put":
    case "database rollback":
      return database(call, name);
    case "force auto":
      if ((args[0] === undefined) !== (options.all === true)) {
        return { misuse: "force auto needs either a subject or --all" };
      }
      break;
  }
  return withServer(call, (server) => performOnServer(name, server, call));
}

/** Verbs that ask a running server. */
function performOnServer(name: ServerVerbName, server: ServerContext, call: Call): Promise<number> {
  const { args, options } = call;
  switch (name) {
    case "select":
      return runSelect(server, args[0]!, options.client!, args[1] ?? "");
    case "status":
      return runStatus(server);
    case "top":
      return runTop(server);
    case "zones":
    case "zone status":
      return runZones(server, args[0], name === "zone status");
    case "endpoints":
      return runEndpoints(server, args[0], options.all === true);
    case "drain":
    case "undrain":
    case "resume":
    case "force down":
    case "force up":
    case "force auto": {
      const action = name.replace("force ", "") as ForcedAction;
      return runForced(server, action, args[0] ?? null, options);
    }
    case "acme add":
      return runAcmeAdd(server, args[0]!, args[1]!, options.for!);
    case "acme remove":
      return runAcmeRemove(server, args[0]!, args[1]!);
    case "acme list":
      return runAcmeList(server);
    case "transitions":
      return runTransitions(server, Number(options.limit));
    case "audit":
      return runAudit(server, Number(options.limit));
    case "reload":
      return runReload(server);
    case "stop":
      return runStop(server);
    case "upgrade":
      return runUpgrade(server, Number(options.wait));
    case "zone diff":
      return runZoneDiff(server, masterFileOf(call));
    case "zone dump":
      return runZoneDump(server, args[0]!);
    case "zone reload":
    case "zone refresh":
    case "zone retransfer":
    case "zone notify":
    case "zone flush":
      return runZoneAction(server, name.slice("zone ".length) as ZoneAction, args[0]!);
    default:
      return unreachable(name);
  }
}

function checkZone(call: Call): Promise<Outcome> {
  const { config: named, strict = false } = call.options;
  const config = named === undefined ? null : resolve(call.context.terminal.folder, named);
  return runZoneCheck(call.context, { ...masterFileOf(call), config, strict });
}

async function explain(call: Call): Promise<Outcome> {
  const { context, args, options } = call;
  const query = queryOf(args, options);
  if (options.at !== undefined) {
    const at = parseMoment(options.at)!;
    return withConfig(call, undefined, (config) =>
      runExplainOffline(context, () => context.actions.explainPast(config, query, at)),
    );
  }
  if (options.offline !== true) return withServer(call, (server) => runExplain(server, query));
  const { socket, server } = options;
  if (socket !== undefined || server !== undefined) {
    const other = socket === undefined ? "--server" : "--socket";
    return { misuse: `--offline does not use a server, so ${other} is not allowed` };
  }
  return withConfig(call, undefined, (config) =>
    runExplainOffline(context, () => context.actions.explainOffline(config, query)),
  );
}

async function test(call: Call): Promise<Outcome> {
  const { context, args, options } = call;
  return withConfig(call, args[0], (config) => {
    const beside = config.replace(/(\.ya?ml)?$/, ".tests.yaml");
    const { file } = options;
    return runTest(
      context,
      config,
      file === undefined ? beside : resolve(context.terminal.folder, file),
    );
  });
}

async function whatIf(call: Call): Promise<Outcome> {
  const { context, args, options } = call;
  const inFolder = (file: string): string => resolve(context.terminal.folder, file);
  return withConfig(call, undefined, (before) => {
    const wish = {
      before,
      after: inFolder(args[0]!),
      queries: options.queries === undefined ? null : inFolder(options.queries),
      load: options.load === undefined ? null : Number(options.load),
      down: options.down?.split(",").filter((one) => one !== "") ?? [],
      atMs: options.at === undefined ? null : parseMoment(options.at),
    };
    const { maxMoved } = options;
    return runWhatIf(context, wish, maxMoved === undefined ? null : Number(maxMoved));
  });
}

/** The new configuration may be another file than that by which the server is found. */
async function apply(call: Call): Promise<Outcome> {
  const { context, args, options } = call;
  const chosen = chooseConfig(context.terminal, args[0] ?? options.config, undefined);
  if ("error" in chosen) return { misuse: chosen.error };
  const staged = stagesRequest(options);
  if (staged !== undefined && "misuse" in staged) return staged;
  return withServer(call, (server) => runApply(server, chosen.path, options, staged));
}

/** Works on the files of this machine, or asks a server on another one. */
function database(call: Call, name: DatabaseVerbName): Promise<Outcome> {
  const { context, args, options } = call;
  const isHere = chooseRemote(context.terminal, options) === null;
  if (name === "database list") {
    return isHere
      ? withConfig(call, undefined, (config) => runDatabaseList(context, config))
      : withServer(call, listDatabasesOf);
  }
  const wish = databaseRequest(context, name, args, options);
  return isHere
    ? withConfig(call, undefined, (config) => runDatabaseChange(context, config, wish))
    : withServer(call, (server) => changeDatabaseOf(server, wish));
}

async function withConfig(
  { context, options }: Call,
  argument: string | undefined,
  run: (config: string) => Promise<number>,
): Promise<Outcome> {
  const chosen = chooseConfig(context.terminal, argument, options.config);
  return "error" in chosen ? { misuse: chosen.error } : run(chosen.path);
}

/** Finds the server: on another machine if one is named, else by its control socket. */
async function withServer(
  call: Call,
  run: (server: ServerContext) => Promise<number>,
): Promise<Outcome> {
  const { context, options } = call;
  const { terminal, actions } = context;
  const wish = chooseRemote(terminal, options);
  if (wish === null) return withSocket(call, run);
  if ("misuse" in wish) return wish;
  const remote = (await actions.openRemote?.(wish)) ?? "other machines cannot be asked";
  if (typeof remote !== "string") return run({ ...context, socketPath: "", remote });
  terminal.err(`azimuth: ${printable(remote)}\n`);
  return exitCodes.NEGATIVE;
}

/** Finds the control socket; a configuration is looked at only if no socket is named. */
async function withSocket(
  { context, options }: Call,
  run: (server: ServerContext) => Promise<number>,
): Promise<Outcome> {
  const { terminal, actions } = context;
  if (options.socket !== undefined) {
    return run({ ...context, socketPath: resolve(terminal.folder, options.socket) });
  }
  const chosen = chooseConfig(terminal, undefined, options.config);
  if ("error" in chosen)
    return { misuse: `${chosen.error}; or give the socket of a server with --socket` };
  const socketPath = await actions.controlSocket(chosen.path);
  if (socketPath !== null) {
    const apiAddress = (await actions.apiAddress?.(chosen.path)) ?? null;
    return run({ ...context, socketPath, apiAddress });
  }
  const config = printable(chosen.path);
  const why = terminal.exists(chosen.path)
    ? `cannot find the state folder of the server in ${config}: correct it`
    : `the configuration ${config} does not exist: name another one`;
  terminal.err(`azimuth: ${why}, or give --socket\n`);
  return exitCodes.UNREACHABLE;
}

/** The words `<apex> <file>`; `-` is standard input. */
function masterFileOf({ args, context }: Call): MasterFile {
  const file = resolve(context.terminal.folder, args[1]!);
  return { apex: args[0]!, file, ...(args[1] === "-" ? { isInput: true } : {}) };
}

function queryOf(args: readonly (string | undefined)[], options: Options): ExplainQuery {
  return {
    name: args[0]!,
    type: args[1] ?? "A",
    client: options.client!,
    subnet: options.subnet ?? "",
    transport: options.tcp === true ? "tcp" : "udp",
  };
}

function runVersion({ actions, terminal, json }: VerbContext): number {
  const document = { program: "azimuth", version: actions.version, node: process.versions.node };
  const text = `azimuth ${document.version}, node ${document.node}\n`;
  terminal.out(json ? jsonText(document) : text);
  return exitCodes.GOOD;
}

function optionOf(row: OptionRow): Option {
  const option = new Option(row.flags, row.doc);
  if (row.default !== undefined) option.default(row.default);
  if (row.required === true) option.makeOptionMandatory();
  // In this order: commander takes choices for a parser of their own.
  const check = checks[option.attributeName()];
  if (check !== undefined) option.argParser(check);
  if (row.choices !== undefined) option.choices(row.choices);
  return option;
}

function examplesOf(rows: readonly ExampleRow[]): string {
  return rows.map(({ line, doc }) => `  ${line}\n      ${doc}\n`).join("");
}

function exitHelp(rows: readonly (readonly [number, string])[]): string {
  const lines = rows.map(([code, doc]) => `  ${String(code).padEnd(4)}${doc}\n`);
  return `\nExit codes:\n${lines.join("")}`;
}

/** What an exit code means at a verb. */
function meaning({ negative, trouble }: VerbRow, code: number, doc: string): string {
  if (code === exitCodes.NEGATIVE && negative !== null) return capital(negative);
  if (code !== exitCodes.USAGE || trouble === undefined) return doc;
  return `${capital(trouble).slice(0, -1)}; or the command line is not valid.`;
}

function capital(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1)}.`;
}
