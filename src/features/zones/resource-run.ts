// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth zone add`, `import`, `set`, `settings` and `remove`. Each turns its
 * options into a request to the API of the running server, and prints the reply.
 */
import { type ApiCall, apiCall, type BodyOf } from "../../base/common/api.ts";
import { ZONE_FILE } from "../../base/common/new-zone.ts";
import { reasonOf } from "../../base/common/reason.ts";
import {
  type Call,
  type Outcome,
  resolveArgumentPath,
  withServer,
} from "../../runtime/terminal/command.ts";
import { askForChange, type ChangeFlags } from "../../runtime/terminal/confirm.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { cell, listText, printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import { formatRecordDifference } from "./records/record-run.ts";
import type { ZoneActions } from "./run.ts";
import type { ImportDocument, Imported, ResourceDocument } from "./schemas.ts";
import { absentText, buildChangeQuery, DRY_RUN_TEXT, warningsText } from "./text.ts";

type AccessLists = "allowQuery" | "allowTransfer" | "allowUpdate";
type Lists = "primaries" | "notify" | AccessLists | "nameservers" | "unset";
type Options = Partial<Record<Lists | "key" | "dnssec" | "settings" | "file", string>> & {
  dryRun?: true;
  force?: true;
  dropSignatures?: true;
  acceptDifferences?: true;
  prune?: true;
  yes?: true;
};

export async function runZoneAdd(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const { file } = call.options;
  const records =
    file === undefined ? listRecordOptions(call.options) : await readRecordFields(call, file);
  if (records === null) return exitCodes.NEGATIVE;

  const body = { zone: call.args[0]!, ...records, settings: optionsToSettings(call.options) };
  const buildCall = (query: ChangeFlags) => apiCall("createZone", { query, body });
  return sendChange(call, buildCall, (created, isDry) => {
    const { role, serial, servedSerial = serial } = created;
    const servedAs = role === "secondary" ? "as a secondary" : `with serial ${servedSerial}`;
    return `${created.zone} ${isDry ? "would be" : "is"} served ${servedAs}.`;
  });
}

export async function runZoneImport(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const body = await readRecordFields(call, call.args[1]!);
  if (body === null) return exitCodes.NEGATIVE;

  const print = (result: ImportDocument, colour: boolean): string => {
    const { zone, serial, servedSerial = serial, imported, warnings } = result;
    const head = formatImportNotes(imported) + warningsText(warnings);
    if (result.unchanged) return `${head}The zone already has these records.\n`;
    if (call.options.dryRun) return head + formatRecordDifference(result, colour) + DRY_RUN_TEXT;
    return `${head}${zone} is served with serial ${servedSerial}.\n${absentText(result)}`;
  };

  const params = { zone: call.args[0]! };
  const buildCall = (flags: ChangeFlags) =>
    apiCall("importRecords", { params, query: buildChangeQuery(flags), body });
  return withServer(call, (server) => askForChange(server, call.options, buildCall, { print }));
}

function listRecordOptions({ nameservers, dropSignatures, acceptDifferences }: Options) {
  return { nameservers: splitList(nameservers), dropSignatures, acceptDifferences };
}

async function readRecordFields(call: Call<Options, ZoneActions>, file: string) {
  let problem: string;
  try {
    const contents = await call.actions.readZoneText(
      file === "-" ? null : resolveArgumentPath(call, file),
    );
    // A failed export leaves an empty file, and the zone would deny all its names.
    if (contents.text.trim() !== "") return { ...listRecordOptions(call.options), ...contents };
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
  // The server checks the names of the settings.
  const unset = splitList(call.options.unset) as BodyOf<"editZoneSettings">["unset"];
  const body = { settings: optionsToSettings(call.options), unset };
  if (Object.keys(body.settings).length === 0 && body.unset === undefined) {
    return { misuse: "give a setting to change, such as --notify" };
  }

  const params = { zone: call.args[0]! };
  const buildCall = (query: ChangeFlags) => apiCall("editZoneSettings", { params, query, body });
  return sendChange(call, buildCall, (changed) => formatSettings(changed, false).trimEnd());
}

export function runZoneSettings(call: Call): Promise<Outcome> {
  const read = apiCall("getZoneSettings", { params: { zone: call.args[0]! } });
  return withServer(call, (server) => ask(server, read, { print: formatSettings }));
}

export function runZoneRemove(call: Call<Options>): Promise<Outcome> {
  const buildCall = (flags: ChangeFlags) =>
    apiCall("deleteZone", {
      params: { zone: call.args[0]! },
      query: { prune: call.options.prune, ...flags },
    });
  return sendChange(call, buildCall, ({ zone, pruned = [] }, isDry) => {
    const subjects = [zone, ...pruned.map((title) => `The ${title}`)];
    const lines = subjects.map((subject) => `${subject} ${isDry ? "would be" : "is"} deleted.`);
    return lines.map(printable).join("\n");
  });
}

function sendChange(
  call: Call<Options>,
  buildCall: (query: ChangeFlags) => ApiCall<ResourceDocument>,
  formatResult: (document: ResourceDocument, isDry: boolean) => string,
): Promise<Outcome> {
  const isDry = call.options.dryRun === true;
  const withFlags = (flags: ChangeFlags) => buildCall(buildChangeQuery(flags));
  const change = withFlags(call.options);
  const print = (document: ResourceDocument): string => {
    const footer = isDry ? DRY_RUN_TEXT : absentText(document);
    // The first warning of a deletion only repeats the result line.
    const warnings = document.warnings?.slice(change.method === "DELETE" ? 1 : 0);
    return `${formatImportNotes(document.imported)}${warningsText(warnings)}${formatResult(document, isDry)}\n${footer}`;
  };

  return withServer(call, (server) =>
    call.options.yes
      ? ask(server, change, { print })
      : askForChange(server, call.options, withFlags, { print }),
  );
}

function splitList(list: string | undefined): readonly string[] | undefined {
  return list?.split(/[\s,]+/).filter((word) => word !== "");
}

/** Builds the settings of a request. Single options override the JSON of `--settings`. */
function optionsToSettings(options: Options): Readonly<Record<string, unknown>> {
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
