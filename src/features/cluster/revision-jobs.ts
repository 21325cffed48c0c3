// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two revisions that this server has. A revision may have 100,000 files, and a file a million
 * lines, so these jobs run in a thread of the compiler, and their results are bounded.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { textOf } from "../../base/common/text.ts";
import type { ChangesDocument } from "../../state/revision/documents.ts";
import {
  FILES_FOLDER,
  type FileDigest,
  SHARED_CONFIG_NAME,
  type Tree,
  type TreeChanges,
  treeChanges,
} from "../../state/revision/revision.ts";
import type { Put } from "../../state/store/transaction.ts";
import { createDiffMasks } from "./diff-mask.ts";
import type { RepairJob } from "./export-repair/job.ts";
import { ofKept, readKept, treeOf } from "./kept-files.ts";
import { diffTexts } from "./line-diff.ts";

/** The digests of two lists of files; "" before the first revision. */
export interface TwoTrees {
  readonly before: FileDigest;
  readonly after: FileDigest;
}

export interface DiffJob extends TwoTrees {
  /** A part of the path. */
  readonly find: string;
  /** Files before the page. */
  readonly offset: number;
  readonly limit: number;
  readonly hasLines: boolean;
}

type ChangedFile = ChangesDocument["files"][number];

/** Of one file. A page ends with the file that reaches one of these in sum. */
export const LINES_MAX = 1000;
const SIZE_MAX = 64 * 1024 * 1024;
/** Characters of a line. */
const WIDTH_MAX = 1000;

/** Each gets the state folder first. */
export const revisionJobs = { changes, diff, keepOwn, exportedRows };
export type RevisionJobs = typeof revisionJobs;

export interface RevisionTask {
  readonly kind: keyof RevisionJobs;
  readonly stateFolder: string;
  readonly job: unknown;
}

function changes(folder: string, { before, after }: TwoTrees): TreeChanges {
  return treeChanges(treeOf(folder, before), treeOf(folder, after));
}

function diff(folder: string, job: DiffJob): Omit<ChangesDocument, "from" | "to"> {
  const old = treeOf(folder, job.before);
  const next = treeOf(folder, job.after);
  const changed = treeChanges(old, next);
  const find = job.find.toLowerCase();
  const sorted = [...changed.keys()].filter((path) => path.toLowerCase().includes(find)).sort();
  const at = sorted.indexOf(SHARED_CONFIG_NAME);
  const paths = at < 0 ? sorted : [SHARED_CONFIG_NAME, ...sorted.toSpliced(at, 1)];
  const readConfig = (tree: Tree) => textOf(readKept(folder, tree.get(SHARED_CONFIG_NAME) ?? ""));
  const findMask = job.hasLines ? createDiffMasks([old, next].map(readConfig)) : null;

  const files: ChangedFile[] = [];
  let [lines, octets] = [0, 0];
  for (const path of paths.slice(job.offset, job.offset + job.limit)) {
    const digests = [old.get(path) ?? "", changed.get(path) ?? ""] as const;
    const change = digests[0] === "" ? "added" : digests[1] === "" ? "removed" : "changed";
    const content = findMask && contentOf(folder, digests, findMask(path));
    files.push({ path, change, ...content });
    lines += content?.lines?.length ?? 0;
    octets += Math.max(content?.sizeBefore ?? 0, content?.sizeAfter ?? 0);
    if (lines >= LINES_MAX || octets >= SIZE_MAX) break;
  }
  const end = job.offset + files.length;
  return { count: paths.length, files, next: end < paths.length ? String(end) : "" };
}

function contentOf(
  folder: string,
  digests: readonly FileDigest[],
  mask: (line: string) => string,
): Omit<ChangedFile, "path" | "change"> {
  const [sizeBefore = 0, sizeAfter = 0] = digests.map((one) =>
    one === "" ? 0 : ofKept(() => statSync(join(folder, FILES_FOLDER, one)).size),
  );
  const sizes = { sizeBefore, sizeAfter };
  if (Math.max(sizeBefore, sizeAfter) > SIZE_MAX) return { ...sizes, shown: "large" };
  const both = digests.map((one) => readKept(folder, one));
  if (both.some((octets) => octets.includes(0))) return { ...sizes, shown: "binary" };
  const lines = [];
  let [added, removed, count] = [0, 0, 0];
  for (const line of diffTexts(both[0]!.toString(), both[1]!.toString())) {
    if (line.sign === "+") added += 1;
    if (line.sign === "-") removed += 1;
    count += 1;
    if (count > LINES_MAX) continue;
    const text = line.sign === "@" ? line.text : mask(line.text);
    lines.push({ ...line, text: text.length > WIDTH_MAX ? `${text.slice(0, WIDTH_MAX)} …` : text });
  }
  return { ...sizes, shown: count > LINES_MAX ? "part" : "all", added, removed, lines };
}

async function keepOwn(folder: string, configFile: string): Promise<void> {
  (await import("./own-files.ts")).keepOwnFiles(folder, configFile);
}

async function exportedRows(folder: string, job: RepairJob): Promise<Put[]> {
  return (await import("./export-repair/job.ts")).exportedRows(folder, job);
}
