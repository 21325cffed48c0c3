// SPDX-License-Identifier: Apache-2.0
/**
 * The table of all commands, one row each. The parser, its help and the page
 * docs/reference/gen/cli.md are generated from it. Those for one zone are in `src/features/zones/commands.ts`.
 */

import { UPGRADE_WAIT_SECS } from "../control/documents.ts";
import { acmeGroup, acmeVerbs } from "../features/acme/commands.ts";
import { clusterVerbs } from "../features/cluster/commands.ts";
import { databaseGroup, databaseVerbs } from "../features/databases/commands.ts";
import { forcedVerbs, forceGroup, subjectArgument } from "../features/drain/commands.ts";
import { trialVerbs } from "../features/what-if/commands.ts";
import { zoneGroup, zonesRow, zoneVerbs } from "../features/zones/commands.ts";
import {
  color,
  config,
  configArgument,
  type ExampleRow,
  exitCodes,
  json,
  ofServer,
  type VerbRow,
} from "../terminal/verb-rows.ts";

export const exitRows: readonly (readonly [number, string])[] = [
  [exitCodes.GOOD, "Success."],
  [
    exitCodes.NEGATIVE,
    "Negative result: an error was found, the request was refused, or the server is not ready.",
  ],
  [exitCodes.USAGE, "The command line is not valid."],
  [exitCodes.UNREACHABLE, "No server answered."],
  [exitCodes.UNABLE, "The running server has an older version, which cannot do this."],
  [exitCodes.BREACH, "Internal error. Please report the output."],
];

/** Headings of `azimuth --help`, with the first words of the commands below each. */
export const helpHeadings: readonly (readonly [heading: string, commands: readonly string[]])[] = [
  ["Run", ["serve", "agent", "announce", "reload", "stop", "upgrade"]],
  ["Configuration", ["check", "what-if", "test", "compile", "import", "database"]],
  [
    "Clients and endpoints",
    ["explain", "select", "endpoints", "drain", "undrain", "resume", "force"],
  ],
  ["Zones", ["zones", "zone", "acme"]],
  ["Cluster", ["apply", "rollout", "rollback", "history", "diff", "fleet"]],
  ["Observe", ["status", "top", "transitions", "audit"]],
  ["Help", ["completion", "version"]],
];

