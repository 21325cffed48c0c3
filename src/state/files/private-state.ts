// SPDX-License-Identifier: Apache-2.0
/**
 * Closes the files of a state folder to other users. The server creates them closed, but a copy or a
 * backup can have any mode.
 *
 * The folder itself keeps its mode: it may belong to somebody else, as a volume does, and clients
 * read `api.crt` in it. Only the server's own names are touched, since the folder may have other uses.
 */
import { chmodSync, existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";

const PRIVATE_NAMES = [
  /^(cluster|dnssec|history|identity|journal|migration|unmerged|updates|zones)$/,
  /^(before-upgrade-|replaced-|store\.|table\.azimuth|configuration\.last|azimuth\.log)/,
  /^(api\.key|work\.record|zones\.known|resolvers-.*\.csv)$/,
  /\.(json|jsonl|last)$/,
];

const OF_OTHERS = 0o077;

/** Returns a line for the log for each file that stays open. */
export function closeStateFiles(folder: string): string[] {
  // The caller reports a folder that cannot be created.
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return [];

  const names = readdirSync(folder).filter((name) => PRIVATE_NAMES.some((own) => own.test(name)));
  return names.flatMap((name) => {
    const path = join(folder, name);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined || stats.isSymbolicLink() || (stats.mode & OF_OTHERS) === 0) return [];

    try {
      chmodSync(path, stats.mode & 0o7777 & ~OF_OTHERS);
      return [];
    } catch (error) {
      return `${path} cannot be closed to other users: ${reasonOf(error)}`;
    }
  });
}
