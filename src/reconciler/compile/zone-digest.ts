// SPDX-License-Identifier: Apache-2.0
/**
 * The digest by which the store identifies a version of a zone file, with all files that it
 * includes.
 */

import { dirname, resolve } from "node:path";
import { sha256 } from "../../base/system/digest.ts";
import { readRegular } from "../../base/system/file.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { FILES_MAX } from "../../dns/zone/state.ts";

/** The digest of a zone file with its includes, from the digests of these files in the order in which they are read. */
export function digestOfFiles(digests: readonly Uint8Array[]): string {
  return Buffer.from(sha256(Buffer.concat(digests))).toString("hex");
}

/** The same digest from the path of the zone file, without scanning its records. */
export function digestOfZoneFile(zoneFile: string): string {
  const digests: Uint8Array[] = [];
  // Adds the digest of a file, and then those of its includes. `estimateDirectiveOutput` only
  // serves to find them, and the number that it gets back does not matter. `includers` stops a
  // cycle.
  const addFile = (file: string, includers: readonly string[]): number => {
    if (digests.length > FILES_MAX || includers.includes(file)) return 0;
    const octets = readRegular(file);
    if (typeof octets === "string") return 0;

    digests.push(sha256(octets));
    return estimateDirectiveOutput(octets, (path) =>
      addFile(resolve(dirname(file), path), [...includers, file]),
    ).octets;
  };
  addFile(zoneFile, []);
  return digestOfFiles(digests);
}
