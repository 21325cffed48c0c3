// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the configuration file: the one given on the command line, otherwise the first that exists.
 *
 * A given file is not checked here. If it does not exist, the loader reports that.
 */
import { resolve } from "node:path";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import type { Terminal } from "./terminal.ts";
import { CONFIG_PLACES } from "./verb-rows.ts";

/**
 * Returns the absolute path, or an error message. `argument` is the positional one, and `option` is
 * `--config`.
 */
export function chooseConfig(
  terminal: Pick<Terminal, "exists" | "folder">,
  argument: string | undefined,
  option: string | undefined,
): { readonly path: string } | { readonly error: string } {
  const [fromArgument, fromOption] = [argument, option].map((text) =>
    text === undefined ? undefined : resolve(terminal.folder, text),
  );
  if (fromArgument !== undefined && fromOption !== undefined && fromArgument !== fromOption) {
    return { error: `two configurations are given, ${argument} and ${option}: give only one` };
  }

  // Paths are relative to the file's folder, and the file is watched. Neither works with a stream.
  if (argument === "-" || option === "-") {
    return { error: "the configuration must be a file, not standard input" };
  }

  const named = fromArgument ?? fromOption;
  if (named !== undefined) return { path: named };

  const places = CONFIG_PLACES.map((place) => resolve(terminal.folder, place));
  const found = places.find((place) => terminal.exists(place));
  if (found !== undefined) return { path: found };
  return { error: `no configuration is given, and neither ${CONFIG_PLACES.join(" nor ")} exists` };
}

/**
 * Like `chooseConfig`, for the server on this machine. A checkout of a cluster's files has no
 * `node` section to locate the server, so the system's configuration is used instead.
 */
export function chooseServerConfig(
  terminal: Pick<Terminal, "exists" | "folder">,
  option: string | undefined,
): ReturnType<typeof chooseConfig> {
  const chosen = chooseConfig(terminal, undefined, option);
  if ("error" in chosen || !isCheckoutFile(chosen.path)) return chosen;

  const [, system] = CONFIG_PLACES;
  if (chosen.path !== system && terminal.exists(system)) return { path: system };
  return {
    error: `${chosen.path} is a checkout of a cluster's files, not the configuration of a server: name a server with --server or --config`,
  };
}
