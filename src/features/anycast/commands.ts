// SPDX-License-Identifier: Apache-2.0
/** `azimuth announce`, the process that runs beside a server. */

import {
  type Call,
  type Commands,
  lazy,
  type Verb,
  withActions,
  withConfig,
} from "../../runtime/terminal/command.ts";
import { config, configArgument } from "../../runtime/terminal/verb-rows.ts";

/** Imported on first use. */
const actions = {
  announce: lazy(async () => (await import("./start.ts")).announce),
  checkAnnouncer: lazy(async () => (await import("./start.ts")).checkAnnouncer),
};

export type AnycastActions = typeof actions;

const verbs: readonly Verb<AnycastActions>[] = [
  {
    name: "announce",
    summary: "announce the anycast address while the server is healthy",
    doc: "Runs alongside the server and tests it once a second. A BGP daemon announces or withdraws the prefixes of node.anycast. SIGHUP makes it read the configuration again.",
    arguments: [configArgument],
    options: [config, { flags: "--check", doc: "Only check the section `node` for errors." }],
    negative: "it could not start",
    examples: [
      {
        line: "azimuth announce /etc/azimuth/azimuth.yaml",
        doc: "announce the prefixes of this configuration",
      },
    ],
    run: (call: Call<{ readonly check?: true }, AnycastActions>) => {
      const { announce, checkAnnouncer } = call.actions;
      return withConfig(call, call.args[0], call.options.check ? checkAnnouncer : announce);
    },
  },
];

export const commands: Commands = { heading: "Run", verbs: withActions(actions, verbs) };
