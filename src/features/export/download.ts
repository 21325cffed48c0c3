// SPDX-License-Identifier: Apache-2.0
/** Writes the export that a server has sent. Its paths are checked first, since they come from another machine. */
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { textOf } from "../../base/text.ts";
import { isInside, SHARED_CONFIG_NAME } from "../../revision/revision.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { exportShape } from "./document.ts";
import type { ExportReport } from "./export.ts";
import { writeCheckout } from "./folder.ts";

export function saveDownload(document: unknown, folder: string): ExportReport | Refusal {
  const { data } = exportShape.safeParse(document);
  const files = new Map(data?.files.map((file) => [file.path, Buffer.from(file.data, "base64")]));
  const configOctets = files.get(SHARED_CONFIG_NAME);
  if (data === undefined || configOctets === undefined)
    return { error: "the server has another version, and its export cannot be read" };

  for (const path of [...files.keys(), ...data.removed]) {
    const obstacle = findObstacle(folder, path);
    if (obstacle !== null) return { error: `nothing was written, because ${obstacle}` };
  }

  files.delete(SHARED_CONFIG_NAME);
  const config = join(folder, SHARED_CONFIG_NAME);
  const content = { text: textOf(configOctets), files, removed: data.removed };
  const written = writeCheckout(config, content, null);
  if ("error" in written) return written;

  const { revision, resources, zones } = data;
  const warnings = [...data.warnings, ...written.warnings];
  return { config, revision, resources, zones, links: [], warnings };
}

function findObstacle(folder: string, path: string): string | null {
  const parts = path.split("/");
  // A file in .git could make git run a program.
  if (!isInside(path) || parts.some((part) => part.toLowerCase() === ".git"))
    return `the export has the path ${JSON.stringify(path)}: give that file another one`;

  let place = folder;
  for (const part of parts) {
    place = join(place, part);
    if (lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink())
      return `${place} is a link, which may lead out of the folder: remove it`;
  }
  return null;
}
