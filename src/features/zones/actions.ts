// SPDX-License-Identifier: Apache-2.0
/** Commands for a single zone: reload, refresh, retransfer, notify, flush. */

import { realpathSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { forgetSetbacks } from "../../base/system/budget/setbacks.ts";
import type { ControlTransfer } from "../../reconciler/desired/transfer.ts";
import {
  faultLine,
  keylessLines,
  STILL_COMPILING,
} from "../../reconciler/desired/unserved-text.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { EditReview } from "../../reconciler/live-review/edits.ts";
import { ORDER_WAIT_MS, waitUntil } from "../../reconciler/service-host/settled.ts";
import type { Condition, ZoneAction } from "../../state/documents/documents.ts";
import { isInside, SHARED_FOLDER } from "../../state/revision/revision.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

export interface ZoneActions {
  /** See ZoneService.zoneAction. */
  order(apex: string, action: ZoneAction): Promise<Condition | null>;
  /** The transfer thread has flushed a zone, or reports why not. */
  flushed(apex: string, reason: string | null): void;
}

export interface ZoneActionsOptions {
  readonly desired: () => DesiredState;
  readonly loop: Loop;
  readonly transfer: Pick<ControlTransfer, "ask">;
  readonly review: Pick<EditReview, "beginReport">;
  readonly now: () => number;
  readonly hasCluster: boolean;
  readonly configFile: string;
  readonly stateFolder: string;
}

/** The next revision would replace a flushed file, and the rows would be gone by then. */
const SHARED =
  "The changes are in the store of the cluster, and the zone file is left as it is. `azimuth export` writes them as files.";
const NOT_APPLIED = "has edits that a reload does not load in a cluster: run `azimuth apply`";
const NO_FILE = "The zone has no file; all its records are in the store.";

const refuse = (reason: string): Condition => ({ ok: false, reasons: [reason] });

export function createZoneActions(options: ZoneActionsOptions): ZoneActions {
  const { desired, loop, transfer, now } = options;
  /** The callbacks that wait for a flush, by apex. */
  const flushes = new Map<string, (reason: string | null) => void>();

  const flush = (apex: string): Promise<string | null> =>
    new Promise((resolve) => {
      const timer = setTimeout(() => end("the transfer thread did not answer"), ORDER_WAIT_MS);
      const end = (reason: string | null): void => {
        clearTimeout(timer);
        flushes.delete(apex);
        resolve(reason);
      };
      flushes.get(apex)?.("a later flush of this zone has replaced this request");
      flushes.set(apex, end);
    });

  const reload = async (apex: string): Promise<Condition> => {
    const finishReport = options.review.beginReport();
    loop.feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] });
    await waitUntil(() => loop.serving.ofZone(apex).kind !== "pending");
    const serving = loop.serving.ofZone(apex);
    if (serving.kind === "pending") return refuse(STILL_COMPILING);
    if (serving.kind === "failed") return { ok: false, reasons: serving.faults.map(faultLine) };
    const keyless = keylessLines(loop.signing.keys, apex);
    if (keyless.length > 0) return { ok: false, reasons: keyless };
    return loop.core.zones.has(apex)
      ? { ok: true, reasons: await finishReport() }
      : refuse("the zone was removed during the reload");
  };

  return {
    flushed: (apex, reason) => flushes.get(apex)?.(reason),
    async order(apex, action) {
      const zone = zoneAt(desired(), apex);
      if (zone === undefined) return null;
      if (action !== "flush" && action !== "notify") forgetSetbacks(apex);
      if (action === "reload") {
        const edited = await editedCopy(options, zone);
        return edited === null ? reload(apex) : refuse(`${edited} ${NOT_APPLIED}`);
      }
      if (action === "flush" && zone.isFromStore) return { ok: true, reasons: [NO_FILE] };
      if (action === "flush" && options.hasCluster && isPrimary(zone))
        return { ok: true, reasons: [SHARED] };
      const refusal = whyNot(zone, action) ?? (action === "flush" ? whyShared(loop, zone) : null);
      if (refusal !== null) return refuse(refusal);
      const done = action === "flush" ? flush(apex) : Promise.resolve(null);
      transfer.ask(apex, action);
      const reason = await done;
      return reason === null ? { ok: true, reasons: [] } : refuse(reason);
    },
  };
}

function whyNot({ transfer }: Zone, action: ZoneAction): string | null {
  if (action === "notify" && transfer.notify.length === 0 && transfer.notifyNs === undefined)
    return "the zone has no servers in `notify`";
  const asks = action === "refresh" || action === "retransfer";
  return asks && transfer.primaries.length === 0 ? "the zone has no primaries" : null;
}

/** A flush writes absolute names, which no other zone could load or include. */
function whyShared({ core, filesRead }: Loop, { apex, file }: Zone): string | null {
  const own = realPath(file);
  for (const { zone } of core.zones.values()) {
    if (zone.apex === apex || zone.forward !== undefined) continue;
    const read = filesRead.zones.get(zone.apex)?.map((one) => one.file) ?? [];
    if ([...new Set([zone.file, ...read])].some((one) => realPath(one) === own)) {
      return `${file} is also used by the zone ${zone.apex}; give ${apex} a file of its own`;
    }
  }
  return null;
}

/** Without symbolic links; a path that leads nowhere stays as it is. */
function realPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return path;
  }
}

/**
 * The file beside the configuration of this machine, if it was edited after a revision brought the zone.
 * An older one is only left over: the revision may have been applied on another machine.
 */
async function editedCopy(
  { configFile, stateFolder }: ZoneActionsOptions,
  { file }: Zone,
): Promise<string | null> {
  const path = relative(join(stateFolder, SHARED_FOLDER), file);
  if (!isInside(path)) return null;
  const own = join(dirname(configFile), path);
  try {
    if ((await stat(own)).mtimeMs <= (await stat(file)).mtimeMs) return null;
    return (await readFile(own)).equals(await readFile(file)) ? null : own;
  } catch {
    return null;
  }
}
