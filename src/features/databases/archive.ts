// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the database in a vendor's download: a plain file, a `.gz`, or a `.tar.gz` that also
 * contains a licence.
 *
 * File names are ignored: the first member that is a database is used, whatever its folder is called.
 */

import { createGunzip } from "node:zlib";
import { reasonOf } from "../../base/common/reason.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { FILE_SIZE_MAX } from "../../base/system/file.ts";
import { findMetadataMarker } from "../../steering/mmdb/guard.ts";

/** Offset of the word `ustar` in a tar archive. */
const MAGIC_AT = 257;
/** Octets that are unpacked at once. */
const PIECE_SIZE = 1024 * 1024;

/**
 * Returns the octets of the database, or why there is none. `sizeMax` limits the octets after
 * unpacking.
 */
export async function extractDatabase(
  octets: Uint8Array,
  sizeMax = FILE_SIZE_MAX,
): Promise<Uint8Array | string> {
  let plain = octets;
  if (octets[0] === 0x1f && octets[1] === 0x8b) {
    const unpacked = await unpack(octets, sizeMax).catch(
      (error) => `it cannot be unpacked: ${reasonOf(error)}`,
    );
    if (typeof unpacked === "string") return unpacked;
    plain = unpacked;
  }

  const magic = Buffer.from(plain.subarray(MAGIC_AT, MAGIC_AT + 5)).toString("latin1");
  if (magic === "ustar") return findDatabaseInTar(plain);
  return findMetadataMarker(plain) < 0 ? "it is not a MaxMind database (MMDB)" : plain;
}

/** The first pass only counts, since a small file can unpack to more than the memory of the server. */
async function unpack(packed: Uint8Array, sizeMax: number): Promise<Uint8Array | string> {
  const readPieces = (): AsyncIterable<Buffer> =>
    createGunzip({ chunkSize: PIECE_SIZE }).end(packed);

  let size = 0;
  for await (const piece of readPieces()) {
    size += piece.length;
    if (size > sizeMax) return `it has more than ${sizeMax} bytes when unpacked`;
    requireRoom(size);
  }

  const plain = Buffer.allocUnsafeSlow(size);
  let offset = 0;
  for await (const piece of readPieces()) offset += piece.copy(plain, offset);
  return plain;
}

async function findDatabaseInTar(archive: Uint8Array): Promise<Uint8Array | string> {
  const members = (await import("tar-stream")).default.extract();
  members.end(archive);
  try {
    for await (const member of members) {
      // A folder entry may have a size, and the library then waits for its content forever.
      if (member.header.type === "directory") continue;

      const parts: Uint8Array[] = [];
      for await (const part of member) parts.push(part as Uint8Array);
      // One part is a view of the archive; a copy would double the memory.
      const content = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
      if (member.header.type === "file" && findMetadataMarker(content) >= 0) return content;
    }
  } catch (error) {
    return `the archive is damaged or incomplete: ${reasonOf(error)}`;
  }
  return "the archive has no MaxMind database (MMDB)";
}
