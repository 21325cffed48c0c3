// SPDX-License-Identifier: Apache-2.0
/** Writes an export that a server has sent by API into a folder, as a checkout (see export.ts). */
import { join } from "node:path";
import { textOf } from "../../base/common/text.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { exportShape } from "./document.ts";
import { writeCheckout } from "./folder.ts";
import type { ExportReport } from "./read-export.ts";

export function saveDownload(document: unknown, folder: string): ExportReport | Refusal {
  const { data } = exportShape.safeParse(document);
  const files = new Map(data?.files.map((file) => [file.path, Buffer.from(file.data, "base64")]));
  const configOctets = files.get(SHARED_CONFIG_NAME);
  if (data === undefined || configOctets === undefined)
    return {
      error: "the server's export cannot be read: use the same version of Azimuth as the server",
    };

  files.delete(SHARED_CONFIG_NAME);
  const config = join(folder, SHARED_CONFIG_NAME);
  const content = { text: textOf(configOctets), files, removed: data.removed, commit: data.commit };
  const written = writeCheckout(config, content);
  if ("error" in written) return written;

  const { revision, resources, zones } = data;
  const warnings = [...data.warnings, ...written.warnings];
  return { config, revision, resources, zones, links: [], warnings };
}
