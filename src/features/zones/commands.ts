// SPDX-License-Identifier: Apache-2.0
/**
 * The commands for one zone: `azimuth zone <verb> <apex>`.
 *
 * They are separate commands and not values of an argument, because they differ: check and diff
 * read a file, check needs no server, and each has its own exit codes.
 */

import {
  type Call,
  type Commands,
  resolveArgumentPath,
  type Verb,
  withActions,
  withServer,
} from "../../runtime/terminal/command.ts";
import {
  type ArgumentRow,
  color,
  type GroupRow,
  json,
  type OptionRow,
  ofServer,
} from "../../runtime/terminal/verb-rows.ts";
import type { ZoneAction } from "../../state/documents/documents.ts";
import type { MasterFile } from "./offline.ts";
import { recordGroup, recordVerbs } from "./records/record-commands.ts";
import { apex, resourceVerbs } from "./resource-commands.ts";
import {
  ownActions,
  runZoneAction,
  runZoneCheck,
  runZoneDiff,
  runZoneDump,
  runZones,
  type ZoneActions,
} from "./run.ts";

const group: GroupRow = {
  name: "zone",
  summary: "add, change, check or show one zone",
  doc: "`check` and `diff` read a master file like the server does. The other commands add, change, remove or show a zone of the running server, or start an action on it.",
};

const file: ArgumentRow = {
  name: "file",
  required: true,
  doc: "Master file, or `-` for standard input. A relative $INCLUDE starts at the folder of the file that contains it.",
};

const strict: OptionRow = { flags: "--strict", doc: "Treat warnings as errors." };

const configOption: OptionRow = {
  flags: "-c, --config <file>",
  doc: "Also check for conflicts with the names that this configuration steers in the zone.",
};

const actionTexts: Readonly<Record<ZoneAction, Pick<Verb, "summary" | "doc" | "examples">>> = {
  reload: {
    summary: "reload the file of a zone",
    doc: "Waits until the new version is in force or has been refused. Only needed if `node.watch` is false.",
    examples: [{ line: "azimuth zone reload example.org", doc: "load the changed file" }],
  },
  refresh: {
    summary: "ask the primaries for a newer version",
    doc: "Compares serials now and fetches the zone if the primary has a newer one. This also happens at each NOTIFY and after the refresh time.",
    examples: [
      {
        line: "azimuth zone refresh example.org",
        doc: "fetch the zone if there is a newer version",
      },
    ],
  },
  retransfer: {
    summary: "fetch a whole zone from a primary",
    doc: "Fetches the whole zone, even if its serial has not changed.",
    examples: [{ line: "azimuth zone retransfer example.org", doc: "fetch all records again" }],
  },
  notify: {
    summary: "send NOTIFY to the secondaries of a zone",
    doc: "Sends a NOTIFY to the servers listed in `notify` of the zone.",
    examples: [
      { line: "azimuth zone notify example.org", doc: "make the secondaries compare serials" },
    ],
  },
  flush: {
    summary: "write accepted updates to the file of a zone",
    doc: "Comments and $INCLUDE lines of the file are lost. In a cluster the file stays as it is: use `azimuth export`.",
    examples: [{ line: "azimuth zone flush example.org", doc: "prepare the file for editing" }],
  },
};

const makeActionVerb = (action: ZoneAction): Verb => ({
  name: `zone ${action}`,
  ...actionTexts[action],
  arguments: [apex],
  options: ofServer,
  negative: "there is no such zone, or the action failed",
  run: (call) => withServer(call, (server) => runZoneAction(server, action, call.args[0]!)),
});

/**
 * Like `zone status`, but a zone that is not in service does not change the exit code. In each
 * command, `negative` is the help text for exit code 1, and `trouble` that for code 2.
 */
const zones: Verb = {
  name: "zones",
  summary: "show the zones of the running server",
  doc: "Prints serial, state, source, and the errors and warnings of the last load. With a name, it prints all details of that zone.",
  arguments: [
    { name: "zone", required: false, doc: "Name of a zone. Without it, all zones are shown." },
  ],
  options: ofServer,
  negative: "there is no such zone",
  examples: [{ line: "azimuth zones example.org", doc: "one zone" }],
  run: (call) => withServer(call, (server) => runZones(server, call.args[0])),
};

const verbs: readonly Verb<ZoneActions>[] = [
  zones,
  {
    name: "zone check",
    summary: "check a master file for errors",
    doc: "Reads and checks the file like a server, including its signatures. Needs no running server.",
    arguments: [apex, file],
    options: [strict, configOption, json, color],
    negative: "there is an error, so a server would refuse the file",
    examples: [
      {
        line: "azimuth zone check example.org example.org.zone",
        doc: "check a file before it is served",
      },
      { line: "azimuth zone check example.org -", doc: "check the output of another program" },
      {
        line: "azimuth zone check --strict --json example.org new",
        doc: "print errors and warnings as JSON",
      },
    ],
    run: (call: Call<{ readonly strict?: true }, ZoneActions>) => {
      const { config: configArgument, strict = false } = call.options;
      const config =
        configArgument === undefined ? null : resolveArgumentPath(call, configArgument);
      return runZoneCheck(call, { ...readMasterFileArguments(call), config, strict });
    },
  },
  {
    name: "zone diff",
    summary: "compare the served zone with a master file",
    doc: "Prints the records that the file would remove (-) and add (+), one per line. Steered names are not compared; they are listed on stderr.",
    arguments: [apex, file],
    options: ofServer,
    negative: "there are differences",
    trouble: "the file has errors, or there is no such zone",
    examples: [
      { line: "azimuth zone diff example.org new.zone", doc: "show what a reload would change" },
    ],
    run: (call) => withServer(call, (server) => runZoneDiff(server, readMasterFileArguments(call))),
  },
  {
    ...zones,
    name: "zone status",
    summary: "show one zone of the running server, or all",
    arguments: [{ ...apex, required: false }],
    negative: "there is no such zone, or the content of its file is not in service",
    examples: [{ line: "azimuth zone status example.org", doc: "all details of one zone" }],
    /** With `true`, a zone that is not in service makes the exit code 1. */
    run: (call) => withServer(call, (server) => runZones(server, call.args[0], true)),
  },
  {
    name: "zone dump",
    summary: "print the served zone as a master file",
    doc: "Prints all records in force, or the last ones of an expired secondary. Each steered name is a comment.",
    arguments: [apex],
    options: ofServer,
    negative: "there is no such zone",
    examples: [{ line: "azimuth zone dump example.org", doc: "print the served records" }],
    run: (call) => withServer(call, (server) => runZoneDump(server, call.args[0]!)),
  },
  makeActionVerb("reload"),
  makeActionVerb("refresh"),
  makeActionVerb("retransfer"),
  makeActionVerb("notify"),
  makeActionVerb("flush"),
];

export const commands: Commands = {
  heading: "Zones",
  groups: [group, recordGroup],
  verbs: withActions(ownActions, [...verbs, ...resourceVerbs, ...recordVerbs]),
};

function readMasterFileArguments(call: Call): MasterFile {
  const [apex, file] = call.args as [string, string];
  return {
    apex,
    file: resolveArgumentPath(call, file),
    ...(file === "-" ? { isInput: true } : {}),
  };
}
