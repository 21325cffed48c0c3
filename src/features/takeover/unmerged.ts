// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the folder `unmerged` in the state folder. It has text files for the operator with the
 * changes that could not be imported into the store. Each file causes a warning until somebody
 * removes it.
 */
import { hash } from "node:crypto";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../base/system/folder.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { rrsetToLines } from "../../dns/zone/master.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { writePieces } from "../../state/files/write-file.ts";

const FOLDER = "unmerged";
const ENDING = ".txt";
const NAMED_MAX = 3;

export interface Unmerged {
  /**
   * Writes a file, which is on disk when this returns. Without `lines` the file is removed. Throws
   * errors of the file system.
   */
  write(name: string, comment: readonly string[], lines: readonly string[]): void;
  poll(): void;
  warnings(): readonly string[];
}

export function openUnmerged(stateFolder: string, log: { warn(text: string): void }): Unmerged {
  const folder = join(stateFolder, FOLDER);
  const pathOf = (name: string): string => join(folder, `${name}${ENDING}`);
  const listPaths = (): string[] => {
    try {
      const names = readdirSync(folder).filter((name) => name.endsWith(ENDING));
      return names.sort().map((name) => join(folder, name));
    } catch {
      return [];
    }
  };

  let paths = listPaths();
  /** By name: the digest of the last text. */
  const written = new Map<string, string>();
  for (const path of paths) log.warn(describeUnmergedFile(path));

  return {
    write(name, comment, lines) {
      const path = pathOf(name);
      if (lines.length === 0) {
        if (paths.includes(path)) rmSync(path, { force: true });
        paths = paths.filter((other) => other !== path);
        written.delete(name);
        return;
      }

      const text = [...comment.map((line) => `; ${line}\n`), ...lines].join("");
      const digest = hash("sha256", text);
      // The same text is not written twice, or a file that the operator has just removed would come
      // back.
      if (written.get(name) === digest) return;
      makeFolder(folder, 0o700);
      writePieces(path, [Buffer.from(text)]);
      written.set(name, digest);

      if (paths.includes(path)) return;
      paths = [...paths, path];
      log.warn(describeUnmergedFile(path));
    },
    poll() {
      if (paths.length > 0) paths = listPaths();
    },
    warnings() {
      const rest = paths.length - NAMED_MAX;
      const more = rest > 0 ? [`${folder} has ${rest} more such files`] : [];
      return [...paths.slice(0, NAMED_MAX).map(describeUnmergedFile), ...more];
    },
  };
}

function describeUnmergedFile(path: string): string {
  return `some earlier changes could not be imported: read ${path}, and then remove it`;
}

export function formatUnmergedRRset(rrset: RRset): string {
  const { owner, type, rdatas } = rrset;
  return rdatas.length > 0
    ? rrsetToLines(rrset)
    : `; deleted: ${nameToText(owner)} ${typeText(type)}\n`;
}
