// SPDX-License-Identifier: Apache-2.0
/** `azimuth announce`, the process that runs beside a server. */

import { type Commands, lazy, type Verb, withActions, withConfig } from "../../terminal/command.ts";
import { config, configArgument } from "../../terminal/verb-rows.ts";

/** Imported on first use. */
const own = {
  announce: lazy(async () => (await import("./start.ts")).announce),
};

export type AnycastActions = typeof own;

const verbs: readonly Verb<AnycastActions>[] = [
  {
    name: "announce",
    summary: "announce the anycast address while the server is healthy",
    doc: "Runs alongside the server and tests it once a second. A BGP daemon announces or withdraws the prefixes of node.anycast. SIGHUP makes it read the configuration again.",
    arguments: [configArgument],
    options: [config],
    negative: "it could not start",
    examples: [
      {
        line: "azimuth announce /etc/azimuth/azimuth.yaml",
        doc: "announce the prefixes of this configuration",
      },
    ],
    run: (call) => withConfig(call, call.args[0], call.actions.announce),
  },
];

export const commands: Commands = { heading: "Run", verbs: withActions(own, verbs) };
