// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the additional files of an imported configuration.
 *
 * Operators repeat an import until its notes are resolved, so each import must replace the files of
 * the last one. It must not replace other files, such as a zone that was edited since. So the first
 * line of each file has a digest of the rest.
 */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { readRegular } from "../../base/system/file.ts";
import { makeFolder } from "../../base/system/folder.ts";
import type { ImportedFile } from "./draft.ts";

export interface FileRefusal {
  readonly file: string;
  readonly text: string;
}

/** Writes all files, or none if one of them must not be replaced. */
export function writeImported(files: readonly ImportedFile[]): readonly FileRefusal[] {
  const refusals = files.flatMap(({ path }) => {
    const text = findReasonToKeep(path);
    return text === null ? [] : [{ file: path, text }];
  });
  if (refusals.length > 0) return refusals;

  for (const { path, text } of files) {
    const tempPath = `${path}.new`;
    try {
      makeFolder(dirname(path));
      writeFileSync(tempPath, buildMarkLine(path, text));
      appendFileSync(tempPath, text);
      renameSync(tempPath, path);
    } catch (error) {
      if (existsSync(tempPath)) rmSync(tempPath, { force: true });
      return [{ file: path, text: `it cannot be written: ${reasonOf(error)}` }];
    }
  }
  return [];
}

const computeDigest = (text: string | Uint8Array): string =>
  createHash("sha256").update(text).digest("hex").slice(0, 16);

const isTests = (path: string): boolean => path.endsWith(".tests.yaml");

const buildMarkLine = (path: string, text: string | Uint8Array): string =>
  `${isTests(path) ? "#" : ";"} azimuth import ${computeDigest(text)}\n`;
const MARK_SIZE = buildMarkLine("", "").length;

/** Returns a zone file without the line with which an import has begun it. */
export function removeMark(octets: Uint8Array): Uint8Array {
  const start = new TextDecoder().decode(octets.subarray(0, MARK_SIZE));
  return /^; azimuth import [\da-f]{16}\n$/.test(start) ? octets.subarray(MARK_SIZE) : octets;
}

/**
 * Returns the reason why a file must not be replaced, or null if it is missing or unchanged since
 * an import wrote it.
 */
function findReasonToKeep(path: string): string | null {
  if (!existsSync(path)) return null;
  const octets = readRegular(path);
  if (typeof octets === "string") return octets;

  const mark = new TextDecoder().decode(octets.subarray(0, MARK_SIZE));
  if (mark === buildMarkLine(path, octets.subarray(MARK_SIZE))) return null;

  const remedy = isTests(path) ? "move it" : "move it, or choose another folder with --zones";
  return `this file was not written by an import, or has been edited: ${remedy}`;
}
