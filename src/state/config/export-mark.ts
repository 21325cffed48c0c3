// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the export mark: the comment line with which `azimuth export` numbers a
 * configuration. The number shows which changes by API the author of a file has seen. An edit keeps
 * the line, and a file from before the export has a lower number, or none.
 */

import { hasByteOrderMark, textOf } from "../../base/common/text.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

const MARK_PREFIX = "# azimuth export ";
/**
 * Captures the number of the export, and the version of the store that it contains (`exportPoint`).
 */
const MARK_LINE =
  /^# azimuth export (\d{1,9}):(?:.* up to (\d{1,15}(?:\.[\da-f]{8})?)\.)?.*\r?\n?/m;
/** How many bytes after the prefix are examined. */
const REST_SIZE_MAX = 200;
/**
 * A second line lists the suspended changes that the export omits. Without it they would look as if
 * the author had removed them.
 */
const OMITS_PREFIX = `${MARK_PREFIX}lacks these suspended changes: `;
const OMITS_LINE = new RegExp(`^${OMITS_PREFIX}.*\\r?\\n?`, "m");

export type ExportMark = Pick<
  DesiredState,
  "exportNumber" | "exportPoint" | "exportOmits" | "revision" | "restores"
>;

/** Reads the mark of a configuration file. Returns an empty object if it has none. */
export function readExportMark(octets: Uint8Array): ExportMark {
  const text = hasByteOrderMark(octets)
    ? Buffer.from(textOf(octets))
    : Buffer.from(octets.buffer, octets.byteOffset, octets.length);
  for (
    let offset = text.indexOf(MARK_PREFIX);
    offset >= 0;
    offset = text.indexOf(MARK_PREFIX, offset + 1)
  ) {
    const end = offset + MARK_PREFIX.length + REST_SIZE_MAX;
    const match = MARK_LINE.exec(text.toString("latin1", Math.max(0, offset - 1), end));
    if (match === null) continue;

    const point = match[2] && { exportPoint: match[2] };
    return { exportNumber: Number(match[1]), ...point, ...readOmittedChanges(text) };
  }
  return {};
}

function readOmittedChanges(text: Buffer): ExportMark {
  const offset = text.indexOf(OMITS_PREFIX);
  if (offset < 0) return {};

  const end = text.indexOf("\n", offset);
  const list = text.toString("utf8", offset + OMITS_PREFIX.length, end < 0 ? undefined : end);
  return { exportOmits: list.trim().split(", ") };
}

export function withExportMark(text: string, mark: ExportMark): string {
  const { exportNumber, exportPoint, exportOmits = [] } = mark;
  if (exportNumber === undefined) return text;

  const pointText = exportPoint === undefined ? "" : `: those up to ${exportPoint}`;
  const reason = `keep this line. It says which changes by API these files have${pointText}.`;
  const omits = exportOmits.length === 0 ? "" : `${OMITS_PREFIX}${exportOmits.join(", ")}\n`;

  const rest = text.replace(/^\ufeff/, "").replace(MARK_LINE, "");
  return `${MARK_PREFIX}${exportNumber}: ${reason}\n${omits}${rest.replace(OMITS_LINE, "")}`;
}

export const isSameExport = (a: ExportMark, b: ExportMark): boolean =>
  a.exportNumber === b.exportNumber && a.exportPoint === b.exportPoint;
