// SPDX-License-Identifier: Apache-2.0
/**
 * Marks and recognises a checkout: a copy of the configuration that the servers of a cluster share,
 * kept on any machine. It has no section `node` and no secrets.
 *
 * The file of a single server may also lack section `node`, and for that file `azimuth check` must
 * still report missing secrets. So `azimuth export` marks a checkout with a comment line. That line
 * is not part of a revision.
 */
import { readdirSync } from "node:fs";
import { readTextFile } from "../../base/system/text-file.ts";
import { CONFIG_SIZE_MAX } from "./read-text.ts";

/** The placeholder that a checkout has instead of a secret. See inline-secrets.ts. */
export const KEPT_SECRET = "kept-on-servers";

const MARK_PREFIX = "# azimuth checkout:";
const MARK_LINE = new RegExp(`^${MARK_PREFIX}.*\\r?\\n?`, "m");
const NODE_KEY = /^["']?node["']?\s*:/m;

export function withCheckoutLine(text: string): string {
  const rest = withoutCheckoutLine(text.replace(/^\ufeff/, ""));
  return `${MARK_PREFIX} keep this line. Section node, secrets and databases are on the servers.\n${rest}`;
}

export function withoutCheckoutLine(text: string): string {
  return text.replace(MARK_LINE, "");
}

/**
 * Whether the file has the mark of a checkout. A file that has gained a section `node` counts as
 * the configuration of a server.
 */
export function isCheckoutFile(file: string): boolean {
  const text = readTextFile(file, CONFIG_SIZE_MAX);
  return typeof text === "string" && MARK_LINE.test(text) && !NODE_KEY.test(text);
}

/** Whether a server has run with this state folder. One with only links and folders is unused. */
export function isUsedStateFolder(folder: string | null): boolean {
  if (folder === null) return false;

  try {
    return readdirSync(folder, { withFileTypes: true }).some((entry) => entry.isFile());
  } catch (error) {
    // Only the user of the server may list it.
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
