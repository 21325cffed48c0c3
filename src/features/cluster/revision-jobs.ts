// SPDX-License-Identifier: Apache-2.0
/**
 * The jobs on the files of revisions that run in a compiler thread: comparing two revisions, and saving
 * revision 0. A revision may have 100,000 files, and a file a million
 * lines, so the control thread cannot do this, and diffs are paged.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { textOf } from "../../base/common/text.ts";
import type { ChangesDocument } from "../../state/revision/documents.ts";
import {
  diffTrees,
  FILES_FOLDER,
  type FileDigest,
  SHARED_CONFIG_NAME,
  type Tree,
  type TreeChanges,
} from "../../state/revision/revision.ts";
import { createDiffMasks } from "./diff-mask.ts";
import { explainMissingFile, readKeptFile, readKeptTree } from "./kept-files.ts";
import { diffTexts } from "./line-diff.ts";

/** The digests of two lists of files. "" is the empty list before the first revision. */
export interface TwoTrees {
  readonly before: FileDigest;
  readonly after: FileDigest;
}

export interface DiffJob extends TwoTrees {
  readonly find: string;
  /** The number of files before this page. */
  readonly offset: number;
  readonly limit: number;
  /** Also compare the contents of the files, instead of only naming them. */
  readonly hasLines: boolean;
}

type ChangedFile = ChangesDocument["files"][number];

/**
 * Limits of the lines and bytes of one file. They also limit a page, which ends with the file that
 * brings its total to one of them.
 */
export const LINES_MAX = 1000;
const SIZE_MAX = 64 * 1024 * 1024;
/** Characters of a line. */
const WIDTH_MAX = 1000;

export const revisionJobs = {
  changes: listTreeChanges,
  diff: diffRevisions,
  keepOwn: saveOwnFiles,
};
export type RevisionJobs = typeof revisionJobs;

export interface RevisionTask {
  readonly kind: keyof RevisionJobs;
  readonly stateFolder: string;
  readonly job: unknown;
}

function listTreeChanges(folder: string, { before, after }: TwoTrees): TreeChanges {
  return diffTrees(readKeptTree(folder, before), readKeptTree(folder, after));
}

function diffRevisions(folder: string, job: DiffJob): Omit<ChangesDocument, "from" | "to"> {
  const old = readKeptTree(folder, job.before);
  const next = readKeptTree(folder, job.after);
  const changed = diffTrees(old, next);

  const find = job.find.toLowerCase();
  const sorted = [...changed.keys()].filter((path) => path.toLowerCase().includes(find)).sort();
  const configIndex = sorted.indexOf(SHARED_CONFIG_NAME);
  const paths =
    configIndex < 0 ? sorted : [SHARED_CONFIG_NAME, ...sorted.toSpliced(configIndex, 1)];

  const readConfig = (tree: Tree) =>
    textOf(readKeptFile(folder, tree.get(SHARED_CONFIG_NAME) ?? ""));
  // A mask is a function that hides the secrets in a line. `maskForPath` is null if no lines are
  // wanted, and then no file is compared.
  const maskForPath = job.hasLines ? createDiffMasks([old, next].map(readConfig)) : null;

  const files: ChangedFile[] = [];
  let [lines, octets] = [0, 0];
  for (const path of paths.slice(job.offset, job.offset + job.limit)) {
    const digests = [old.get(path) ?? "", changed.get(path) ?? ""] as const;
    const change = classifyChange(...digests);
    const content = maskForPath && diffFile(folder, digests, maskForPath(path));
    files.push({ path, change, ...content });
    lines += content?.lines?.length ?? 0;
    octets += Math.max(content?.sizeBefore ?? 0, content?.sizeAfter ?? 0);
    if (lines >= LINES_MAX || octets >= SIZE_MAX) break;
  }

  // `next` is the cursor of the next page; "" after the last.
  const end = job.offset + files.length;
  return { count: paths.length, files, next: end < paths.length ? String(end) : "" };
}

function classifyChange(before: FileDigest, after: FileDigest): ChangedFile["change"] {
  if (before === "") return "added";
  return after === "" ? "removed" : "changed";
}

/**
 * Compares two versions of a file. `digests` has the old and the new one, with "" for none. `shown`
 * says how much of the diff is in the result, or why none is.
 */
function diffFile(
  folder: string,
  digests: readonly FileDigest[],
  mask: (line: string) => string,
): Omit<ChangedFile, "path" | "change"> {
  const [sizeBefore = 0, sizeAfter = 0] = digests.map((digest) =>
    digest === "" ? 0 : explainMissingFile(() => statSync(join(folder, FILES_FOLDER, digest)).size),
  );
  const sizes = { sizeBefore, sizeAfter };
  if (Math.max(sizeBefore, sizeAfter) > SIZE_MAX) return { ...sizes, shown: "large" };

  const contents = digests.map((digest) => readKeptFile(folder, digest));
  if (contents.some((octets) => octets.includes(0))) return { ...sizes, shown: "binary" };

  const lines = [];
  let [added, removed, count] = [0, 0, 0];
  for (const line of diffTexts(contents[0]!.toString(), contents[1]!.toString())) {
    if (line.sign === "+") added += 1;
    if (line.sign === "-") removed += 1;
    count += 1;
    if (count > LINES_MAX) continue;
    // The sign "@" marks the heading of a hunk, which has no text of the file.
    const text = line.sign === "@" ? line.text : mask(line.text);
    lines.push({ ...line, text: text.length > WIDTH_MAX ? `${text.slice(0, WIDTH_MAX)} …` : text });
  }

  return { ...sizes, shown: count > LINES_MAX ? "part" : "all", added, removed, lines };
}

async function saveOwnFiles(folder: string, configFile: string): Promise<void> {
  (await import("./own-files.ts")).keepOwnFiles(folder, configFile);
}
