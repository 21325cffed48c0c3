// SPDX-License-Identifier: Apache-2.0
/**
 * Shows the server's review of the files before `apply` and `rollback`.
 *
 * To remove a name is an ordinary change, and scripts do it with `--yes`. So a loss of addresses stops the command
 * only where the operator has asked for care: with `--keep-addresses`, or in a staged rollout.
 */

import type { Fault } from "../../base/faults.ts";
import { sameValue } from "../../base/same-value.ts";
import type { PreviewDocument } from "../../revision/documents.ts";
import { SHARED_CONFIG_NAME, treeChanges } from "../../revision/revision.ts";
import { request } from "../../terminal/request.ts";
import { printable } from "../../terminal/table.ts";
import { isConfirmed } from "../../terminal/terminal.ts";
import type { Revisions } from "./local-losses.ts";
import { type ClusterContext, tryAsk } from "./run-context.ts";

export interface ReviewOptions {
  readonly keepAddresses?: true;
  readonly staged?: true;
  readonly force?: true;
  /** The check of the command has left files to the server. What that lacks is then an error. */
  readonly isCheckPartial?: boolean;
}

/** Each round may find files that those of the last one include. */
const ROUNDS_MAX = 20;

/** Null if the change must not be made, or else what its request has to say. */
type Verdict = { readonly force?: true } | null;

/**
 * `printed`: by the command's own check. Changes by API go on while `question` is open, so the review is repeated
 * after the answer.
 */
export async function confirmReview(
  context: ClusterContext,
  revisions: Revisions,
  options: ReviewOptions & { readonly question: string | null },
  printed: readonly Fault[],
): Promise<Verdict> {
  const { terminal } = context;
  let confirmed: PreviewDocument | string | null | undefined;
  let verdict: Verdict = null;
  for (;;) {
    const preview = await askPreview(context, revisions);
    if (sameValue(preview, confirmed)) return verdict;
    if (confirmed !== undefined)
      terminal.err("azimuth: the effects of the change are different now; check them again\n");
    verdict = await showReview(context, revisions, preview, options, printed);
    if (verdict === null || options.question === null) return verdict;
    if (!(await isConfirmed(terminal, options.question))) return null;
    confirmed = preview;
  }
}

async function showReview(
  context: ClusterContext,
  revisions: Revisions,
  preview: PreviewDocument | string | null,
  { force, keepAddresses, staged, isCheckPartial }: ReviewOptions,
  printed: readonly Fault[],
): Promise<Verdict> {
  const { terminal, json } = context;
  const warn = (line: string): void => terminal.err(`azimuth: ${printable(line)}\n`);
  const refuse = (why: string): null => {
    warn(`nothing was changed${why}`);
    return null;
  };
  const known = typeof preview === "string" ? null : preview;
  if (known === null)
    warn(`cannot tell what the new files do: ${preview ?? "the server has an earlier version"}`);
  const { overridden = [], broken = [], harms = [] } = known ?? {};
  const found = known?.losses ?? (await compareHere(context, revisions));
  const losses = typeof found === "string" ? [] : found;
  for (const line of unprinted(known?.findings ?? [], printed)) warn(line);
  if (overridden.length > 0) {
    const lines = overridden.map((line) => `  ${printable(line)}\n`).join("");
    (json ? terminal.err : terminal.out)(`The files override changes made at run time:\n${lines}`);
  }
  if (typeof found === "string") warn(`cannot tell whether names lose addresses: ${found}`);
  for (const line of losses) warn(`warning: after this change, ${line}`);
  for (const line of [...harms, ...broken]) if (!losses.includes(line)) warn(`warning: ${line}`);
  if (typeof found === "string" && keepAddresses)
    return refuse(", because --keep-addresses cannot be checked");
  if (force) return broken.length > 0 || typeof preview === "string" ? { force } : {};
  if (isCheckPartial && known?.unusable?.length)
    return refuse(
      ", because the server lacks a secret, database or option that the files need. Add it there, or use --force",
    );
  if (losses.length > 0 && (keepAddresses || staged))
    return refuse(", because names would lose addresses. If this is intended, use --force");
  return broken.length > 0 ? refuse(". If this is intended, use --force") : {};
}

/** The server also knows the zones and records of the API. It has other paths, so places are not compared. */
function unprinted(findings: readonly string[], printed: readonly Fault[]): readonly string[] {
  const known = new Set(printed.map(({ key, detail }) => `${key} ${detail}`.trim()));
  return findings.filter((line) => {
    const finding = /\b(?:warning|error) ([A-Z].*)/s.exec(line)?.[1];
    // A long list ends with the number of the rest, which the check has printed in full.
    return finding === undefined ? known.size === 0 : !known.has(finding);
  });
}

async function compareHere(context: ClusterContext, revisions: Revisions) {
  const [old, next] = [revisions.before, revisions.after].map((files) =>
    new Map(files).get(SHARED_CONFIG_NAME),
  );
  if (old === undefined || old === next) return [];
  const readers = await context.actions.readers();
  const get = async (path: string): Promise<unknown> => {
    const reply = await request(context, `/api/v1/${path}`);
    return reply.kind === "document" ? reply.document : null;
  };
  const lookups = await get("lookups");
  const endpoints = readers.endpoints(await get("endpoints"));
  const status = readers.status(await get("status"));
  if (endpoints === null && status !== null)
    context.terminal.err(
      "azimuth: the server reports no health, so all endpoints are assumed healthy\n",
    );
  return context.actions.localLosses(revisions, {
    endpoints: endpoints ?? [],
    forced: status?.forced ?? [],
    lookups: Array.isArray(lookups) ? lookups : [],
  });
}

/** Null from a server that has no store. A text is the reason of a failure. */
async function askPreview(
  context: ClusterContext,
  { before, after, read }: Revisions,
): Promise<PreviewDocument | string | null> {
  const changes = [...treeChanges(new Map(before), new Map(after))];
  const files = changes.flatMap(([path, digest]) => (digest === null ? [] : { path, digest }));
  const removed = changes.flatMap(([path, digest]) => (digest === null ? path : []));
  const readers = await context.actions.readers();
  for (let left = ROUNDS_MAX; left > 0; left -= 1) {
    const reply = await request(context, "/api/v1/revisions/preview", "POST", { files, removed });
    if (reply.kind === "unreachable") return reply.reason;
    if (reply.kind === "problem")
      return reply.status === 404 || reply.status === 405 ? null : reply.detail;
    const preview = readers.preview(reply.document);
    if (preview === null || preview.missing.length === 0) return preview;
    for (const digest of preview.missing) {
      const data = await read(digest);
      const kept = await tryAsk(context, {
        kind: "keep",
        digest,
        size: data.length,
        offset: 0,
        data,
      });
      if (kept.kind !== "answer") return kept.detail;
    }
  }
  return "the server keeps reporting files as missing after they were sent";
}
