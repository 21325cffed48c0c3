// SPDX-License-Identifier: Apache-2.0
/**
 * Shows before `apply` and `rollback` which changes by API, UPDATE or command give way to the new files.
 * That is the rule, and stops nothing. A change that would stay and no longer work stops the command.
 */
import type { PreviewDocument } from "../../revision/documents.ts";
import { treeChanges } from "../../revision/revision.ts";
import { request } from "../../terminal/request.ts";
import { printable } from "../../terminal/table.ts";
import type { GuardOptions } from "./address-guard.ts";
import type { LossRequest } from "./revision-losses.ts";
import { type ClusterContext, tryAsk } from "./run-context.ts";

type Revisions = Pick<LossRequest, "before" | "after" | "read">;

/** Each round may find files that those of the last one include. */
const ROUNDS_MAX = 20;

/** Null if the change must not be made, or else what its request has to say. */
export async function guardOverrides(
  context: ClusterContext,
  revisions: Revisions,
  { force }: GuardOptions,
): Promise<{ readonly force?: true } | null> {
  const { terminal, json } = context;
  const warn = (line: string): void => terminal.err(`azimuth: ${printable(line)}\n`);
  const preview = await askPreview(context, revisions);
  if (typeof preview === "string") warn(`cannot tell what the new files override: ${preview}`);
  if (preview === null || typeof preview === "string")
    return force && preview !== null ? { force } : {};
  const { overridden, broken, harms = [] } = preview;
  if (overridden.length > 0) {
    const lines = overridden.map((line) => `  ${printable(line)}\n`).join("");
    (json ? terminal.err : terminal.out)(`The files override changes made at run time:\n${lines}`);
  }
  for (const line of [...harms, ...broken]) warn(`warning: ${line}`);
  if (broken.length === 0) return {};
  if (force) return { force };
  warn("nothing was changed. Change these resources first, or use --force");
  return null;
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
  return "the server does not keep the files";
}
