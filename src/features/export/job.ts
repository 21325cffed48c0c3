// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the reply to an export by API. It reads all zones, so it runs in a compiler thread and not
 * in the control thread.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { EXPORT_SIZE_MAX, type ExportDocument } from "./document.ts";
import { retryUntilMerged } from "./export.ts";
import { readExport } from "./read-export.ts";

/** The characters in one piece of the reply. */
const PIECE_SIZE = 256 * 1024;

/** The JSON of an ExportDocument, in pieces. */
export type ExportReply = { readonly pieces: readonly string[] } | Refusal;

export async function buildExportReply(config: string): Promise<ExportReply> {
  const content = await retryUntilMerged(config, (needsMerged) =>
    readExport(config, "checkout", needsMerged),
  ).catch((error): Refusal => ({ error: `the state folder cannot be read: ${reasonOf(error)}` }));
  if ("error" in content) return content;

  const allFiles = [...content.files, [SHARED_CONFIG_NAME, Buffer.from(content.text)] as const];
  const size = allFiles.reduce((sum, [, octets]) => sum + octets.length, 0);
  if (size > EXPORT_SIZE_MAX) {
    return {
      error: `the files have ${size} bytes, but the API sends ${EXPORT_SIZE_MAX} at most: run \`azimuth export --checkout\` on a server, without AZIMUTH_SERVER`,
    };
  }

  const { revision, resources, zones, warnings, removed, commit } = content;
  const text = JSON.stringify({
    revision,
    resources,
    zones,
    warnings: [...warnings],
    removed: [...removed],
    files: allFiles.map(([path, octets]) => ({
      path,
      data: Buffer.from(octets).toString("base64"),
    })),
    commit,
  } satisfies ExportDocument);

  // The JSON is escaped to ASCII, so that no piece ends inside a character.
  const ascii = text.replace(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const pieces: string[] = [];
  for (let offset = 0; offset < ascii.length; offset += PIECE_SIZE)
    pieces.push(ascii.slice(offset, offset + PIECE_SIZE));
  return { pieces };
}
