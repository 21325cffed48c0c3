// SPDX-License-Identifier: Apache-2.0
/**
 * The handlers of `azimuth zones` and `azimuth zone`.
 *
 * Each resolves with the exit code. `diff` uses those of diff(1): 0 for no difference, 1 for
 * differences, 2 for an error. If no server answers, the code is 3, as for all commands.
 */

import { createReadStream } from "node:fs";
import { apiCall } from "../../base/common/api.ts";
import { hasError } from "../../base/common/faults.ts";
import { zoneFileToRequestFields } from "../../base/common/new-zone.ts";
import { jsonText, printFaults, refuse, type VerbContext } from "../../runtime/terminal/context.ts";
import { faultsDocument, reportFaults } from "../../runtime/terminal/report.ts";
import { ask, fetchDocument, type ServerContext } from "../../runtime/terminal/request.ts";
import { paint, printable } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { ZoneAction, ZoneStatus } from "../../state/documents/documents.ts";
import type { CheckRequest, DiffRequest, MasterFile, ZoneDiffReport } from "./offline.ts";
import { formatSteeredNames, formatZoneDetails, formatZoneTable } from "./text.ts";

/**
 * The operations that read files. Commands get them as `actions`. The checker is imported on first
 * use.
 */
export const ownActions = {
  /** Reads a file, or standard input if `file` is null. Throws if the content is not text. */
  readZoneText: async (file: string | null) => {
    const octets = await (file === null ? process.stdin : createReadStream(file)).toArray();
    return zoneFileToRequestFields(Buffer.concat(octets));
  },
  checkZone: async (request: CheckRequest) => {
    const { checkZoneFile, withSpooledInput } = await import("./offline.ts");
    return withSpooledInput(request, (text) => checkZoneFile(request, text));
  },
  diffZone: async (request: DiffRequest) => {
    const { diffZoneFile, withSpooledInput } = await import("./offline.ts");
    return withSpooledInput(request, (text) => diffZoneFile(request, text));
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

export async function runZoneDiff(
  context: ServerContext<ZoneActions>,
  request: MasterFile,
): Promise<number> {
  const { terminal, actions } = context;
  const params = { zone: request.apex };
  const reply = await fetchDocument(context, apiCall("getZone", { params }));
  if ("code" in reply) return toDiffErrorCode(reply.code);
  const dump = await fetchDocument(context, apiCall("getZoneFile", { params }));
  if ("code" in dump) return toDiffErrorCode(dump.code);

  const [status, served] = [reply.document, dump.document];
  const { steered } = status;
  const { faults, lines } = await actions.diffZone({ ...request, served, steered });
  if (lines === null) {
    printFaults(context, faults);
    return toDiffErrorCode(exitCodes.NEGATIVE);
  }

  if (context.json) terminal.out(jsonText(buildDiffDocument(status, lines)));
  else {
    const colour = isColoured(terminal, "out", context.color);
    // The lines are written at once: a file of another zone differs in every line, and each write
    // is a system call.
    terminal.out(lines.map((line) => `${formatDiffLine(line, colour)}\n`).join(""));
    if (steered.length > 0) {
      terminal.err(
        `azimuth: not compared, because policies answer these names: ${formatSteeredNames(status)}\n`,
      );
    }
  }
  return lines.length === 0 ? exitCodes.GOOD : exitCodes.NEGATIVE;
}

type Lines = NonNullable<ZoneDiffReport["lines"]>;

function formatDiffLine({ sign, text }: Lines[number], colour: boolean): string {
  return paint(`${sign} ${text}`, sign === "-" ? "bad" : "good", colour);
}

function buildDiffDocument({ zone, steered }: ZoneStatus, lines: Lines): object {
  const linesWithSign = (sign: string) =>
    lines.filter((line) => line.sign === sign).map(({ text }) => text);
  return {
    zone,
    differences: lines.length,
    removed: linesWithSign("-"),
    added: linesWithSign("+"),
    steered,
  };
}

/**
 * Turns a failure's exit code 1 into 2, because for `diff` code 1 means that there are differences.
 */
function toDiffErrorCode(code: number): number {
  return code === exitCodes.NEGATIVE ? exitCodes.USAGE : code;
}

export function runZoneDump(context: ServerContext, zone: string): Promise<number> {
  return ask(context, apiCall("getZoneFile", { params: { zone } }), { print: (text) => text });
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
  return ask(context, apiCall(`${action}Zone`, { params: { zone } }), {
    print({ ok, reasons }) {
      // The `reasons` of a successful reload are warnings. Otherwise the first reason replaces the
      // confirmation.
      if (!ok || action !== "reload") return `${reasons[0] ?? CONFIRMATIONS[action]}\n`;
      for (const line of reasons) context.terminal.err(`azimuth: warning: ${printable(line)}\n`);
      return `${CONFIRMATIONS.reload}\n`;
    },
    code: ({ ok }) => (ok ? exitCodes.GOOD : exitCodes.NEGATIVE),
  });
}

/** States of a zone that does not serve the content of its file. */
const FAULTY_STATES: readonly ZoneStatus["state"][] = ["stale", "failed", "expired"];

export function runZones(
  context: ServerContext,
  zone: string | undefined,
  strict = false,
): Promise<number> {
  const chooseExitCode = (list: readonly ZoneStatus[]): number =>
    strict && list.some(({ state }) => FAULTY_STATES.includes(state))
      ? exitCodes.NEGATIVE
      : exitCodes.GOOD;

  if (zone === undefined) {
    return ask(context, apiCall("listZones"), {
      print: formatZoneTable,
      code: chooseExitCode,
    });
  }

  return ask(context, apiCall("getZone", { params: { zone } }), {
    print: (document, colour) => formatZoneDetails(document, Date.now(), colour),
    code: (document) => chooseExitCode([document]),
  });
}
