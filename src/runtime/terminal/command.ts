// SPDX-License-Identifier: Apache-2.0
/**
 * Defines how a feature adds commands (verbs) to the command line: each is a row that describes it,
 * with a handler. The `with...` helpers give a handler the configuration, the running server or
 * extra functions.
 *
 * The `commands.ts` of a feature is imported for each of its commands, and for the help. So it imports
 * only light modules at the top, and everything else with `lazy`.
 */

import { resolve } from "node:path";
import { chooseConfig, chooseServerConfig } from "./config-path.ts";
import type { VerbContext } from "./context.ts";
import { chooseRemote, type RemoteOptions } from "./remote.ts";
import type { ServerContext } from "./request.ts";
import { printable } from "./table.ts";
import type { ColourOption } from "./terminal.ts";
import { exitCodes, type GroupRow, type VerbRow } from "./verb-rows.ts";

/** The options of verb-rows.ts, as the parser returns them. */
interface SharedOptions extends RemoteOptions {
  readonly json?: true;
  readonly color?: ColourOption;
}

/**
 * One invocation of a verb, after parsing. `Options` are the verb's own, in camel case: `--dry-run`
 * is `dryRun`. `Own` is the type of the functions that its feature adds to `actions`
 * (`withActions`).
 */
export interface Call<Options = unknown, Own = unknown> extends VerbContext<Own> {
  readonly args: readonly (string | undefined)[];
  readonly options: SharedOptions & Options;
}

/** An exit code, or a usage error. */
export type Outcome = number | { readonly misuse: string };

export interface Verb<Own = unknown> extends VerbRow {
  /** A method, so that a handler can declare the options of its row as `Call<{ … }>`. */
  run(call: Call<unknown, Own>): Outcome | Promise<Outcome>;
}

/** The type of `export const commands` in the `commands.ts` of a feature. */
export interface Commands {
  /** Heading in `azimuth help all`. Features may share one. */
  readonly heading: string;
  readonly groups?: readonly GroupRow[];
  readonly verbs: readonly Verb[];
  /** Rewrites the words of one of these commands before they are parsed. */
  readonly prepare?: (words: readonly string[]) => readonly string[];
}

export function lazy<Args extends readonly unknown[], Result>(
  load: () => Promise<(...args: Args) => Result | Promise<Result>>,
): (...args: Args) => Promise<Result> {
  return async (...args) => (await load())(...args);
}

/**
 * Adds functions of a feature to the `actions` of its verbs. Those that were passed to the program
 * take precedence, so a test can replace one that reads files or opens sockets.
 */
export function withActions<Own>(
  featureActions: Own,
  verbs: readonly Verb<Own>[],
): readonly Verb[] {
  return verbs.map((verb) => ({
    ...verb,
    run: (call) => verb.run({ ...call, actions: { ...featureActions, ...call.actions } }),
  }));
}

export function resolveArgumentPath({ terminal }: VerbContext, file: string): string {
  return resolve(terminal.folder, file);
}

/** Finds the configuration: `argument`, `--config`, or a default path. */
export async function withConfig(
  { terminal, options }: Call,
  argument: string | undefined,
  run: (config: string) => Promise<number>,
): Promise<Outcome> {
  const chosen = chooseConfig(terminal, argument, options.config);
  return "error" in chosen ? { misuse: chosen.error } : run(chosen.path);
}

/** Finds the server: on another machine if one is named, else by its control socket. */
export async function withServer<Own>(
  call: Call<unknown, Own>,
  run: (server: ServerContext<Own>) => Promise<number>,
): Promise<Outcome> {
  const { terminal, actions, options } = call;
  const target = chooseRemote(terminal, options);
  if (target === null) return withSocket(call, run);
  if ("misuse" in target) return target;

  const remote =
    (await actions.openRemote?.(target)) ?? "connections to other machines are not available";
  if (typeof remote !== "string") return run({ ...call, socketPath: "", remote });
  terminal.err(`azimuth: ${printable(remote)}\n`);
  return exitCodes.NEGATIVE;
}

/** Finds the control socket; the configuration is read only if no socket is named. */
async function withSocket<Own>(
  call: Call<unknown, Own>,
  run: (server: ServerContext<Own>) => Promise<number>,
): Promise<Outcome> {
  const { terminal, actions, options } = call;
  if (options.socket !== undefined) {
    return run({ ...call, socketPath: resolveArgumentPath(call, options.socket) });
  }

  const chosen = chooseServerConfig(terminal, options.config);
  if ("error" in chosen)
    return { misuse: `${chosen.error}; or give the socket of a server with --socket` };

  const socketPath = await actions.controlSocket(chosen.path);
  if (socketPath !== null) {
    const findApiAddress = async () => (await actions.apiAddress?.(chosen.path)) ?? null;
    return run({ ...call, socketPath, findApiAddress, serverConfig: chosen.path });
  }

  const config = printable(chosen.path);
  const why = terminal.exists(chosen.path)
    ? `cannot find the state folder of the server, because ${config} cannot be read or parsed: correct that file`
    : `the configuration ${config} does not exist: name another one`;
  terminal.err(`azimuth: ${why}, or give --socket\n`);
  return exitCodes.UNREACHABLE;
}