export const verbs = [
  {
    name: "serve",
    summary: "run the server",
    doc: "Runs in the foreground until it receives SIGTERM or SIGINT. SIGHUP makes it read the configuration again.",
    arguments: [configArgument],
    options: [config],
    negative: "the server could not start",
    examples: [
      {
        line: "azimuth serve /etc/azimuth/azimuth.yaml",
        doc: "serve the zones of this configuration",
      },
    ],
  },
  {
    name: "agent",
    summary: "report the load of this machine to name servers",
    doc: "Runs on a machine that serves clients, without a name server. It answers with load and capacity on port 8080. SIGHUP makes it read its configuration again.",
    arguments: [
      {
        name: "file",
        required: false,
        doc: "Configuration of the agent. Default: /etc/azimuth/agent.yaml if that exists.",
      },
    ],
    options: [],
    negative: "the agent could not start",
    examples: [
      { line: "azimuth agent", doc: "report the load of this machine" },
      { line: "azimuth agent /etc/azimuth/agent.yaml", doc: "with a configuration" },
    ],
  },
  {
    name: "announce",
    summary: "announce the anycast address while the server works",
    doc: "Runs beside the server and tests it once a second. A BGP daemon announces or withdraws the prefixes of node.anycast. SIGHUP makes it read the configuration again.",
    arguments: [configArgument],
    options: [config],
    negative: "it could not start",
    examples: [
      {
        line: "azimuth announce /etc/azimuth/azimuth.yaml",
        doc: "announce the prefixes of this configuration",
      },
    ],
  },
  {
    name: "check",
    summary: "check a configuration for errors",
    doc: "Reads the configuration, its zones and its maps like a server, and prints all errors and warnings. Changes nothing.",
    arguments: [configArgument],
    options: [config, json, color],
    negative: "there is an error; warnings do not count",
    examples: [
      { line: "azimuth check", doc: "check the configuration of this machine" },
      { line: "azimuth check --json new.yaml", doc: "print errors and warnings as JSON" },
    ],
  },
  {
    name: "explain",
    summary: "show which answer a client gets, and why",
    doc: "Asks the running server. With --offline it needs no server and answers from the configuration, as if no probe had run yet.",
    arguments: [
      { name: "name", required: true, doc: "Domain name; the final dot may be left out." },
      { name: "type", required: false, doc: "RR type. Default: A." },
    ],
    options: [
      {
        flags: "--client <address>",
        doc: "Address of the resolver, or of the client if it asks directly.",
        default: "127.0.0.1",
      },
      { flags: "--subnet <prefix>", doc: "EDNS client subnet of the query, such as 192.0.2.0/24." },
      { flags: "--tcp", doc: "Explain a query over TCP." },
      { flags: "--offline", doc: "Use the configuration, not a running server." },
      {
        flags: "--at <time>",
        doc: "The answer at that time: in the past from the tables in the state folder, in the future as the configuration has planned it. In UTC if no time zone is given.",
      },
      ...ofServer,
    ],
    negative: "the query is not valid, or the configuration has an error",
    examples: [
      { line: "azimuth explain www.example.org", doc: "the answer for a client on this machine" },
      {
        line: "azimuth explain www.example.org --client 192.0.2.1 --at 2026-12-20T14:02",
        doc: "what this client got two minutes past two",
      },
      {
        line: "azimuth explain www.example.org AAAA --client 198.51.100.7 --subnet 192.0.2.0/24",
        doc: "the answer for a client network behind a resolver",
      },
    ],
  },
  ...trialVerbs,
  {
    name: "select",
    summary: "show the best endpoints for a client",
    doc: "Prints the endpoints that the answer for this client has now, with their addresses or records. For applications that choose a server themselves.",
    arguments: [
      { name: "name", required: true, doc: "Steered name; the final dot may be left out." },
      { name: "type", required: false, doc: "RR type. Default: A, or AAAA." },
    ],
    options: [
      { flags: "--client <address>", doc: "Address of the client.", required: true },
      ...ofServer,
    ],
    negative: "the name is not steered, or has no endpoint for this client",
    examples: [
      { line: "azimuth select www.example.org --client 192.0.2.1", doc: "where this client goes" },
    ],
  },
  {
    name: "compile",
    summary: "build the table for the next start of a server",
    doc: "Writes `table.azimuth` to the state folder of the configuration. The server serves this table at its next start, before it reads any zone file.",
    arguments: [configArgument],
    options: [
      {
        flags: "-o, --output <file>",
        doc: "File to write instead, or a folder for `table.azimuth`.",
      },
      config,
      json,
      color,
    ],
    negative: "there is an error, so nothing was written",
    examples: [
      { line: "azimuth compile azimuth.yaml", doc: "prepare the first start on this machine" },
      {
        line: "azimuth compile azimuth.yaml -o table.azimuth",
        doc: "write a file to copy to another machine",
      },
    ],
  },
  {
    name: "status",
    summary: "show the state of the running server",
    doc: "Prints version, table in force, memory, threads, readiness, and the errors of the last reload.",
    arguments: [],
    options: ofServer,
    negative: "the server is not ready",
    examples: [{ line: "azimuth status", doc: "the server on this machine" }],
  },
  {
    name: "top",
    summary: "show POPs, rates and changes, with live updates",
    doc: "Runs until you press q or Ctrl-C. If the output is not a terminal, it is printed once.",
    arguments: [],
    options: ofServer,
    negative: "the request was refused",
    examples: [
      { line: "azimuth top", doc: "watch the server on this machine" },
      { line: "azimuth top --color never", doc: "the same without colours" },
    ],
  },
  zonesRow,
  ...zoneVerbs,
  ...acmeVerbs,
  ...databaseVerbs,
  {
    name: "endpoints",
    summary: "show the health of the endpoints",
    doc: "Prints the number of endpoints by POP and pool, and each endpoint that is not up, with the reason. With a name or --all, it prints one line for each probed address.",
    arguments: [{ ...subjectArgument, required: false }],
    options: [{ flags: "--all", doc: "List every endpoint." }, ...ofServer],
    negative: "there is no such POP, pool or endpoint",
    examples: [
      { line: "azimuth endpoints", doc: "a summary, and all endpoints that are not up" },
      { line: "azimuth endpoints fra", doc: "all endpoints of one POP" },
      { line: "azimuth endpoints --json", doc: "all endpoints as JSON" },
    ],
  },
  ...forcedVerbs,
  ...clusterVerbs,
  {
    name: "transitions",
    summary: "show the last changes of state",
    doc: "Prints the last changes of endpoints, zones, maps and configuration, with time and reason. The oldest comes first.",
    arguments: [],
    options: [
      { flags: "--limit <n>", doc: "Number of changes to print, the newest ones.", default: "20" },
      ...ofServer,
    ],
    negative: null,
    examples: [{ line: "azimuth transitions --limit 100", doc: "the last 100 changes" }],
  },
  {
    name: "audit",
    summary: "show who changed what",
    doc: "Prints the last changes over the API and by commands, with time, user, origin and result. The oldest comes first.",
    arguments: [],
    options: [
      { flags: "--limit <n>", doc: "Number of changes to print, the newest ones.", default: "20" },
      ...ofServer,
    ],
    negative: null,
    examples: [{ line: "azimuth audit --limit 100", doc: "the last 100 changes" }],
  },
  {
    name: "reload",
    summary: "read the configuration and the zone files again",
    doc: "Waits until the new version is in force or has been refused, and prints errors.",
    arguments: [],
    options: ofServer,
    negative: "the configuration or a zone was refused, and its previous version stays in service",
    examples: [{ line: "azimuth reload", doc: "load changed files" }],
  },
  {
    name: "stop",
    summary: "stop the running server",
    doc: "Works like SIGTERM: the server sends the answers in progress and saves its table. The command returns when the server has stopped. A supervisor may start it again, so with systemd use `systemctl stop azimuth`.",
    arguments: [],
    options: ofServer,
    negative: "the server has not stopped after a minute",
    examples: [{ line: "azimuth stop", doc: "stop the server on this machine" }],
  },
  {
    name: "upgrade",
    summary: "have this version take over from the running server",
    doc: "The running server starts the program that this command belongs to, and hands its sockets over when the new program is ready. No query is lost. If the new program does not become ready, the old one goes on. To change to a version in another folder, run the command there.",
    arguments: [],
    options: [
      {
        flags: "--wait <seconds>",
        doc: "Time that the new program has to become ready.",
        default: String(UPGRADE_WAIT_SECS),
      },
      ...ofServer,
    ],
    negative: "the new program did not become ready, and the old one goes on",
    examples: [
      { line: "azimuth upgrade", doc: "after the installation of a new version" },
      { line: "azimuth upgrade --wait 300", doc: "a version that has to build its table first" },
    ],
  },
  {
    name: "import",
    summary: "convert the configuration of BIND, gdnsd, Knot or NSD",
    doc: "Prints an azimuth.yaml, and lists on stderr what could not be converted. Never changes the files of the other server.",
    arguments: [
      {
        name: "from",
        required: true,
        doc: "Format of the file: `bind` for named.conf, `gdnsd` for the file config of gdnsd, `knot` for knot.conf, `nsd` for nsd.conf.",
      },
      { name: "file", required: true, doc: "Configuration file. Included files are read too." },
    ],
    options: [
      { flags: "--strict", doc: "End with exit code 1 if anything could not be converted." },
      {
        flags: "--zones <folder>",
        doc: "From gdnsd: folder for new versions of the zone files that have DYNA or DYNC records.",
        default: "azimuth-zones",
      },
    ],
    negative:
      "the file cannot be read, `check` refuses the result, or with --strict something could not be converted",
    examples: [
      { line: "azimuth import bind /etc/bind/named.conf", doc: "from BIND" },
      { line: "azimuth import gdnsd /etc/gdnsd/config", doc: "from gdnsd" },
      { line: "azimuth import knot /etc/knot/knot.conf", doc: "from Knot" },
      {
        line: "azimuth import nsd --strict /etc/nsd/nsd.conf",
        doc: "from NSD; fail if anything is lost",
      },
    ],
  },
  {
    name: "completion",
    summary: "print a completion script for your shell",
    doc: "The script completes commands, options and their values. The examples show where to save it.",
    arguments: [{ name: "shell", required: true, doc: "Shell: `bash`, `zsh` or `fish`." }],
    options: [],
    negative: null,
    examples: [
      { line: "azimuth completion bash", doc: "save it as /etc/bash_completion.d/azimuth" },
      { line: "azimuth completion zsh", doc: "save it as _azimuth in a folder of fpath" },
      {
        line: "azimuth completion fish",
        doc: "save it as ~/.config/fish/completions/azimuth.fish",
      },
    ],
  },
  {
    name: "version",
    summary: "show the version",
    doc: "Prints the versions of Azimuth and of Node.js.",
    arguments: [],
    options: [json],
    negative: null,
    examples: [{ line: "azimuth version", doc: "both versions" }],
  },
] as const satisfies readonly VerbRow[];

/** Examples of the program as a whole: what to try first. */
export const programExamples: readonly ExampleRow[] = [
  { line: "azimuth check azimuth.yaml", doc: "check a configuration for errors" },
  { line: "azimuth serve azimuth.yaml", doc: "run the server" },
  {
    line: "azimuth explain www.example.org A --client 192.0.2.1",
    doc: "show why a client gets its answer",
  },
];

/** Verbs of two words begin with one of these. */
export const verbGroups = [zoneGroup, acmeGroup, databaseGroup, forceGroup] as const;

export type VerbName = (typeof verbs)[number]["name"];
