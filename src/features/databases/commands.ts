// SPDX-License-Identifier: Apache-2.0
/** The commands for geographic databases: `azimuth database <verb>`. */
import {
  type ArgumentRow,
  color,
  config,
  json,
  type OptionRow,
  remote,
  type VerbRow,
} from "../../terminal/verb-rows.ts";

export const databaseGroup = {
  name: "database",
  summary: "update geographic databases, or return to the previous version",
  doc: "Works on the databases of `node.databases`, with or without a running server. A running server notices the new file.",
} as const;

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

export const databaseVerbs = [
  {
    name: "database list",
    summary: "show the databases that the server updates",
    doc: "Prints the age of each database and the result of the last update.",
    arguments: [],
    options: [config, ...remote, json, color],
    negative: "the configuration has an error, or the server refuses the request",
    examples: [{ line: "azimuth database list", doc: "all databases of this machine" }],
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
  },
  {
    name: "database rollback",
    summary: "return to the previous version of a database",
    doc: "A second rollback undoes the first. The server does not download the replaced version again, but waits for the next one.",
    arguments: [id],
    options: [config, ...remote, json, color],
    negative: "there is no previous version",
    examples: [{ line: "azimuth database rollback city", doc: "undo the last update" }],
  },
] as const satisfies readonly VerbRow[];
