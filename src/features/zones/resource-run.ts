// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth zone add`, `set`, `settings` and `remove`. */
import { reasonOf } from "../../base/reason.ts";
import { type Call, type Outcome, pathOf, withServer } from "../../terminal/command.ts";
import { askForChange } from "../../terminal/confirm.ts";
import { ask, type Question } from "../../terminal/request.ts";
import { cell, listText, printable } from "../../terminal/table.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { type ZoneActions, zonePath } from "./run.ts";
import { type ResourceDocument, resourceDocument } from "./schemas.ts";
import { absentText, changePath, DRY_RUN_TEXT, warningsText } from "./text.ts";

type Lists = "primaries" | "notify" | "allowTransfer" | "allowUpdate" | "nameservers" | "unset";
type Options = Partial<Record<Lists | "key" | "dnssec" | "settings" | "file", string>> & {
  dryRun?: true;
  force?: true;
};

export async function runZoneAdd(call: Call<Options, ZoneActions>): Promise<Outcome> {
  const { file, nameservers } = call.options;
  let text: string | undefined;
  try {
    if (file !== undefined)
      text = await call.actions.readZoneText(file === "-" ? null : pathOf(call, file));
  } catch (error) {
    call.terminal.err(`azimuth: ${printable(`${file} cannot be read: ${reasonOf(error)}`)}\n`);
    return exitCodes.NEGATIVE;
  }
  // A failed export leaves such a file, and the zone would deny all its names.
  if (text?.trim() === "") {
    call.terminal.err(`azimuth: ${printable(file!)} is empty; for an empty zone omit --file\n`);
    return exitCodes.NEGATIVE;
  }
  const settings = settingsOf(call.options);
  const body = { zone: call.args[0], text, nameservers: wordsOf(nameservers), settings };
  return change(call, { method: "POST", path: "/api/v1/zones", body }, (made, isDry) => {
    const { role, serial, servedSerial = serial } = made;
    const what = role === "secondary" ? "as a secondary" : `with serial ${servedSerial}`;
    return `${made.zone} ${isDry ? "would be" : "is"} served ${what}.`;
  });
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
  const request = { method: "DELETE", path: zonePath(call.args[0]!) } as const;
  return change(
    call,
    request,
    ({ zone }, isDry) => `${zone} ${isDry ? "would be" : "is"} deleted.`,
  );
}

const read = () => (value: unknown) => resourceDocument.shape.safeParse(value).data ?? null;

function change(
  call: Call<Options>,
  request: Pick<Question<unknown>, "method" | "path" | "body">,
  textOf: (document: ResourceDocument, isDry: boolean) => string,
): Promise<Outcome> {
  const isDry = call.options.dryRun === true;
  const print = (document: ResourceDocument): string => {
    const last = isDry ? DRY_RUN_TEXT : absentText(document.absent);
    // The line of a deletion says what its first warning does.
    const warnings = document.warnings?.slice(request.method === "DELETE" ? 1 : 0);
    return `${warningsText(warnings)}${textOf(document, isDry)}\n${last}`;
  };
  return withServer(call, (server) =>
    askForChange(server, { ...request, read, print }, call.options, (flags) =>
      changePath(request.path, flags),
    ),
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
