// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out the operator's commands for a single zone: reload, refresh, retransfer, notify and
 * flush. A flush writes the zone, with its changes by API and UPDATE, back into its zone file.
 */

import { realpathSync } from "node:fs";
import { join, relative } from "node:path";
import { forgetSetbacks } from "../../base/system/budget/setbacks.ts";
import type { ControlTransfer } from "../../reconciler/desired/transfer.ts";
import {
  explainMissingKeys,
  faultLine,
  STILL_COMPILING,
} from "../../reconciler/desired/unserved-text.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { EditReview } from "../../reconciler/live-review/edits.ts";
import { findUnappliedEdit, NOT_APPLIED } from "../../reconciler/reload/unapplied.ts";
import { ORDER_WAIT_MS, waitUntil } from "../../reconciler/service-host/settled.ts";
import type { Condition, ZoneAction } from "../../state/documents/documents.ts";
import { isSafeRelativePath, SHARED_FOLDER } from "../../state/revision/revision.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

export interface ZoneActions {
  /** Runs a command and returns its outcome, or null if the zone does not exist. */
  order(apex: string, action: ZoneAction): Promise<Condition | null>;
  /**
   * Receives the result of a flush from the transfer thread. `reason` is null if the flush
   * succeeded.
   */
  flushed(apex: string, reason: string | null): void;
}

export interface ZoneActionsOptions {
  readonly desired: () => DesiredState;
  /** The reconciler's loop. It loads zones when it is fed an event, and knows which are served. */
  readonly loop: Loop;
  /** Sends an action to the transfer thread. Only a flush gets a reply, through `flushed`. */
  readonly transfer: Pick<ControlTransfer, "ask">;
  /**
   * `beginReport` returns a function that lists the warnings of a reload, once the files are
   * served.
   */
  readonly review: Pick<EditReview, "beginReport">;
  readonly awaitSaved: () => Promise<void>;
  readonly now: () => number;
  readonly hasCluster: boolean;
  readonly configFile: string;
  readonly stateFolder: string;
}

/**
 * A cluster does not flush: its next revision would replace the file, after the changes had left
 * the store.
 */
const NO_FLUSH_IN_CLUSTER =
  "The changes are in the store of the cluster, and the zone file is left as it is. `azimuth export` writes them as files.";
const NO_FILE = "The zone has no file; all its records are in the store.";

const refuse = (reason: string): Condition => ({ ok: false, reasons: [reason] });

export function createZoneActions(options: ZoneActionsOptions): ZoneActions {
  const { desired, loop, transfer, now } = options;
  const flushes = new Map<string, (reason: string | null) => void>();

  // Resolves with null when the zone is flushed, or with the reason for a failure. Only the latest
  // request of a zone waits; an earlier one fails.
  const awaitFlush = (apex: string): Promise<string | null> =>
    new Promise((resolve) => {
      const timer = setTimeout(() => finish("the transfer thread did not answer"), ORDER_WAIT_MS);
      const finish = (reason: string | null): void => {
        clearTimeout(timer);
        flushes.delete(apex);
        resolve(reason);
      };

      flushes.get(apex)?.("a later flush of this zone has replaced this request");
      flushes.set(apex, finish);
    });

  const reload = async (apex: string): Promise<Condition> => {
    const finishReport = options.review.beginReport();
    loop.feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] });
    await waitUntil(() => loop.serving.ofZone(apex).kind !== "pending");
    await options.awaitSaved();

    const serving = loop.serving.ofZone(apex);
    if (serving.kind === "pending") return refuse(STILL_COMPILING);
    if (serving.kind === "failed") return { ok: false, reasons: serving.faults.map(faultLine) };

    const missingKeyReasons = explainMissingKeys(loop.signing.keys, apex);
    if (missingKeyReasons.length > 0) return { ok: false, reasons: missingKeyReasons };
    return loop.core.zones.has(apex)
      ? { ok: true, reasons: await finishReport() }
      : refuse("the zone was removed during the reload");
  };

  return {
    flushed: (apex, reason) => flushes.get(apex)?.(reason),
    async order(apex, action) {
      const zone = findZoneByApex(desired(), apex);
      if (zone === undefined) return null;

      // A setback records that work on this zone crashed or ran out of memory. An action that loads
      // the zone again forgets it.
      if (action !== "flush" && action !== "notify") forgetSetbacks(apex);

      if (action === "reload") {
        // On a single server, the zone's file is not in the folder of a revision.
        const path = relative(join(options.stateFolder, SHARED_FOLDER), zone.file);
        const editedPath = isSafeRelativePath(path) ? await findUnappliedEdit(options, path) : null;
        return editedPath === null ? reload(apex) : refuse(`${editedPath} ${NOT_APPLIED}`);
      }

      if (action === "flush" && zone.isFromStore) return { ok: true, reasons: [NO_FILE] };
      if (action === "flush" && options.hasCluster && isPrimary(zone))
        return { ok: true, reasons: [NO_FLUSH_IN_CLUSTER] };

      const refusal =
        whyNotApplicable(zone, action) ?? (action === "flush" ? whyFileIsShared(loop, zone) : null);
      if (refusal !== null) return refuse(refusal);

      const done = action === "flush" ? awaitFlush(apex) : Promise.resolve(null);
      transfer.ask(apex, action);
      const reason = await done;
      return reason === null ? { ok: true, reasons: [] } : refuse(reason);
    },
  };
}

function whyNotApplicable({ transfer }: Zone, action: ZoneAction): string | null {
  if (action === "notify" && transfer.notify.length === 0 && transfer.notifyNs === undefined)
    return "the zone has no servers in `notify`";

  const needsPrimaries = action === "refresh" || action === "retransfer";
  return needsPrimaries && transfer.primaries.length === 0 ? "the zone has no primaries" : null;
}

/**
 * Returns why the zone cannot be flushed if another zone loads or includes its file, or else null.
 * A flush writes absolute names, which would not fit the other zone.
 */
function whyFileIsShared({ core, filesRead }: Loop, { apex, file }: Zone): string | null {
  const realFile = realPath(file);
  for (const { zone } of core.zones.values()) {
    if (zone.apex === apex || zone.forward !== undefined) continue;
    const filesOfZone = filesRead.zones.get(zone.apex)?.map((source) => source.file) ?? [];
    if ([...new Set([zone.file, ...filesOfZone])].some((path) => realPath(path) === realFile)) {
      return `${file} is also used by the zone ${zone.apex}; give ${apex} a file of its own`;
    }
  }
  return null;
}

function realPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return path;
  }
}
