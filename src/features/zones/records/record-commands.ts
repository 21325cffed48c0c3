// SPDX-License-Identifier: Apache-2.0
/** `azimuth record list`, `get`, `set`, `add` and `remove`. Their handlers are in record-run.ts. */
import { must, typeCheck } from "../../../runtime/terminal/checks.ts";
import { lazy, type Verb } from "../../../runtime/terminal/command.ts";
import { type ArgumentRow, type GroupRow, ofServer } from "../../../runtime/terminal/verb-rows.ts";
import { apex, dryRun, force } from "../resource-commands.ts";

export const recordGroup: GroupRow = {
  name: "record",
  summary: "show or change the records of a zone",
  doc: "A change is checked and stored, and the command returns when all servers that can be reached serve it.",
};

const name: ArgumentRow = {
  name: "name",
  required: true,
  doc: "Name of the records: relative to the zone, absolute, or `@` for the apex.",
};

const type: ArgumentRow = { name: "type", required: true, check: typeCheck, doc: "RR type." };

const data: ArgumentRow = {
  name: "data",
  required: true,
  isRepeated: true,
  doc: "Data of each record, as one argument. Names in it are absolute. Put `--` before data that begins with a hyphen.",
};

const changeOptions = [
  {
    flags: "--ttl <seconds>",
    doc: "TTL of all records of the set. Default: its current TTL, or that of `zoneTemplate`.",
    check: must((text) => /^\d{1,10}$/.test(text), "It must be a number of seconds."),
  },
  dryRun,
  force,
  ...ofServer,
];

const handlers = () => import("./record-run.ts");

export const recordVerbs: readonly Verb[] = [
  {
    name: "record list",
    summary: "print the records of a zone, a name or a type",
    doc: "Prints one line for each record, as in a master file. Steered names are not listed.",
    arguments: [apex, { ...name, required: false }],
    options: [
      { flags: "--type <type>", doc: "Only this type.", check: typeCheck },
      {
        flags: "--find <text>",
        doc: "Only sets with this text in their name or data, sorted by name.",
      },
      ...ofServer,
    ],
    negative: "there is no such zone",
    examples: [{ line: "azimuth record list example.org --type MX", doc: "all mail servers" }],
    run: lazy(async () => (await handlers()).runRecordList),
  },
  {
    name: "record get",
    summary: "print the data of a name and type",
    doc: "Prints the data of each record on a line of its own.",
    arguments: [apex, name, type],
    options: ofServer,
    negative: "there is no such zone, or no such record",
    examples: [{ line: "azimuth record get example.org www A", doc: "the addresses of www" }],
    run: lazy(async () => (await handlers()).runRecordGet),
  },
  {
    name: "record set",
    summary: "replace the records of a name and type",
    doc: "Creates them if there are none.",
    arguments: [apex, name, type, data],
    options: changeOptions,
    negative: "there is no such zone, or the change was refused",
    examples: [
      { line: "azimuth record set example.org www A 192.0.2.1 192.0.2.2", doc: "two addresses" },
    ],
    run: lazy(async () => (await handlers()).runRecordSet),
  },
  {
    name: "record add",
    summary: "add records to a name and type",
    doc: "Adding a record that already exists is not an error.",
    arguments: [apex, name, type, data],
    options: changeOptions,
    negative: "there is no such zone, or the change was refused",
    examples: [{ line: "azimuth record add example.org www A 192.0.2.3", doc: "one more address" }],
    run: lazy(async () => (await handlers()).runRecordAdd),
  },
  {
    name: "record remove",
    summary: "remove records of a name and type",
    doc: "Without data, all of them are removed.",
    arguments: [apex, name, type, { ...data, required: false }],
    options: [dryRun, force, ...ofServer],
    negative: "there is no such zone or record, or the change was refused",
    examples: [{ line: "azimuth record remove example.org www A 192.0.2.1", doc: "one address" }],
    run: lazy(async () => (await handlers()).runRecordRemove),
  },
];
