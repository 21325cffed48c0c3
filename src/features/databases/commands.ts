// SPDX-License-Identifier: Apache-2.0
/** The commands for geographic databases: `azimuth database <verb>`. */

import {
  type Call,
  type Commands,
  resolveArgumentPath,
  type Verb,
  withActions,
  withConfig,
  withServer,
} from "../../runtime/terminal/command.ts";
import { chooseRemote } from "../../runtime/terminal/remote.ts";
import {
  type ArgumentRow,
  color,
  config,
  type GroupRow,
  json,
  type OptionRow,
  remote,
} from "../../runtime/terminal/verb-rows.ts";
import type { DatabaseRequest } from "./install.ts";
import {
  changeRemoteDatabase,
  type DatabaseActions,
  listRemoteDatabases,
  ownActions,
  runDatabaseChange,
  runDatabaseList,
} from "./run.ts";

const group: GroupRow = {
  name: "database",
  summary: "update geographic databases, or return to the previous version",
  doc: "Works on the databases of `node.databases`, with or without a running server. A running server notices the new file.",
};

const id: ArgumentRow = {
  name: "id",
  required: true,
  doc: "Name of the database in `node.databases`.",
};
const force: OptionRow = {
  flags: "--force",
  doc: "Use the new version even if it moves many clients, or was refused or rolled back before.",
};
const dryRun: OptionRow = {
  flags: "--dry-run",
  doc: "Change nothing, only show which clients the new version would move.",
};
const refused =
  "the new version cannot be fetched, is damaged, or moves more clients than `maxMovedPercent` allows; the version in use stays";

const verbs: readonly Verb<DatabaseActions>[] = [
  {
    name: "database list",
    summary: "show the databases that the server updates",
    doc: "Prints the age of each database and the result of the last update.",
    arguments: [],
    options: [config, ...remote, json, color],
    negative: "the configuration has an error, or the server refuses the request",
    examples: [{ line: "azimuth database list", doc: "all databases of this machine" }],
    run: (call) =>
      isLocal(call)
        ? withConfig(call, undefined, (config) => runDatabaseList(call, config))
        : withServer(call, listRemoteDatabases),
  },
  {
    name: "database update",
    summary: "download the new version of a database now",
    doc: "Checks the new version, prints which clients it moves, and puts it into use.",
    arguments: [id],
    options: [force, dryRun, config, ...remote, json, color],
    negative: refused,
    examples: [
      {
        line: "azimuth database update city --dry-run",
        doc: "show which clients the new version moves",
      },
      { line: "azimuth database update city --force", doc: "use it even if it moves many clients" },
    ],
    run: createChangeHandler("update"),
  },
  {
    name: "database put",
    summary: "use a new version from a file",
    doc: "The file is checked and compared like a download. It may be compressed. With `--server` it is sent to a server on another machine.",
    arguments: [
      id,
      { name: "file", required: true, doc: "The new version, or `-` for standard input." },
    ],
    options: [force, dryRun, config, ...remote, json, color],
    negative: refused,
    examples: [
      { line: "azimuth database put city GeoLite2-City.tar.gz", doc: "from a file" },
      {
        line: "azimuth database put city -",
        doc: "from standard input, such as that of ssh or kubectl exec",
      },
    ],
    run: createChangeHandler("put"),
  },
  {
    name: "database rollback",
    summary: "return to the previous version of a database",
    doc: "A second rollback undoes the first. The server does not download the replaced version again, but waits for the next one.",
    arguments: [id],
    options: [config, ...remote, json, color],
    negative: "there is no previous version",
    examples: [{ line: "azimuth database rollback city", doc: "undo the last update" }],
    run: createChangeHandler("rollback"),
  },
];

export const commands: Commands = {
  heading: "Configuration",
  groups: [group],
  verbs: withActions(ownActions, verbs),
};

/** Whether the verb works on the files of this machine, without a server. */
function isLocal({ terminal, options }: Call): boolean {
  return chooseRemote(terminal, options) === null;
}

/**
 * Returns the handler of a verb that changes a database, either in local files or through a server.
 */
function createChangeHandler(action: DatabaseRequest["action"]): Verb<DatabaseActions>["run"] {
  return (call: Call<{ readonly force?: true; readonly dryRun?: true }, DatabaseActions>) => {
    const { force = false, dryRun = false } = call.options;
    const [id, fileArgument = "-"] = call.args;
    const file = fileArgument === "-" ? null : resolveArgumentPath(call, fileArgument);
    const request = { action, id: id!, file, force, dryRun };

    return isLocal(call)
      ? withConfig(call, undefined, (config) => runDatabaseChange(call, config, request))
      : withServer(call, (server) => changeRemoteDatabase(server, request));
  };
}
