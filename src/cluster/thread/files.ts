// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the files of all revisions on disk, each under its SHA-256 digest. They are verified when
 * they are read, because a truncated zone file is often a valid, shorter zone.
 */

import { hash, subtle } from "node:crypto";
import { readdirSync, rmSync } from "node:fs";
import { mkdir, open, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { replaceFile, syncToDiskAsync } from "../../state/files/write-file.ts";
import { CHANGE_SIZE_MAX } from "../../state/revision/changes.ts";
import type { FilePart } from "../../state/revision/documents.ts";
import { type FileDigest, type Tree, treeText } from "../../state/revision/revision.ts";

export interface Files {
  has(digest: FileDigest): boolean;
  /** Rejects if the file is missing or damaged. A damaged file can then be stored again. */
  read(digest: FileDigest): Promise<Uint8Array>;
  /** Reads a part of a file, and the size of the whole. */
  piece(digest: FileDigest, at: number, size: number): Promise<Piece>;
  keep(digest: FileDigest, octets: Uint8Array): Promise<void>;
  /**
   * Stores one part of a file that is uploaded for a future change. The parts must arrive in order.
   */
  keepPart(digest: FileDigest, part: FilePart): Promise<void>;
  retain(isUsed: (digest: FileDigest) => boolean): void;
}

export const treeDigest = (tree: Tree): FileDigest => digestOf(Buffer.from(treeText(tree)));

export interface Piece {
  /** The size of the whole file. */
  readonly size: number;
  readonly data: Uint8Array;
}

const PART_ENDING = ".part";

export function openFiles(folder: string): Files {
  makeFolder(folder, 0o700);
  const known = listCompleteFiles(folder);
  const damaged = new Set<FileDigest>();
  const has = (digest: FileDigest): boolean => known.has(digest) && !damaged.has(digest);

  const keep = async (digest: FileDigest, octets: Uint8Array): Promise<void> => {
    if (has(digest)) return;
    await writeDurable(join(folder, digest), octets);
    known.add(digest);
    damaged.delete(digest);
  };

  return {
    keep,
    has,
    async read(digest) {
      const octets = await readFile(join(folder, digest));
      if (await hasDigest(octets, digest)) return octets;
      damaged.add(digest);
      throw new Error(`${join(folder, digest)} is damaged`);
    },
    async keepPart(digest, part) {
      const octets = has(digest) ? null : await appendPart(join(folder, digest), part);
      if (octets === null) return;
      if (!(await hasDigest(octets, digest))) throw new Error("the file does not match its digest");
      await keep(digest, octets);
    },
    /** Pieces are not verified, since that needs the whole file. */
    piece: (digest, at, size) => readPiece(join(folder, digest), at, size),
    retain(isUsed) {
      for (const digest of known) {
        if (isUsed(digest)) continue;
        known.delete(digest);
        rmSync(join(folder, digest), { force: true });
      }
    },
  };
}

/** Lists the digests of the complete files. It removes incomplete uploads, which are sent again. */
function listCompleteFiles(folder: string): Set<FileDigest> {
  const names = readdirSync(folder);
  for (const name of names) if (name.endsWith(PART_ENDING)) rmSync(join(folder, name));
  return new Set(names.filter((name) => /^[0-9a-f]{64}$/.test(name)));
}

async function readPiece(path: string, offset: number, size: number): Promise<Piece> {
  const file = await open(path);
  try {
    const data = new Uint8Array(size);
    const { bytesRead } = await file.read(data, 0, size, offset);
    return { size: (await file.stat()).size, data: data.subarray(0, bytesRead) };
  } finally {
    await file.close();
  }
}

/**
 * Appends a part to the upload for `path`. Returns the whole file after the last part, and null
 * before.
 */
async function appendPart(
  path: string,
  { size, offset, data }: FilePart,
): Promise<Uint8Array | null> {
  const end = offset + data.length;
  if (end > size || size > CHANGE_SIZE_MAX) throw new Error("the file is too large");

  const uploadPath = `${path}${PART_ENDING}`;
  const file = await open(uploadPath, offset === 0 ? "w" : "r+", 0o600);
  try {
    if ((await file.stat()).size !== offset) throw new Error("a part of the file is missing");
    await file.write(data, 0, data.length, offset);
  } finally {
    await file.close();
  }

  if (end < size) return null;
  const octets = await readFile(uploadPath);
  rmSync(uploadPath);
  return octets;
}

/** Replaces a file atomically and syncs it, without blocking this thread. */
export async function writeDurable(path: string, octets: Uint8Array): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await replaceFile(path, 0o600, async (file) => {
    await file.writeFile(octets);
    await file.sync();
  });
}

/** Forces a file or folder to disk, if it exists. */
export async function syncIfPresent(path: string): Promise<void> {
  await syncToDiskAsync(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
}

export function digestOf(octets: Uint8Array): FileDigest {
  return hash("sha256", octets);
}

/** Hashes in the thread pool, because a large file would delay heartbeats. */
export async function hasDigest(octets: Uint8Array, digest: FileDigest): Promise<boolean> {
  return Buffer.from(await subtle.digest("SHA-256", octets)).toString("hex") === digest;
}
