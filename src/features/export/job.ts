// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the reply to an export by API. It reads all zones, so it runs in a compiler thread and not
 * in the control thread.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { EXPORT_SIZE_MAX, type ExportDocument } from "./document.ts";
import { retryUntilMerged } from "./export.ts";
import { readExport } from "./read-export.ts";

/** An ExportDocument whose files are not yet in base64. */
export interface ExportFiles {
  readonly head: Omit<ExportDocument, "files">;
  readonly files: readonly (readonly [path: string, octets: Uint8Array])[];
  /** The octets of all files. */
  readonly size: number;
}

export type ExportReply = ExportFiles | Refusal;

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

  // The way to the control thread takes two copies, and cannot be stopped.
  requireRoom(2 * size);
  const { revision, resources, zones, warnings, removed, commit } = content;
  const head = {
    revision,
    resources,
    zones,
    warnings: [...warnings],
    removed: [...removed],
    commit,
  };
  return { head, files: allFiles, size };
}
