// SPDX-License-Identifier: Apache-2.0
/**
 * Creates a folder and its parents.
 *
 * Why not `mkdirSync` with `recursive`: it never returns if a file system reports ENOENT for a
 * parent that exists, as /proc does. It retries forever (Node 24.21).
 */
import { mkdirSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { reasonOf } from "../common/reason.ts";

/**
 * `mode` applies only to the last folder. Throws an error for the operator if the folder does not
 * exist afterwards.
 */
export function makeFolder(path: string, mode = 0o777): void {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) return;

  const parent = dirname(path);
  if (parent !== path) makeFolder(parent);
  try {
    mkdirSync(path, mode);
  } catch (error) {
    // Another process may have made it meanwhile.
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) {
      throw new Error(`cannot create the folder ${path}: ${reasonOf(error)}`, { cause: error });
    }
  }
}
