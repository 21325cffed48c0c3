// SPDX-License-Identifier: Apache-2.0
/** An export is made from the files on disk. If the server has refused them, it would not have what is served. */
import { join } from "node:path";
import { apiCall } from "../../base/common/api.ts";
import { HOW_TO_CONFIRM } from "../../reconciler/core/removals.ts";
import { refusedText } from "../../reconciler/desired/unserved-text.ts";
import { CONTROL_SOCKET_NAME } from "../../runtime/http/socket.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { askServer } from "../../runtime/terminal/client.ts";
import { readNode } from "../../state/config/salvage.ts";

/** Null if no server runs, or its files are in force. The files of a cluster are those of its revision. */
export async function findRefusedFiles(config: string): Promise<Refusal | null> {
  const node = readNode(config);
  if (typeof node === "string" || node.cluster) return null;

  const socket = join(node.stateFolder, CONTROL_SOCKET_NAME);
  const readiness = await askServer(socket, apiCall("getReadiness"));
  if (readiness.kind === "document" && readiness.document.warnings?.includes(refusedText(true)))
    return refuseExport(config);

  const query = { state: "stale", kind: "primary" } as const;
  const stale = await askServer(socket, apiCall("searchZones", { query }));
  // A file with any other error cannot be merged, which the export reports by itself.
  const zones = stale.kind === "document" ? stale.document.zones : [];
  const unconfirmed = zones.find(({ trouble }) => trouble?.text.includes(HOW_TO_CONFIRM));
  return unconfirmed === undefined ? null : refuseExport(`the file of ${unconfirmed.zone}`);
}

const refuseExport = (file: string): Refusal => ({
  error: `the server has refused ${file}, so an export would not have what it serves: \`azimuth reload\` says why`,
});
