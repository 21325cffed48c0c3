// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth changes` and `azimuth undo`. */
import { apiCall } from "../../base/common/api.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { ask, fetchDocument } from "../../runtime/terminal/request.ts";
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { isConfirmed } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { PastChangeDocument } from "./schemas.ts";

const COLUMNS = ["id", "time", "by", "change", "note"].map((heading) => ({ heading }));

export function runChanges(call: Call<{ zone?: string; limit?: string }>): Promise<Outcome> {
  const { zone, limit } = call.options;
  const query = { zone, all: true, limit: limit === undefined ? undefined : Number(limit) };
  return withServer(call, (server) =>
    ask(server, apiCall("listChanges", { query }), {
      print: (changes, colour) =>
        changes.length === 0
          ? "There are no changes.\n"
          : tableText(COLUMNS, changes.map(changeToCells), colour),
    }),
  );
}

function changeToCells({ id, at, by, summary, undoes, undoneBy, command }: PastChangeDocument) {
  const note = [undoes && `undoes ${undoes}`, undoneBy ? `undone by ${undoneBy}` : command].filter(
    Boolean,
  );
  return [id, at.replace(/\.\d+/, ""), by, summary, note.join(", ")].map((text) => cell(text));
}

/**
 * Shows a dry run, asks for confirmation, and undoes the change by its id. So the change that was
 * shown is undone, even if a later one has come meanwhile.
 */
export function runUndo(call: Call<{ yes?: true; dryRun?: true; force?: true }>): Promise<Outcome> {
  const { yes, dryRun, force = false } = call.options;
  const buildUndo = (change: string, isDry: boolean) =>
    apiCall("undoChange", { params: { change }, query: { force, dryRun: isDry } });
  return withServer(call, async (server) => {
    const { terminal, json } = server;
    const preview = await fetchDocument(server, buildUndo(call.args[0] ?? "latest", true));
    if ("code" in preview) return preview.code;
    const change = preview.document;

    (json ? terminal.err : terminal.out)(formatPreview(change));
    if (dryRun && json) terminal.out(jsonText(change));
    if (dryRun) return exitCodes.GOOD;
    if (!yes && !(await isConfirmed(terminal, "Undo it?"))) return exitCodes.NEGATIVE;

    const print = (): string => `Change ${printable(change.id)} is undone.\n`;
    return ask(server, buildUndo(change.id, false), { print });
  });
}

function formatPreview({
  id,
  at,
  by,
  summary,
  restores,
  warnings = [],
}: PastChangeDocument): string {
  const lines = [
    `Change ${id} of ${at}${by && `, by ${by}`}: ${summary}`,
    "Its undo will:",
    ...restores.map((line) => `  ${line}`),
    ...warnings.map((line) => `warning: ${line}`),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}
