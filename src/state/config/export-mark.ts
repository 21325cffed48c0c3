// SPDX-License-Identifier: Apache-2.0
/**
 * The line with which `azimuth export` numbers a configuration. It says which changes by API the author of
 * a text has seen: an edit keeps it, and a text from before the export has a lower number, or none.
 *
 * It is a comment, since earlier versions refuse a key that they do not know.
 */
import type { DesiredState } from "../../steering/resource/types.ts";

const START = "# azimuth export ";
const LINE = /^# azimuth export (\d{1,9}):(?:.* up to (\d{1,15}(?:\.[\da-f]{8})?)\.)?.*\r?\n?/m;
/** Of the rest of the line. Octets. */
const REST_SIZE_MAX = 200;
/** A second line. Without it such a change would look as if an editor had taken it out. */
const OMITS = `${START}lacks these suspended changes: `;
const OMITS_LINE = new RegExp(`^${OMITS}.*\\r?\\n?`, "m");

export type ExportMark = Pick<
  DesiredState,
  "exportNumber" | "exportPoint" | "exportOmits" | "revision" | "restores"
>;

export function exportMarkOf(octets: Uint8Array): ExportMark {
  const text = Buffer.from(octets.buffer, octets.byteOffset, octets.length);
  for (let at = text.indexOf(START); at >= 0; at = text.indexOf(START, at + 1)) {
    const end = at + START.length + REST_SIZE_MAX;
    const found = LINE.exec(text.toString("latin1", Math.max(0, at - 1), end));
    if (found === null) continue;
    const point = found[2] && { exportPoint: found[2] };
    return { exportNumber: Number(found[1]), ...point, ...omitsIn(text) };
  }
  return {};
}

function omitsIn(text: Buffer): ExportMark {
  const at = text.indexOf(OMITS);
  if (at < 0) return {};
  const end = text.indexOf("\n", at);
  const list = text.toString("utf8", at + OMITS.length, end < 0 ? undefined : end);
  return { exportOmits: list.trim().split(", ") };
}

export function withExportMark(text: string, mark: ExportMark): string {
  const { exportNumber, exportPoint, exportOmits = [] } = mark;
  if (exportNumber === undefined) return text;
  const which = exportPoint === undefined ? "" : `: those up to ${exportPoint}`;
  const reason = `keep this line. It says which changes by API these files have${which}.`;
  const omits = exportOmits.length === 0 ? "" : `${OMITS}${exportOmits.join(", ")}\n`;
  const rest = text.replace(/^\ufeff/, "").replace(LINE, "");
  return `${START}${exportNumber}: ${reason}\n${omits}${rest.replace(OMITS_LINE, "")}`;
}

export const isSameExport = (a: ExportMark, b: ExportMark): boolean =>
  a.exportNumber === b.exportNumber && a.exportPoint === b.exportPoint;
