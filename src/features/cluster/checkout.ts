// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps `apply` from undoing a revision that the author of its files has not seen. Exported files
 * record their revision (src/state/config/revision-line.ts), and `apply` renews that record.
 *
 * A pipeline discards its clone, and the renewed record with it. So files that are committed to git
 * stay as they are, and the revision names their commit instead: whoever has that commit in their
 * history has seen the revision.
 */
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { textOf } from "../../base/common/text.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import {
  addCommitToReason,
  findCommitOf,
  hasRevisionInHistory,
  isInGit,
  readCommitInReason,
} from "../../cluster/git.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import { CONFIG_SIZE_MAX } from "../../state/config/read-text.ts";
import { readRevisionLine, withRevisionLine } from "../../state/config/revision-line.ts";
import { writeConfig } from "../../state/config/write-text.ts";
import type { RevisionFiles } from "../../state/revision/documents.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { askClusterOrExit, type ClusterContext } from "./run-context.ts";
import type { Files } from "./show-changes.ts";

export interface Checkout {
  /** Why the files may lack changes of the revision in force; null if they are based on it. */
  readonly outdated: string | null;
  /** Returns the reason to store with the new revision. */
  completeReason(reason: string): string;
  /** Notes that the revision with this number has the files. */
  record(revision: number): void;
}

/** Returns null for files that were written by hand and are not in git, since nothing dates them. */
export async function openCheckout(
  context: ClusterContext,
  config: string,
  files: Files,
  inForce: RevisionFiles,
): Promise<Checkout | null> {
  const text = readTextFile(config, CONFIG_SIZE_MAX);
  const recorded = typeof text === "string" ? (readRevisionLine(text)?.number ?? null) : null;
  const isForGit = isCheckoutFile(config);
  const folder = dirname(config);
  const isHandWritten = recorded === null && !isForGit;
  if (isHandWritten && !isInGit(folder)) return null;

  // Hand-written files can be compared only with a revision that names a commit.
  const isComparable =
    !isHandWritten || readCommitInReason(inForce.revision?.reason ?? "") !== null;
  const outdated = isComparable ? await explainOutdated(context, folder, recorded, inForce) : null;
  const paths = new Set([...files, ...inForce.files].map(([path]) => path));
  const commit = isForGit || isHandWritten ? findCommitOf(folder, paths) : null;

  return {
    outdated,
    completeReason: (reason) => (commit === null ? reason : addCommitToReason(reason, commit)),
    record(number) {
      // Without a new revision, none names the commit.
      const isKnown = number === inForce.revision?.number ? outdated === null : commit !== null;
      if (isKnown || isHandWritten) return;

      const digest = isForGit ? undefined : new Map(files).get(SHARED_CONFIG_NAME)?.slice(0, 12);
      try {
        // It is read again, because it may have been edited while the question was open.
        const renewed = withRevisionLine(textOf(readFileSync(config)), { number, digest });
        writeConfig(config, Buffer.from(renewed), true);
      } catch (error) {
        const warning = `${config} cannot record revision ${number}, so its next apply needs --base ${number}: ${reasonOf(error)}`;
        context.terminal.err(`azimuth: warning: ${printable(warning)}\n`);
      }
    },
  };
}

async function explainOutdated(
  context: ClusterContext,
  folder: string,
  recorded: number | null,
  { revision }: RevisionFiles,
): Promise<string | null> {
  if (revision === null || revision.number === recorded) return null;

  const { number, author, reason } = revision;
  if (hasRevisionInHistory(folder, reason)) return null;

  // A later revision is being rolled out or was withdrawn, and is itself based on the one in force.
  if (recorded !== null && recorded > number) {
    const history = await askClusterOrExit(context, { kind: "history" });
    if (history.some((row) => row.number === recorded)) return null;
  }

  const basis = recorded === null ? "record no revision" : `are based on revision ${recorded}`;
  const commit = readCommitInReason(reason);
  const update =
    commit === null
      ? "Export again, and repeat your edits"
      : `Pull commit ${commit} (in CI: clone with the whole history), or export again`;
  return `these files ${basis}, and may undo revision ${number} by ${author}, which \`azimuth diff ${number}\` shows. Nothing was changed. ${update}. To apply them as they are, use --base ${number}`;
}
