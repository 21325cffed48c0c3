// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth zone add`, `import`, `set`, `settings` and `remove`. Each turns its
 * options into a request to the API of the running server, and prints the reply.
 */
import { ZONE_FILE } from "../../base/common/new-zone.ts";
import { reasonOf } from "../../base/common/reason.ts";
import {
  type Call,
  type Outcome,
  resolveArgumentPath,
  withServer,
} from "../../runtime/terminal/command.ts";
import { askForChange } from "../../runtime/terminal/confirm.ts";
import { ask, type Question } from "../../runtime/terminal/request.ts";
import { cell, listText, printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { formatRecordDifference } from "./records/record-run.ts";
import { type ZoneActions, zonePath } from "./run.ts";
import {
  type ImportDocument,
  type Imported,
  importDocument,
  type ResourceDocument,
  resourceDocument,
} from "./schemas.ts";
import { absentText, DRY_RUN_TEXT, warningsText, withChangeFlags } from "./text.ts";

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
  const records = await readRecordFields(call, call.options.file);
  if (records === null) return exitCodes.NEGATIVE;

  const body = { zone: call.args[0], ...records, settings: optionsToSettings(call.options) };
  return sendChange(call, { method: "POST", path: "/api/v1/zones", body }, (created, isDry) => {
    const { role, serial, servedSerial = serial } = created;
    const servedAs = role === "secondary" ? "as a secondary" : `with serial ${servedSerial}`;
    return `${created.zone} ${isDry ? "would be" : "is"} served ${servedAs}.`;
  });
}

export async function runZoneImport(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const body = await readRecordFields(call, call.args[1]);
  if (body === null) return exitCodes.NEGATIVE;

  const print = (result: ImportDocument, colour: boolean): string => {
    const { zone, serial, servedSerial = serial, imported, warnings } = result;
    const head = formatImportNotes(imported) + warningsText(warnings);
    if (result.unchanged) return `${head}The zone already has these records.\n`;
    if (call.options.dryRun) return head + formatRecordDifference(result, colour) + DRY_RUN_TEXT;
    return `${head}${zone} is served with serial ${servedSerial}.\n${absentText(result)}`;
  };

  const read = () => (value: unknown) => importDocument.shape.safeParse(value).data ?? null;
  return withServer(call, (server) =>
    askForChange(server, { method: "POST", body, read, print }, call.options, (flags) =>
      withChangeFlags(`${zonePath(call.args[0]!)}/import`, flags),
    ),
  );
}

/**
 * Reads the zone file, if there is one, and returns the fields of the request that describe the
 * records. Prints an error and returns null if the file is empty or unreadable.
 */
async function readRecordFields(call: Call<Options, ZoneActions>, file: string | undefined) {
  const { nameservers, dropSignatures } = call.options;
  const fields = { nameservers: splitList(nameservers), dropSignatures };
  if (file === undefined) return fields;

  let problem: string;
  try {
    const contents = await call.actions.readZoneText(
      file === "-" ? null : resolveArgumentPath(call, file),
    );
    // A failed export leaves an empty file, and the zone would deny all its names.
    if (contents.text.trim() !== "") return { ...fields, ...contents };
    // Only `zone add` has the option --file.
    problem = `is empty${call.options.file ? "; for an empty zone omit --file" : ""}`;
  } catch (error) {
    problem = `cannot be read: ${reasonOf(error)}`;
  }

  call.terminal.err(`azimuth: ${printable(`${file} ${problem}`)}\n`);
  return null;
}

/**
 * Returns the lines that show the detected file format and the notes of an import. There are none
 * for a plain zone file without notes.
 */
function formatImportNotes(imported: Imported | undefined): string {
  if (!imported || (imported.format === ZONE_FILE && imported.notes.length === 0)) return "";
  const notes = imported.notes.flatMap(({ reason, records }) => [
    reason + (records.length > 0 ? ":" : "."),
    ...records.map((record) => `  ${record}`),
  ]);
  return [`Format: ${imported.format}`, ...notes].map((line) => `${printable(line)}\n`).join("");
}

export function runZoneSet(call: Call<Options>): Outcome | Promise<Outcome> {
  const body = { settings: optionsToSettings(call.options), unset: splitList(call.options.unset) };
  if (Object.keys(body.settings).length === 0 && body.unset === undefined) {
    return { misuse: "give a setting to change, such as --notify" };
  }

  const path = `${zonePath(call.args[0]!)}/settings`;
  return sendChange(call, { method: "POST", path, body }, (changed) =>
    formatSettings(changed, false).trimEnd(),
  );
}

export function runZoneSettings(call: Call): Promise<Outcome> {
  const path = `${zonePath(call.args[0]!)}/settings`;
  return withServer(call, (server) => ask(server, { path, read, print: formatSettings }));
}

export function runZoneRemove(call: Call<Options>): Promise<Outcome> {
  const path = zonePath(call.args[0]!) + (call.options.prune ? "?prune=true" : "");
  return sendChange(call, { method: "DELETE", path }, ({ zone, pruned = [] }, isDry) => {
    const subjects = [zone, ...pruned.map((title) => `The ${title}`)];
    const lines = subjects.map((subject) => `${subject} ${isDry ? "would be" : "is"} deleted.`);
    return lines.map(printable).join("\n");
  });
}

/**
 * The `read` of a `Question`: it returns a function that parses the reply, or gives null for an
 * invalid one.
 */
const read = () => (value: unknown) => resourceDocument.shape.safeParse(value).data ?? null;

/**
 * Sends a change and prints its result. Without `--yes` it goes through `askForChange`, which may
 * ask for confirmation.
 */
function sendChange(
  call: Call<Options>,
  request: Pick<Question<unknown>, "method" | "path" | "body">,
  formatResult: (document: ResourceDocument, isDry: boolean) => string,
): Promise<Outcome> {
  const isDry = call.options.dryRun === true;
  const print = (document: ResourceDocument): string => {
    const footer = isDry ? DRY_RUN_TEXT : absentText(document);
    // The first warning of a deletion only repeats the result line.
    const warnings = document.warnings?.slice(request.method === "DELETE" ? 1 : 0);
    return `${formatImportNotes(document.imported)}${warningsText(warnings)}${formatResult(document, isDry)}\n${footer}`;
  };

  const question = { ...request, read, print };
  return withServer(call, (server) =>
    call.options.yes
      ? ask(server, { ...question, path: withChangeFlags(request.path, call.options) })
      : askForChange(server, question, call.options, (flags) =>
          withChangeFlags(request.path, flags),
        ),
  );
}

function splitList(list: string | undefined): readonly string[] | undefined {
  return list?.split(/[\s,]+/).filter((word) => word !== "");
}

/** Builds the settings of a request. Single options override the JSON of `--settings`. */
function optionsToSettings(options: Options): Readonly<Record<string, unknown>> {
  // A word `key:NAME` becomes the rule `{ key: "NAME" }`.
  const parseAccessList = (list: string | undefined) =>
    splitList(list)?.map((word) => (word.startsWith("key:") ? { key: word.slice(4) } : word));

  const fromOptions = Object.entries({
    primaries: splitList(options.primaries),
    notify: splitList(options.notify),
    key: options.key,
    dnssec: options.dnssec,
    allowQuery: parseAccessList(options.allowQuery),
    allowTransfer: parseAccessList(options.allowTransfer),
    allowUpdate: parseAccessList(options.allowUpdate),
  }).filter(([, value]) => value !== undefined);
  return { ...JSON.parse(options.settings ?? "{}"), ...Object.fromEntries(fromOptions) };
}

function formatSettings(document: ResourceDocument, colour: boolean): string {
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
