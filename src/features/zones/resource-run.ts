// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth zone add`, `import`, `set`, `settings` and `remove`. */
import { ZONE_FILE } from "../../base/common/new-zone.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { type Call, type Outcome, pathOf, withServer } from "../../runtime/terminal/command.ts";
import { askForChange } from "../../runtime/terminal/confirm.ts";
import { ask, type Question } from "../../runtime/terminal/request.ts";
import { cell, listText, printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { differenceText } from "./records/record-run.ts";
import { type ZoneActions, zonePath } from "./run.ts";
import {
  type ImportDocument,
  type Imported,
  importDocument,
  type ResourceDocument,
  resourceDocument,
} from "./schemas.ts";
import { absentText, changePath, DRY_RUN_TEXT, warningsText } from "./text.ts";

type AccessLists = "allowQuery" | "allowTransfer" | "allowUpdate";
type Lists = "primaries" | "notify" | AccessLists | "nameservers" | "unset";
type Options = Partial<Record<Lists | "key" | "dnssec" | "settings" | "file", string>> & {
  dryRun?: true;
  force?: true;
  dropSignatures?: true;
  prune?: true;
  yes?: true;
};

export async function runZoneAdd(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const records = await recordFields(call, call.options.file);
  if (records === null) return exitCodes.NEGATIVE;
  const body = { zone: call.args[0], ...records, settings: settingsOf(call.options) };
  return change(call, { method: "POST", path: "/api/v1/zones", body }, (made, isDry) => {
    const { role, serial, servedSerial = serial } = made;
    const what = role === "secondary" ? "as a secondary" : `with serial ${servedSerial}`;
    return `${made.zone} ${isDry ? "would be" : "is"} served ${what}.`;
  });
}

export async function runZoneImport(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const body = await recordFields(call, call.args[1]);
  if (body === null) return exitCodes.NEGATIVE;
  const print = (done: ImportDocument, colour: boolean): string => {
    const { zone, serial, servedSerial = serial, imported, warnings } = done;
    const head = importedText(imported) + warningsText(warnings);
    if (done.unchanged) return `${head}The zone already has these records.\n`;
    if (call.options.dryRun) return head + differenceText(done, colour) + DRY_RUN_TEXT;
    return `${head}${zone} is served with serial ${servedSerial}.\n${absentText(done)}`;
  };
  const read = () => (value: unknown) => importDocument.shape.safeParse(value).data ?? null;
  return withServer(call, (server) =>
    askForChange(server, { method: "POST", body, read, print }, call.options, (flags) =>
      changePath(`${zonePath(call.args[0]!)}/import`, flags),
    ),
  );
}

/** Null, after a message, if the file cannot be used. */
async function recordFields(call: Call<Options, ZoneActions>, file: string | undefined) {
  const { nameservers, dropSignatures } = call.options;
  const fields = { nameservers: wordsOf(nameservers), dropSignatures };
  if (file === undefined) return fields;
  let problem: string;
  try {
    const read = await call.actions.readZoneText(file === "-" ? null : pathOf(call, file));
    // A failed export leaves an empty file, and the zone would deny all its names.
    if (read.text.trim() !== "") return { ...fields, ...read };
    problem = `is empty${call.options.file ? "; for an empty zone omit --file" : ""}`;
  } catch (error) {
    problem = `cannot be read: ${reasonOf(error)}`;
  }
  call.terminal.err(`azimuth: ${printable(`${file} ${problem}`)}\n`);
  return null;
}

/** Nothing for a plain zone file that is taken as it is. */
function importedText(imported: Imported | undefined): string {
  if (!imported || (imported.format === ZONE_FILE && imported.notes.length === 0)) return "";
  const notes = imported.notes.flatMap(({ reason, records }) => [
    reason + (records.length > 0 ? ":" : "."),
    ...records.map((record) => `  ${record}`),
  ]);
  return [`Format: ${imported.format}`, ...notes].map((line) => `${printable(line)}\n`).join("");
}

export function runZoneSet(call: Call<Options>): Outcome | Promise<Outcome> {
  const body = { settings: settingsOf(call.options), unset: wordsOf(call.options.unset) };
  if (Object.keys(body.settings).length === 0 && body.unset === undefined) {
    return { misuse: "give a setting to change, such as --notify" };
  }
  const path = `${zonePath(call.args[0]!)}/settings`;
  return change(call, { method: "POST", path, body }, (now) => settingsText(now, false).trimEnd());
}

export function runZoneSettings(call: Call): Promise<Outcome> {
  const path = `${zonePath(call.args[0]!)}/settings`;
  return withServer(call, (server) => ask(server, { path, read, print: settingsText }));
}

export function runZoneRemove(call: Call<Options>): Promise<Outcome> {
  const path = zonePath(call.args[0]!) + (call.options.prune ? "?prune=true" : "");
  return change(call, { method: "DELETE", path }, ({ zone, pruned = [] }, isDry) => {
    const subjects = [zone, ...pruned.map((title) => `The ${title}`)];
    const lines = subjects.map((subject) => `${subject} ${isDry ? "would be" : "is"} deleted.`);
    return lines.map(printable).join("\n");
  });
}

const read = () => (value: unknown) => resourceDocument.shape.safeParse(value).data ?? null;

function change(
  call: Call<Options>,
  request: Pick<Question<unknown>, "method" | "path" | "body">,
  textOf: (document: ResourceDocument, isDry: boolean) => string,
): Promise<Outcome> {
  const isDry = call.options.dryRun === true;
  const print = (document: ResourceDocument): string => {
    const last = isDry ? DRY_RUN_TEXT : absentText(document);
    // The line of a deletion says what its first warning does.
    const warnings = document.warnings?.slice(request.method === "DELETE" ? 1 : 0);
    return `${importedText(document.imported)}${warningsText(warnings)}${textOf(document, isDry)}\n${last}`;
  };
  const question = { ...request, read, print };
  return withServer(call, (server) =>
    call.options.yes
      ? ask(server, { ...question, path: changePath(request.path, call.options) })
      : askForChange(server, question, call.options, (flags) => changePath(request.path, flags)),
  );
}

function wordsOf(list: string | undefined): readonly string[] | undefined {
  return list?.split(/[\s,]+/).filter((word) => word !== "");
}

function settingsOf(options: Options): Readonly<Record<string, unknown>> {
  const accessOf = (list: string | undefined) =>
    wordsOf(list)?.map((word) => (word.startsWith("key:") ? { key: word.slice(4) } : word));
  const given = Object.entries({
    primaries: wordsOf(options.primaries),
    notify: wordsOf(options.notify),
    key: options.key,
    dnssec: options.dnssec,
    allowQuery: accessOf(options.allowQuery),
    allowTransfer: accessOf(options.allowTransfer),
    allowUpdate: accessOf(options.allowUpdate),
  }).filter(([, value]) => value !== undefined);
  return { ...JSON.parse(options.settings ?? "{}"), ...Object.fromEntries(given) };
}

function settingsText(document: ResourceDocument, colour: boolean): string {
  const { zone, origin, role, settings, attributes } = document;
  const rows = [
    ...Object.entries({ zone, origin, role }),
    ...Object.entries(settings).map(([name, value]) => [name, JSON.stringify(value)] as const),
    ...Object.entries(attributes).map(([name, value]) => [`attribute ${name}`, value] as const),
  ];
  return listText(
    rows.map(([name, value]) => [name, cell(value)]),
    colour,
  );
}
