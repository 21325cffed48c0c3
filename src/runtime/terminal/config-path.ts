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

/** The absolute path, or words on why none is meant. */
export function chooseConfig(
  terminal: Pick<Terminal, "exists" | "folder">,
  argument: string | undefined,
  option: string | undefined,
): { readonly path: string } | { readonly error: string } {
  const [first, second] = [argument, option].map((text) =>
    text === undefined ? undefined : resolve(terminal.folder, text),
  );
  if (first !== undefined && second !== undefined && first !== second) {
    return { error: `two configurations are given, ${argument} and ${option}: give only one` };
  }
  // Its paths count from its own folder, and it is watched: a stream has neither folder nor changes.
  if (argument === "-" || option === "-") {
    return { error: "the configuration must be a file, not standard input" };
  }
  const named = first ?? second;
  if (named !== undefined) return { path: named };
  const places = CONFIG_PLACES.map((place) => resolve(terminal.folder, place));
  const found = places.find((place) => terminal.exists(place));
  if (found !== undefined) return { path: found };
  return { error: `no configuration is given, and neither ${CONFIG_PLACES.join(" nor ")} exists` };
}

/** The same for the server on this machine. A checkout has no section `node` that could say where it is. */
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
