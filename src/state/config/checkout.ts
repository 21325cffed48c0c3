// SPDX-License-Identifier: Apache-2.0
/**
 * A checkout: the sections that the servers of a cluster share, kept on any machine.
 *
 * A single server may also have a file without section `node`, and `azimuth check` must still miss its secrets.
 * So an export marks a checkout with a comment. That line is no part of a revision.
 */
import { readdirSync } from "node:fs";
import { textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import { CONFIG_SIZE_MAX } from "./read-text.ts";

/** Stands for a secret: see inline-secrets.ts. */
export const KEPT_SECRET = "kept-on-servers";

const START = "# azimuth checkout:";
const LINE = new RegExp(`^${START}.*\\r?\\n?`, "m");
const NODE_KEY = /^["']?node["']?\s*:/m;

export function withCheckoutLine(text: string): string {
  const rest = withoutCheckoutLine(text.replace(/^\ufeff/, ""));
  return `${START} keep this line. Section node, secrets and databases are on the servers.\n${rest}`;
}

export function withoutCheckoutLine(text: string): string {
  return text.replace(LINE, "");
}

/** With a section `node` it has become the configuration of a server. */
export function isCheckoutFile(file: string): boolean {
  const octets = readRegular(file, CONFIG_SIZE_MAX);
  if (typeof octets === "string" || !Buffer.from(octets).includes(START)) return false;

  const text = textOf(octets);
  return LINE.test(text) && !NODE_KEY.test(text);
}

/** Whether a server has run with this state folder. In an export of release 0.4.0 it has only links. */
export function isUsedStateFolder(folder: string | null): boolean {
  if (folder === null) return false;
  try {
    return readdirSync(folder, { withFileTypes: true }).some((entry) => entry.isFile());
  } catch (error) {
    // Only the user of the server may list it.
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
