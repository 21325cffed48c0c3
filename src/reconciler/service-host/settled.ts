// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out `azimuth reload`: reads all files, waits until they are compiled and published, and reports the result.
 *
 * Errors of the configuration are those of this reload. Errors of zones, maps and the table are those that
 * src/reconciler/core/serving.ts has when no work is left. They include edits that were made during the wait, because a
 * job may have read a file after such an edit, and `ok` must mean that the files are served.
 */

import { setTimeout as pause } from "node:timers/promises";
import { errorsOf, type Fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import type { ReloadResult } from "../../state/documents/documents.ts";
import { replacesSignatures } from "../../steering/resource/signing.ts";
import { isCompiling } from "../core/publication.ts";
import { isConfigurationInForce, listAllKnownErrors } from "../core/serving.ts";
import { type CoreView, isAwaitingFirstTransfer, type ZoneRecord } from "../core/state.ts";
import {
  explainMissingKeys,
  faultLine,
  JOINING,
  ONLY_SAVED,
  STILL_COMPILING,
} from "../desired/unserved-text.ts";
import type { Loop } from "../jobs/loop.ts";
import type { EditReview } from "../live-review/edits.ts";
import type { ChangedFiles } from "../reload/changed-files.ts";
import { guardsFiles } from "../reload/config-state.ts";
import { type Configuration, reloadAfterShortage } from "../reload/configuration.ts";
import { findChangedMembers, hasLargeFolders } from "../reload/large-folders.ts";

/** How long a command may take before the reply reports that it is still running. */
export const ORDER_WAIT_MS = 30_000;
/**
 * The wait for the store to record a merge of edited files with its rows. A store that cannot be
 * written must not delay a reload for long.
 */
const MERGE_WAIT_MS = 2000;
const POLL_MS = { min: 10, max: 500 };

/**
 * Polls `condition`, and returns false if it is not true within `ms`. With `ref: false`, the wait
 * does not keep a stopped thread alive.
 */
export async function waitUntil(
  condition: () => boolean,
  { ms = ORDER_WAIT_MS, ref = true } = {},
): Promise<boolean> {
  const begunAt = performance.now();
  while (!condition()) {
    const waitedMs = performance.now() - begunAt;
    if (waitedMs >= ms) return false;
    // The pause is 2 % of the time waited so far, within the limits of POLL_MS.
    await pause(Math.min(POLL_MS.max, Math.max(POLL_MS.min, waitedMs / 50)), null, { ref });
  }
  return true;
}

interface Reloading {
  readonly configuration: Pick<Configuration, "state" | "reload">;
  readonly files: Pick<ChangedFiles, "check" | "isChecking">;
  readonly loop: Pick<Loop, "core" | "serving" | "signing" | "overridden" | "rows">;
  readonly review: Pick<EditReview, "beginReport">;
}

/** Reads all files again. The result is `ok` only if all of them are served. */
export async function reloadAll(
  { configuration, files, loop, review }: Reloading,
  isForced = false,
): Promise<ReloadResult> {
  const { state } = configuration;
  const { core } = loop;
  // `finishReport` returns the warnings of harms that the review finds from now on.
  const finishReport = review.beginReport();

  // For large zone folders, the added and removed files are found first, without blocking the
  // thread.
  const changedZoneFiles = hasLargeFolders(state.loaded)
    ? await findChangedMembers(state.loaded)
    : null;
  // With `node.requireForce`, a single server refuses harmful edits unless the reload is forced.
  const isConfirmed = isForced || !guardsFiles(state.loaded.node);
  const isLoaded =
    configuration.reload(isConfirmed, changedZoneFiles) ||
    (await reloadAfterShortage(configuration, isConfirmed));
  // A running job may have read a file before or after its edit, so the files are checked again
  // once it has ended.
  const wasCompiling = isCompiling(core);
  files.check();

  if (!isLoaded) return { ok: false, inForce: false, reasons: state.faults.map(faultLine) };
  // The reload is held back while the server joins its cluster.
  if (state.isHeld) return { ok: false, inForce: false, reasons: [JOINING] };
  // No configuration is in force yet, and only the saved table is served.
  if (!state.isConfigured) return { ok: false, inForce: false, reasons: [ONLY_SAVED] };

  // Another reload may replace these during the wait.
  const { loaded, faults, credentialFaults } = state;
  const hasCluster = Boolean(loaded.node.cluster);
  const isSettled = (): boolean => {
    if (files.isChecking()) return false;
    // What the served state still waits for, or null for nothing.
    const awaited = loop.serving.awaited();
    // In a cluster, no signer creates keys before this reload has ended, so it must not wait for
    // them. The report of the revision does.
    return awaited === null || (awaited === "keys" && hasCluster);
  };

  let isDone = await waitUntil(isSettled);
  if (isDone && wasCompiling) {
    files.check();
    isDone = await waitUntil(isSettled);
  }

  // If an edited zone file has rows in the store, the merge of the two is stored afterwards, and
  // that reads the file again. After the reply, it could load half of a script's next edit. So a
  // server that does not watch its files waits until no zone needs such a merge (`unsettled`) or
  // has one running (`rebasing`).
  const isMerged = (): boolean => loop.rows.unsettled.size + loop.rows.rebasing.size === 0;
  if (isDone && loaded.node.watch === false && !hasCluster)
    await waitUntil(() => isMerged() && isSettled(), { ms: MERGE_WAIT_MS });

  const errors = errorsOf([...faults, ...credentialFaults, ...listErrorsOfFiles(core)]);
  const missingKeyReasons = hasCluster ? [] : explainMissingKeys(loop.signing.keys);
  const reasons = [
    ...(isDone ? [] : [STILL_COMPILING]),
    ...missingKeyReasons,
    ...errors.map(faultLine),
  ];

  const warnings = [
    ...warnOfEmptySecondaries(core),
    ...warnOfOldSignatures(core),
    ...(await finishReport(takeOverridden(loop))),
    ...describeRevision(loaded.revision),
  ];
  // Whether the new configuration is served, even if some zones have errors.
  const inForce = isConfigurationInForce(core, loop.serving);
  return {
    ok: reasons.length === 0,
    inForce,
    reasons,
    warnings,
    ...(!isDone && { isPending: true }),
  };
}

/**
 * Lists the errors of zones, maps and the table. It leaves out what no edit of the files can
 * repair: zones of the API, and secondaries that wait for a transfer.
 */
function listErrorsOfFiles(core: CoreView): Fault[] {
  return listAllKnownErrors(
    core,
    (record) =>
      !record.zone.isFromApi && !awaitsFirstTransfer(core, record) && !hasOldSignatures(record),
  );
}

function awaitsFirstTransfer(core: CoreView, { zone, faults, phase }: ZoneRecord): boolean {
  return (
    phase !== "expired" &&
    faults.length > 0 &&
    isAwaitingFirstTransfer(core, { apex: zone.apex, faults })
  );
}

function warnOfEmptySecondaries(core: CoreView): string[] {
  const { length } = [...core.zones.unreceived.values()].filter(
    (record) => !record.zone.isFromApi && awaitsFirstTransfer(core, record),
  );
  return length === 0 ? [] : [`secondary zones that wait for their first transfer: ${length}`];
}

/** The most zones or changes that a warning lists. */
const NAMED_MAX = 20;

/**
 * Whether the only error of a zone is that it still has its primary's signatures.
 * `replaceSignatures` takes effect at the next transfer, and a reload does not wait for that.
 */
function hasOldSignatures({ zone, faults }: Pick<ZoneRecord, "zone" | "faults">): boolean {
  const errors = errorsOf(faults);
  return (
    replacesSignatures(zone) &&
    errors.length > 0 &&
    errors.every(({ key }) => key === "DNSSEC_SOURCE_SIGNED")
  );
}

function warnOfOldSignatures({ zones, signingFaults }: CoreView): string[] {
  // A version that was served before its signing began has no faults of its own. Its fault is in
  // `signingFaults`.
  const served = [...signingFaults].flatMap(([apex, fault]) => {
    const zone = zones.get(apex)?.zone;
    return zone ? { zone, faults: [fault] } : [];
  });

  // `zones.unsettled` has the zones that are not served in their latest version.
  const withOldSignatures = [...zones.unsettled.values(), ...served].filter(hasOldSignatures);
  const apexes = [...new Set(withOldSignatures.map(({ zone }) => zone.apex))];
  const note = "the signatures of the primary are replaced after the next transfer";
  return apexes.length === 0 ? [] : [`${listText(apexes, NAMED_MAX)}: ${note}`];
}

/** Returns a warning of the run-time changes that the files have overridden, and forgets them. */
function takeOverridden({ overridden }: Reloading["loop"]): string[] {
  const changes = [...overridden.values()].flat();
  overridden.clear();
  return changes.length === 0
    ? []
    : [`The files override changes made at run time: ${listText(changes, NAMED_MAX)}`];
}

/** In a cluster a reload does not load edited zones or steering, which an operator may not expect. */
function describeRevision(revision: number | undefined): string[] {
  if (revision === undefined) return [];
  return [
    `Zones and steering are those of revision ${revision}. To serve edits of them, run \`azimuth apply\`.`,
  ];
}
