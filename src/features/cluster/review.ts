// SPDX-License-Identifier: Apache-2.0
/**
 * Shows the server's review of the files before `apply` and `rollback`.
 *
 * Anything in the review's list `broken` stops the command unless `--force` is given. So does a
 * review that cannot be had, and with `--staged` a loss of addresses.
 */

import { apiCall } from "../../base/common/api.ts";
import type { Fault } from "../../base/common/faults.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { request } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isConfirmed } from "../../runtime/terminal/terminal.ts";
import type { PreviewDocument, RevisionFiles } from "../../state/revision/documents.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import { diffTrees } from "../../state/revision/revision.ts";
import { type ClusterContext, tryAskCluster } from "./run-context.ts";

export interface ReviewOptions {
  readonly staged?: true;
  readonly force?: true;
  /** The command could not check some files, such as secrets. It is then an error if the server lacks them. */
  readonly isCheckPartial?: boolean;
}

/** The server asks for files in rounds, because each file that it gets may include others. */
const ROUNDS_MAX = 20;

/**
 * The decision on a change: null if it must not be made. Otherwise the options for its request,
 * `{}` or `{ force: true }`.
 */
type Decision = { readonly force?: true } | null;

/** The server's review. A string is the reason why it failed. */
type Preview = PreviewDocument | string;

interface Revisions {
  readonly before: RevisionFiles["files"];
  readonly after: RevisionFiles["files"];
  read(digest: FileDigest): Promise<Uint8Array>;
}

/**
 * Shows the review and asks `question`, if there is one. Changes by API continue while the operator
 * reads, so the review is repeated after the answer. If it differs, it is shown and confirmed
 * again. `revisions` has the files before and after the change.
 *
 * `printed`: the findings that the command's own check has shown already.
 */
export async function confirmReview(
  context: ClusterContext,
  revisions: Revisions,
  options: ReviewOptions & { readonly question: string | null },
  printed: readonly Fault[],
): Promise<Decision> {
  const { terminal } = context;
  // The review that the operator has confirmed; undefined before the first answer.
  let confirmed: Preview | undefined;
  let decision: Decision = null;

  for (;;) {
    const preview = await requestPreview(context, revisions);
    if (sameValue(preview, confirmed)) return decision;
    if (confirmed !== undefined)
      terminal.err(
        "azimuth: the effects of the change are different now than when you were asked; check them again\n",
      );

    if (typeof preview === "string")
      warn(context, `the effects of the new files could not be checked: ${preview}`);
    else printFindings(context, preview, printed);
    decision = decideOnChange(context, preview, options);
    if (decision === null || options.question === null) return decision;

    if (!(await isConfirmed(terminal, options.question))) return null;
    confirmed = preview;
  }
}

function printFindings(
  context: ClusterContext,
  review: PreviewDocument,
  printed: readonly Fault[],
): void {
  const { terminal, json } = context;
  // `overridden`: changes made at run time that the files replace. `broken`: findings that need
  // --force. `harms`: other warnings. `findings`: faults in zone files.
  const { overridden, broken, losses, harms = [], findings = [] } = review;

  for (const line of dropPrintedFindings(findings, printed)) warn(context, line);
  if (overridden.length > 0) {
    const lines = overridden.map((line) => `  ${printable(line)}\n`).join("");
    // With --json, the standard output is kept for the document.
    const print = json ? terminal.err : terminal.out;
    print(`The files override changes made at run time:\n${lines}`);
  }
  for (const line of losses) warn(context, `warning: after this change, ${line}`);
  // A loss may be in these lists too, and is printed only once.
  for (const line of [...harms, ...broken])
    if (!losses.includes(line)) warn(context, `warning: ${line}`);
}

function decideOnChange(
  context: ClusterContext,
  preview: Preview,
  { force, staged, isCheckPartial }: ReviewOptions,
): Decision {
  const refuse = (why: string): null => {
    warn(context, `nothing was changed${why}`);
    return null;
  };
  const hasFailed = typeof preview === "string";
  const review = hasFailed ? null : preview;
  const { broken = [], losses = [] } = review ?? {};

  // With --force the change is always made. But `force` is sent to the server only if it needs it,
  // because it would also cover harm that arises after this review.
  if (force) return broken.length > 0 || hasFailed ? { force } : {};

  if (hasFailed) return refuse(". To proceed without a review, use --force");
  // `unusable` lists the errors for which the server would refuse the files.
  if (isCheckPartial && review?.unusable?.length) {
    return refuse(
      ", because the server lacks a secret, database or option that the files need. Add it there, or use --force",
    );
  }
  if (losses.length > 0 && staged)
    return refuse(", because names would lose addresses. If this is intended, use --force");
  if (broken.length > 0)
    return refuse(", because of the warnings above. To proceed anyway, use --force");
  return {};
}

function warn({ terminal }: ClusterContext, line: string): void {
  terminal.err(`azimuth: ${printable(line)}\n`);
}

/**
 * Drops the server's findings that the command's own check has printed already. The server finds
 * more, because it also knows the zones and records of the API. Its files have other paths, so only
 * the key (the name of the fault) and the detail are compared.
 */
function dropPrintedFindings(
  findings: readonly string[],
  printed: readonly Fault[],
): readonly string[] {
  const printedTexts = new Set(printed.map(({ key, detail }) => `${key} ${detail}`.trim()));
  return findings.filter((line) => {
    const keyAndDetail = /\b(?:warning|error) ([A-Z].*)/s.exec(line)?.[1];
    // A line without a key is the closing count of findings that the server left out. It is dropped
    // if the command's check has printed findings, since that prints them in full.
    if (keyAndDetail === undefined) return printedTexts.size === 0;
    return !printedTexts.has(keyAndDetail);
  });
}

async function requestPreview(
  context: ClusterContext,
  { before, after, read }: Revisions,
): Promise<Preview> {
  const { files, removed } = listChangedFiles(before, after);

  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const reply = await request(context, apiCall("previewRevision", { body: { files, removed } }));
    if (reply.kind === "unreachable") return reply.reason;
    if (reply.kind === "problem") return reply.detail;

    // `missing` has the digests of the files that the server needs first. "keep" sends one.
    const preview = reply.document;
    if (preview.missing.length === 0) return preview;

    for (const digest of preview.missing) {
      const data = await read(digest);
      const wholeFile = { digest, size: data.length, offset: 0, data };
      const kept = await tryAskCluster(context, { kind: "keep", ...wholeFile });
      if (kept.kind !== "answer") return kept.detail;
    }
  }
  return "the server keeps reporting files as missing after they were sent";
}

function listChangedFiles(before: Revisions["before"], after: Revisions["after"]) {
  const changes = [...diffTrees(new Map(before), new Map(after))];
  const files = changes.flatMap(([path, digest]) => (digest === null ? [] : { path, digest }));
  const removed = changes.flatMap(([path, digest]) => (digest === null ? path : []));
  return { files, removed };
}
