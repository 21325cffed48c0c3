// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the export line: the comment with which `azimuth export` notes which changes by API a configuration has.
 * An edit keeps the line.
 */

import { hash } from "node:crypto";
import { hasByteOrderMark, textOf } from "../../base/common/text.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

const MARK_PREFIX = "# azimuth export";

/** Captures the version of the store that the export contains. A number may stand before the colon. */
const MARK_LINE =
  /^# azimuth export(?: \d{1,9})?:(?:.* up to (\d{1,15}(?:\.[\da-f]{8})?)\.)?.*\r?\n?/m;

/** How many bytes after the prefix are examined. */
const REST_SIZE_MAX = 200;
/**
 * A second line lists the suspended changes that the export omits. Without it they would look as if
 * the author had removed them.
 */
const OMITS_PREFIX = `${MARK_PREFIX} lacks these suspended changes: `;
const OMITS_LINE = new RegExp(`^${OMITS_PREFIX}.*\\r?\\n?`, "m");

export type ExportMark = Pick<
  DesiredState,
  "fileDigest" | "exportPoint" | "exportOmits" | "revision" | "restores"
>;

/** All that the merge needs to know of the text of a configuration. */
export function describeConfigText(
  octets: Uint8Array,
): ExportMark & { readonly fileDigest: string } {
  return { fileDigest: hash("sha256", octets).slice(0, 16), ...readExportMark(octets) };
}

/** Returns an empty object if the file has no export line. */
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

    return { exportPoint: match[1] ?? "0", ...readOmittedChanges(text) };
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
  const { exportPoint, exportOmits = [] } = mark;
  if (exportPoint === undefined) return text;

  const reason = `keep this line. It says which changes by API these files have: those up to ${exportPoint}.`;
  const omits = exportOmits.length === 0 ? "" : `${OMITS_PREFIX}${exportOmits.join(", ")}\n`;

  const rest = text.replace(/^\ufeff/, "").replace(MARK_LINE, "");
  return `${MARK_PREFIX}: ${reason}\n${omits}${rest.replace(OMITS_LINE, "")}`;
}
