// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth zones` and `azimuth zone`.
 *
 * Each resolves with the exit code. `diff` ends as diff(1) does: 0 for no difference, 1 for some, 2
 * for an error. If no server answers, the code is 3, as for all commands.
 */
import { createReadStream } from "node:fs";
import { hasError } from "../../base/common/faults.ts";
import { fileFields } from "../../base/common/new-zone.ts";
import { jsonText, printFaults, refuse, type VerbContext } from "../../runtime/terminal/context.ts";
import { faultsDocument, reportFaults } from "../../runtime/terminal/report.ts";
import {
  ask,
  fetchDocument,
  printUnreadable,
  type ServerContext,
} from "../../runtime/terminal/request.ts";
import { paint, printable } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { ZoneAction, ZoneStatus } from "../../state/documents/documents.ts";
import type { CheckRequest, DiffRequest, MasterFile, ZoneDiffReport } from "./offline.ts";
import { steeredText, zonesText, zoneText } from "./text.ts";

/** Imported on first use. */
export const ownActions = {
  /** Null for standard input. Throws if it is no text. */
  readZoneText: async (file: string | null) => {
    const octets = await (file === null ? process.stdin : createReadStream(file)).toArray();
    return fileFields(Buffer.concat(octets));
  },
  checkZone: async (request: CheckRequest) => {
    const { checkZoneFile, withText } = await import("./offline.ts");
    return withText(request, (text) => checkZoneFile(request, text));
  },
  diffZone: async (request: DiffRequest) => {
    const { diffZoneFile, withText } = await import("./offline.ts");
    return withText(request, (text) => diffZoneFile(request, text));
  },
};

export type ZoneActions = typeof ownActions;

export async function runZoneCheck(
  context: VerbContext<ZoneActions>,
  request: CheckRequest,
): Promise<number> {
  const { terminal } = context;
  const report = await context.actions.checkZone(request);
  if ("error" in report) return refuse(context, report);
  const { faults, zone } = report;
  const code = zone === null || hasError(faults) ? exitCodes.NEGATIVE : exitCodes.GOOD;
  if (context.json) {
    terminal.out(jsonText({ ...faultsDocument(faults), zone }));
    return code;
  }
  const colour = isColoured(terminal, "out", context.color);
  terminal.out(reportFaults(faults, { colour, folder: terminal.folder }));
  if (zone === null) terminal.out("A server would refuse this file.\n");
  else {
    const { apex, serial, records, owners, signed } = zone;
    const counts = `serial ${serial}, records ${records}, owners ${owners}`;
    terminal.out(`${printable(apex)} ${counts}, ${signed ? "signed" : "not signed"}.\n`);
    if (faults.length === 0) terminal.out("No findings.\n");
  }
  return code;
}

/** `azimuth zone diff`: what the file would remove from what is served, and add to it. */
export async function runZoneDiff(
  context: ServerContext<ZoneActions>,
  request: MasterFile,
): Promise<number> {
  const { terminal, actions } = context;
  const reply = await fetchDocument(context, zonePath(request.apex));
  if ("code" in reply) return troubleOf(reply.code);
  const status = (await actions.readers()).zones([reply.document])?.[0];
  const dump = await fetchDocument(context, `${zonePath(request.apex)}/file`);
  if ("code" in dump) return troubleOf(dump.code);
  const served = dump.document;
  if (status === undefined || typeof served !== "string")
    return troubleOf(printUnreadable(context));
  const { steered } = status;
  const { faults, lines } = await actions.diffZone({ ...request, served, steered });
  if (lines === null) {
    printFaults(context, faults);
    return troubleOf(exitCodes.NEGATIVE);
  }
  if (context.json) terminal.out(jsonText(diffDocument(status, lines)));
  else {
    const colour = isColoured(terminal, "out", context.color);
    // In one piece: a file of another zone differs in every line, and each write is a call.
    terminal.out(lines.map((line) => `${diffLine(line, colour)}\n`).join(""));
    if (steered.length > 0) {
      terminal.err(
        `azimuth: not compared, because policies answer these names: ${steeredText(status)}\n`,
      );
    }
  }
  return lines.length === 0 ? exitCodes.GOOD : exitCodes.NEGATIVE;
}

type Lines = NonNullable<ZoneDiffReport["lines"]>;

function diffLine({ sign, text }: Lines[number], colour: boolean): string {
  return paint(`${sign} ${text}`, sign === "-" ? "bad" : "good", colour);
}

function diffDocument({ zone, steered }: ZoneStatus, lines: Lines): object {
  const those = (sign: string) => lines.filter((one) => one.sign === sign).map(({ text }) => text);
  return { zone, differences: lines.length, removed: those("-"), added: those("+"), steered };
}

/** Exit code 1 of `diff` means that there are differences, so nothing else may end with it. */
function troubleOf(code: number): number {
  return code === exitCodes.NEGATIVE ? exitCodes.USAGE : code;
}

/** `azimuth zone dump`. */
export function runZoneDump(context: ServerContext, zone: string): Promise<number> {
  const read = (value: unknown): string | null => (typeof value === "string" ? value : null);
  return ask(context, { path: `${zonePath(zone)}/file`, read: () => read, print: (text) => text });
}

const CONFIRMATIONS: Readonly<Record<ZoneAction, string>> = {
  reload: "The file is in force.",
  refresh: "The primaries are being asked for their serial.",
  retransfer: "The whole zone is being fetched.",
  notify: "NOTIFY is being sent to the secondaries.",
  flush: "The file contains all updates.",
};

export function runZoneAction(
  context: ServerContext,
  action: ZoneAction,
  zone: string,
): Promise<number> {
  return ask(context, {
    method: "POST",
    path: `${zonePath(zone)}/${action}`,
    read: ({ condition }) => condition,
    print({ ok, reasons }) {
      if (!ok || action !== "reload") return `${reasons[0] ?? CONFIRMATIONS[action]}\n`;
      for (const line of reasons) context.terminal.err(`azimuth: warning: ${printable(line)}\n`);
      return `${CONFIRMATIONS.reload}\n`;
    },
    code: ({ ok }) => (ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

/** States of a zone that does not serve the content of its file. */
const UNSOUND: readonly ZoneStatus["state"][] = ["stale", "failed", "expired"];

/** All zones, or all about the one that is named; `strict`: an unsound one is a negative answer. */
export function runZones(
  context: ServerContext,
  zone: string | undefined,
  strict = false,
): Promise<number> {
  const codeOf = (list: readonly ZoneStatus[]): number =>
    strict && list.some(({ state }) => UNSOUND.includes(state))
      ? exitCodes.NEGATIVE
      : exitCodes.GOOD;
  if (zone === undefined) {
    return ask(context, {
      path: "/api/v1/zones",
      read: ({ zones }) => zones,
      print: zonesText,
      code: codeOf,
    });
  }
  return ask(context, {
    path: zonePath(zone),
    read:
      ({ zones }) =>
      (value) =>
        zones([value])?.[0] ?? null,
    print: (document, colour) => zoneText(document, Date.now(), colour),
    code: (document) => codeOf([document]),
  });
}

export function zonePath(zone: string): string {
  return `/api/v1/zones/${encodeURIComponent(zone)}`;
}
