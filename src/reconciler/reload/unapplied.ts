// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the edits that a reload does not bring into force: options that need a restart, and in a
 * cluster all that only `azimuth apply` changes.
 */
import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { listText } from "../../base/common/list-text.ts";
import { inSlices } from "../../runtime/http/work-queue.ts";
import { readSharedStamp } from "../../state/config/shared.ts";
import {
  parseStampTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
} from "../../state/revision/revision.ts";
import type { ConfigurationState } from "./config-state.ts";
import { NEEDS_RESTART } from "./configuration.ts";

export const NOT_APPLIED =
  "has edits that a reload does not load in a cluster: run `azimuth apply`";
const NAMED_MAX = 20;

interface Server {
  readonly configFile: string;
  readonly stateFolder: string;
}

export async function listUnappliedEdits(
  server: Server,
  { loaded, faults, unapplied }: ConfigurationState,
): Promise<string[]> {
  // The stamp of a revision is a text with its number and the list of its files.
  const stamp = loaded.revision === undefined ? "" : readSharedStamp(server.stateFolder);
  // A revision may have a million files, of which few are newer than their copies.
  const newer: string[] = [];
  await inSlices(parseStampTree(stamp).keys(), (path) => {
    if (path !== SHARED_CONFIG_NAME && isOriginalNewer(locateFile(server, path))) newer.push(path);
  });

  const files: string[] = [];
  for (const path of newer) {
    const edited = await findUnappliedEdit(server, path);
    if (edited !== null) files.push(edited);
  }

  return [
    ...(unapplied.length === 0 ? [] : [`${unapplied.join(", ")}: ${NEEDS_RESTART}`]),
    // This warning is about edits of azimuth.yaml outside section `node`, which a cluster ignores.
    ...faults
      .filter(({ key }) => key === "CONFIG_SHARED")
      .map(({ place, detail }) => `${place.file}: ${detail}`),
    ...(files.length === 0 ? [] : [`${listText(files, NAMED_MAX)} ${NOT_APPLIED}`]),
  ];
}

/**
 * In a cluster, a file is loaded from a copy in the state folder, which comes with a revision.
 * Returns the path of the original beside the configuration file if it is newer than the copy and
 * differs from it, or else null. An older original is ignored, because the revision may have been
 * applied on another machine. `path` is that in the revision.
 */
export async function findUnappliedEdit(server: Server, path: string): Promise<string | null> {
  const { original, copy } = locateFile(server, path);
  if (!isOriginalNewer({ original, copy })) return null;

  try {
    return (await readFile(original)).equals(await readFile(copy)) ? null : original;
  } catch {
    return null;
  }
}

const locateFile = ({ configFile, stateFolder }: Server, path: string) => ({
  original: join(dirname(configFile), path),
  copy: join(stateFolder, SHARED_FOLDER, path),
});

function isOriginalNewer({ original, copy }: ReturnType<typeof locateFile>): boolean {
  try {
    // Most servers have no originals, and an exception takes longer than the call.
    const stats = statSync(original, { throwIfNoEntry: false });
    return stats !== undefined && stats.mtimeMs > statSync(copy).mtimeMs;
  } catch {
    return false;
  }
}
