// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the files of `azimuth export`: the served configuration and zones, with all changes that
 * the store has from the API and UPDATE. An export has one of two forms. A checkout is meant for
 * git, and has no section `node` and no secrets. A whole export is for use on this server: it keeps
 * both, and links to the server's other files.
 *
 * Invariants
 *   X1  Everything is read before anything is written, so an error leaves the folder as it was.
 *   X2  No secret becomes readable by more users. A checkout has none. In a whole export the
 *       configuration keeps its file mode, and other files are linked.
 *   X3  Two exports have the same bytes unless their revision or something that they contain has changed.
 */

import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { isCheckoutFile } from "../../state/config/checkout.ts";
import { readInlineSecrets } from "../../state/config/inline-secrets.ts";
import { readStateFolder } from "../../state/config/node/written.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { whyBehind } from "./behind.ts";
import {
  findNamedState,
  linkFiles,
  refuseFullFolder,
  writeCheckout,
  writeExport,
} from "./folder.ts";
import { type ExportReport, MERGING, readExport } from "./read-export.ts";
import { findRefusedFiles } from "./refused.ts";

export interface ExportOptions {
  /** Write a checkout. A folder that already has one gets one in any case. */
  readonly checkout?: boolean;
  /**
   * Returns `MERGING` instead of an export while a running server has yet to merge its changes with
   * new files.
   */
  readonly needsMerged?: boolean;
}

/** How long, and how often, an export is retried while the server is merging. Milliseconds. */
const MERGE_WAIT_MS = 20_000;
const MERGE_POLL_MS = 500;

export function exportWhenMerged(config: string, folder: string, force: boolean, checkout = false) {
  return retryUntilMerged(config, (needsMerged) =>
    exportFiles(config, folder, force, { checkout, needsMerged }),
  );
}

/**
 * Repeats `attempt` while the server is merging, and warns if it is behind its cluster. A running
 * server merges the changes in its store with new files a moment after it serves them. An export
 * before that could lose the edits that were made to an earlier export.
 */
export async function retryUntilMerged<T extends Pick<ExportReport, "warnings">>(
  config: string,
  attempt: (needsMerged: boolean) => T | Refusal,
): Promise<T | Refusal> {
  const refusal = await findRefusedFiles(config);
  if (refusal !== null) return refusal;

  const behind = await whyBehind(config);
  // The loop ends at the deadline at the latest: `needsMerged` is false from then on, so `attempt`
  // cannot return `MERGING`.
  for (const deadline = performance.now() + MERGE_WAIT_MS; ; await pause(MERGE_POLL_MS)) {
    const result = attempt(performance.now() < deadline);
    if (result === MERGING) continue;
    if (behind === "" || "error" in result) return result;
    const warning = `this export may lack the latest changes of the cluster: ${behind}`;
    return { ...result, warnings: [warning, ...result.warnings] };
  }
}

export function exportFiles(
  config: string,
  folder: string,
  force: boolean,
  { checkout = false, needsMerged = false }: ExportOptions = {},
): ExportReport | Refusal {
  const refusal = refuseFullFolder(folder, force);
  if (refusal !== null) return refusal;

  // A whole export into a checkout would put secrets into git.
  const checkoutFile = resolve(folder, SHARED_CONFIG_NAME);
  return checkout || isCheckoutFile(checkoutFile)
    ? exportCheckout(config, checkoutFile, needsMerged)
    : exportWhole(config, folder, needsMerged);
}

function exportCheckout(
  config: string,
  target: string,
  needsMerged: boolean,
): ExportReport | Refusal {
  if (isSameFile(config, target)) {
    return {
      error: `${target} is the configuration of this server, and would lose its section \`node\` and its secrets: export the checkout into another folder`,
    };
  }

  const content = readExport(config, "checkout", needsMerged);
  if ("error" in content) return content;

  const written = writeCheckout(target, content);
  if ("error" in written) return written;

  const { revision, resources, zones } = content;
  const warnings = [...content.warnings, ...written.warnings];
  return { config: target, revision, resources, zones, links: [], warnings };
}

/**
 * Writes an export with the section `node`, secrets and links, so that `check`, `what-if` and
 * `apply` work in the folder as on the server.
 */
function exportWhole(config: string, folder: string, needsMerged: boolean): ExportReport | Refusal {
  const file = resolve(config);
  const target = resolve(folder, basename(file));
  // If `config` is only a copy, the target may be the file that the server runs on. It must keep its section node.
  const nodeFrom = namesSameState(file, target) ? target : file;
  const content = readExport(config, { nodeFrom }, needsMerged);
  if ("error" in content) return content;

  const { loaded, revision, resources, zones, warnings } = content;
  writeExport(target, content, statSync(file).mode & 0o777);
  const links = linkFiles(dirname(file), folder, loaded);
  const report = { config: target, revision, resources, zones, links, warnings };
  if (!loaded.node.cluster || readInlineSecrets(content.text).size === 0) return report;

  const warning = `${target} has TSIG secrets or tokens: for git, export into a new folder with --checkout`;
  return { ...report, warnings: [...warnings, warning] };
}

function isSameFile(file: string, other: string): boolean {
  return [file, other].every(existsSync) && realpathSync(file) === realpathSync(other);
}

function namesSameState(file: string, other: string): boolean {
  const stateFolder = findNamedState(other);
  return stateFolder !== null && stateFolder === readStateFolder(file);
}
