// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps `apply` from undoing a revision that the author of its files has not seen. Files can show in
 * three ways that they are based on the revision in force:
 *
 * - They record its number (src/state/config/revision-line.ts), which `export` and `apply` write.
 * - They have its commit in their history. A pipeline discards its clone, and a record with it, so
 *   files that are committed to git stay as they are.
 * - They record no number, and it came from their folder. A generator overwrites the record, and a
 *   read-only folder takes none. The host is not compared, since a container has a new name at each
 *   run.
 */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import { findCommitOf, hasCommitInHistory } from "../../cluster/git.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import { CONFIG_SIZE_MAX } from "../../state/config/read-text.ts";
import { readRevisionLine, withRevisionLine } from "../../state/config/revision-line.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import type { RevisionFiles } from "../../state/revision/documents.ts";
import { type FilesOrigin, SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";
import type { Files } from "./show-changes.ts";

export interface Checkout {
  /** Why the files may lack changes of the revision in force; null if they are based on it. */
  readonly outdated: string | null;
  /** To be stored with the new revision. */
  readonly origin: FilesOrigin;
  /** Notes that the revision with this number has the files. */
  record(revision: number): void;
}

interface Folder {
  readonly path: string;
  readonly id: string;
  /** The revision that its configuration records. */
  readonly recorded: number | null;
}

export async function openCheckout(
  context: ClusterContext,
  config: string,
  files: Files,
  inForce: RevisionFiles,
): Promise<Checkout> {
  const read = readTextFile(config, CONFIG_SIZE_MAX);
  const text = typeof read === "string" ? read : "";
  const recorded = readRevisionLine(text)?.number ?? null;
  const isForGit = isCheckoutFile(config);
  const path = dirname(config);
  const folder = { path, id: identifyFolder(context.terminal.user(), path), recorded };
  const outdated = await explainOutdated(context, folder, inForce);

  // These are the files with which `init --cluster` or `invite` founds a cluster.
  const isFounding = inForce.revision === null && recorded === 0 && !isForGit;
  const paths = [basename(config), ...[...files, ...inForce.files].map(([name]) => name)];
  const commit = isFounding ? null : findCommitOf(path, new Set(paths));
  const origin = commit === null ? { folderId: folder.id } : { commit };

  return {
    outdated,
    origin: isFounding ? {} : origin,
    record(number) {
      // Without a new revision, none names the commit.
      const isKnown = number === inForce.revision?.number ? outdated === null : commit !== null;
      // A comment would make JSON unreadable for other programs.
      if (isKnown || text.trimStart().startsWith("{")) return;

      const digest = isForGit ? undefined : new Map(files).get(SHARED_CONFIG_NAME)?.slice(0, 12);
      try {
        // It is read again, because it may have been edited while the question was open.
        const renewed = withRevisionLine(textOf(readFileSync(config)), { number, digest });
        writeConfig(config, Buffer.from(renewed), true);
      } catch (error) {
        // The new revision names the folder, which is enough for files without a record.
        if (recorded === null && number !== inForce.revision?.number) return;

        const warning = `${config} cannot record revision ${number}, so its next apply needs --base ${number}: ${reasonOf(error)}`;
        context.terminal.err(`azimuth: warning: ${printable(warning)}\n`);
      }
    },
  };
}

export function identifyFolder(user: string, path: string): string {
  return hash("sha256", `${user}\n${resolve(path)}`).slice(0, 16);
}

async function explainOutdated(
  context: ClusterContext,
  { path, id, recorded }: Folder,
  { revision }: RevisionFiles,
): Promise<string | null> {
  if (revision === null || revision.number === recorded) return null;

  const { number, author, commit, folderId } = revision;
  if (hasCommitInHistory(path, commit)) return null;

  // The revision that has founded the cluster is nobody's change.
  const isFounding = number === 1 && commit === undefined && folderId === undefined;
  if (recorded === null && (folderId === id || isFounding)) return null;

  // A later revision is being rolled out or was withdrawn, and is itself based on the one in force.
  if (recorded !== null && recorded > number) {
    const history = await askClusterOrExit(context, { kind: "history" });
    if (history.some((row) => row.number === recorded)) return null;
  }

  const basis = recorded === null ? "record no revision" : `are based on revision ${recorded}`;
  const update =
    commit === undefined
      ? "Export again, and repeat your edits"
      : `Pull commit ${commit} (in CI: clone with the whole history), or export again`;
  return `these files ${basis}, and may undo revision ${number} by ${author}, which \`azimuth diff ${number}\` shows. Nothing was changed. ${update}. To apply them as they are, use --base ${number}`;
}
