// SPDX-License-Identifier: Apache-2.0
/** The commands for sources of endpoints: `azimuth sources` and `azimuth source <verb>`. */
import { apiCall } from "../../base/common/api.ts";
import {
  type Commands,
  lazy,
  type Verb,
  withActions,
  withConfig,
  withServer,
} from "../../runtime/terminal/command.ts";
import { printDocument, refuse } from "../../runtime/terminal/context.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { color, config, exitCodes, json, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { formatSources, formatTriedSource } from "./text.ts";

const ownActions = { trySource: lazy(async () => (await import("./try.ts")).trySource) };
export type SourceActions = typeof ownActions;

const id = { name: "id", required: true, doc: "Id of the source in `sources`." };

const verbs: readonly Verb<SourceActions>[] = [
  {
    name: "sources",
    summary: "show the sources of endpoints",
    doc: "Prints whether each source works, how many targets it has, which are left out, and which are held: kept in service although the source no longer lists them.",
    arguments: [],
    options: [...ofServer],
    negative: null,
    examples: [{ line: "azimuth sources", doc: "all sources" }],
    run: (call) =>
      withServer(call, (server) =>
        ask(server, apiCall("listSources"), {
          print: formatSources,
        }),
      ),
  },
  {
    name: "source accept",
    summary: "confirm that the list of a source has really shrunk",
    doc: "If a source suddenly lists far fewer targets, the missing ones are held: they stay in service. This command removes them, on all servers of a cluster.",
    arguments: [id],
    options: [...ofServer],
    negative: "there is no such source, or its targets are still held",
    examples: [{ line: "azimuth source accept eu", doc: "after a large scale-down" }],
    run: (call) =>
      withServer(call, (server) =>
        ask(server, apiCall("acceptSource", { params: { source: call.args[0]! } }), {
          print: (source, colour) => formatSources([source], colour),
        }),
      ),
  },
  {
    name: "source try",
    summary: "ask a source once, and show the endpoints that it gives",
    doc: "Needs no server, and stores nothing. The source is asked from this machine, with the files that the configuration names.",
    arguments: [id],
    options: [config, json, color],
    negative: "the configuration has an error, or the source fails",
    examples: [{ line: "azimuth source try eu", doc: "before a pool uses it" }],
    run: (call) =>
      withConfig(call, undefined, async (file) => {
        const tried = await call.actions.trySource(file, call.args[0]!);
        if ("error" in tried) return refuse(call, tried);
        printDocument(call, tried, formatTriedSource);
        return exitCodes.GOOD;
      }),
  },
];

export const commands: Commands = {
  heading: "Observe",
  groups: [
    {
      name: "source",
      summary: "try a source of endpoints, or accept its list",
      doc: "Works on the entries of `sources`.",
    },
  ],
  verbs: withActions(ownActions, verbs),
};
