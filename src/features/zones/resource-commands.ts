// SPDX-License-Identifier: Apache-2.0
/** `azimuth zone add`, `import`, `set`, `settings` and `remove`. Their handlers are in resource-run.ts. */
import { must, nameCheck } from "../../runtime/terminal/checks.ts";
import { lazy, type Verb } from "../../runtime/terminal/command.ts";
import { type ArgumentRow, type OptionRow, ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { ZoneActions } from "./run.ts";

export const apex: ArgumentRow = {
  name: "apex",
  required: true,
  check: nameCheck,
  doc: "Name of the zone; the final dot may be left out.",
};

export const dryRun: OptionRow = { flags: "--dry-run", doc: "Only check the change, and show it." };
export const force: OptionRow = {
  flags: "--force",
  doc: "Make the change even if it takes something away from clients.",
};

const FILE = "Zone file or export of a provider, or `-` for standard input.";

const fileOptions: readonly OptionRow[] = [
  { flags: "--nameservers <list>", doc: "Names for its NS records, separated by commas." },
  { flags: "--drop-signatures", doc: "Leave out the signatures and keys that the file has." },
  { flags: "--accept-differences", doc: "Import the file even if that changes answers." },
];

const SERVERS = "ids of remotes or addresses, separated by commas";
const CLIENTS = "`any`, addresses, networks, ids of remotes or `key:NAME`, separated by commas";

const settings: readonly OptionRow[] = [
  { flags: "--primaries <list>", doc: `Servers from which the zone is transferred: ${SERVERS}.` },
  { flags: "--notify <list>", doc: `Servers that receive a NOTIFY: ${SERVERS}.` },
  { flags: "--key <id>", doc: "TSIG key for the servers that are given by address." },
  { flags: "--allow-query <list>", doc: `Make the zone private to these clients: ${CLIENTS}.` },
  { flags: "--allow-transfer <list>", doc: `Clients that may transfer the zone: ${CLIENTS}.` },
  { flags: "--allow-update <list>", doc: "Clients that may send UPDATE, such as `key:acme`." },
  { flags: "--dnssec <policy>", doc: "Signing: `on`, `off` or an id of the section `signing`." },
  {
    flags: "--settings <json>",
    doc: 'Any settings of a zone, such as `{"strict": true}`.',
    check: must(isJsonObject, "It must be a JSON object."),
  },
];

function isJsonObject(text: string): boolean {
  try {
    return JSON.parse(text)?.constructor === Object;
  } catch {
    return false;
  }
}

const handlers = () => import("./resource-run.ts");

export const resourceVerbs: readonly Verb<ZoneActions>[] = [
  {
    name: "zone add",
    summary: "create a zone on the running server",
    doc: "The zone is kept in the store, and served by all servers of a cluster. A missing SOA or NS set is made from `zoneTemplate`. With --primaries the zone is a secondary.",
    arguments: [apex],
    options: [
      { flags: "--file <file>", doc: FILE },
      ...fileOptions,
      ...settings,
      dryRun,
      force,
      ...ofServer,
    ],
    negative: "the zone already exists, or was refused",
    examples: [
      { line: "azimuth zone add example.net --nameservers ns1.example.org", doc: "an empty zone" },
      { line: "azimuth zone add example.net --file example.net.zone", doc: "with these records" },
      { line: "azimuth zone add example.net --primaries 192.0.2.53", doc: "a secondary" },
    ],
    run: lazy(async () => (await handlers()).runZoneAdd),
  },
  {
    name: "zone import",
    summary: "replace the records of a zone from a file",
    doc: "Writes only the differences, as one change that `azimuth undo` can revert. Records that the file lacks are deleted. The zone keeps its SOA, its name servers and its steered names.",
    arguments: [apex, { name: "file", required: true, doc: FILE }],
    options: [...fileOptions, dryRun, force, ...ofServer],
    negative: "there is no such zone, or the file or the change was refused",
    examples: [
      {
        line: "azimuth zone import example.net export.json --dry-run",
        doc: "show what would change",
      },
    ],
    run: lazy(async () => (await handlers()).runZoneImport),
  },
  {
    name: "zone set",
    summary: "change the settings of a zone that was added",
    doc: "Other settings are not changed. An empty list allows nobody, regardless of `zoneDefaults`.",
    arguments: [apex],
    options: [
      ...settings,
      {
        flags: "--unset <list>",
        doc: "Settings to reset to `zoneDefaults`, such as `notify,allowTransfer`.",
      },
      dryRun,
      force,
      ...ofServer,
    ],
    negative:
      "there is no such zone, it is defined in the configuration, or the change was refused",
    examples: [
      {
        line: "azimuth zone set example.net --notify 192.0.2.7 --allow-transfer 192.0.2.7",
        doc: "give the zone a secondary",
      },
    ],
    run: lazy(async () => (await handlers()).runZoneSet),
  },
  {
    name: "zone settings",
    summary: "show the settings of a zone that was added",
    doc: "Prints where the zone comes from, and the settings and attributes that were given by API or command.",
    arguments: [apex],
    options: ofServer,
    negative: "there is no such zone",
    examples: [
      { line: "azimuth zone settings example.net", doc: "see which clients may transfer the zone" },
    ],
    run: lazy(async () => (await handlers()).runZoneSettings),
  },
  {
    name: "zone remove",
    summary: "delete a zone that was added",
    doc: "Deletes its records too. `azimuth undo` brings it back. To remove a zone that the configuration defines, edit the configuration.",
    arguments: [apex],
    options: [
      {
        flags: "--prune",
        doc: "Also delete the policies, pools, probes and POPs that only this zone uses.",
      },
      { flags: "-y, --yes", doc: "Never ask. It does not replace --force." },
      dryRun,
      force,
      ...ofServer,
    ],
    negative: "there is no such zone, it is defined in the configuration, or --force is missing",
    examples: [{ line: "azimuth zone remove example.net --force", doc: "stop serving the zone" }],
    run: lazy(async () => (await handlers()).runZoneRemove),
  },
];
