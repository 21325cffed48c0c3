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
  const addFile = (file: string, includers: readonly string[]): void => {
    // The scanner refuses a zone with a cycle or too many files, so its digest does not matter.
    const isCycle = includers.includes(file);
    if (digests.length > FILES_MAX || isCycle) return;
    const octets = readRegular(file);
    if (typeof octets === "string") return;

    digests.push(sha256(octets));
    // This call only finds the `$INCLUDE` paths. Their sizes do not matter here.
    estimateDirectiveOutput(octets, (path) => {
      addFile(resolve(dirname(file), path), [...includers, file]);
      return 0;
    });
  };
  addFile(zoneFile, []);
  return digestOfFiles(digests);
}
