// SPDX-License-Identifier: Apache-2.0
/** Waits until a requested change is compiled and published, and reports the result of a reload. */

import { setTimeout as pause } from "node:timers/promises";
import { errorsOf, type Fault } from "../base/faults.ts";
import { listText } from "../base/list-text.ts";
import type { ReloadResult } from "../documents/documents.ts";
import type { Loop } from "../job-loop/loop.ts";
import type { EditReview } from "../live-review/edits.ts";
import { isCompiling } from "../reconcile/publication.ts";
import { errorsOfAll } from "../reconcile/serving.ts";
import { isAwaited, type ZoneRecord } from "../reconcile/state.ts";
import type { ChangedFiles } from "../reload/changed-files.ts";
import { type Configuration, NEEDS_RESTART } from "../reload/configuration.ts";
import { changedMembers, hasLargeFolders } from "../reload/large-folders.ts";
import { replacesSignatures } from "../resource/signing.ts";
import {
  faultLine,
  JOINING,
  keylessLines,
  ONLY_SAVED,
  STILL_COMPILING,
} from "../runtime-config/unserved-text.ts";

/** How long an order may take before the reply says that it is still running. Milliseconds. */
export const ORDER_WAIT_MS = 30_000;
/** A store that cannot be written must not delay a reload for long. Milliseconds. */
const MERGE_WAIT_MS = 2000;
const POLL_MS = { min: 10, max: 500 };

/** False if it does not hold in time. Without `ref` the wait keeps no stopped thread alive. */
export async function waitUntil(
  holds: () => boolean,
  { ms = ORDER_WAIT_MS, ref = true } = {},
): Promise<boolean> {
  const begunAt = performance.now();
  while (!holds()) {
    const waitedMs = performance.now() - begunAt;
    if (waitedMs >= ms) return false;
    await pause(Math.min(POLL_MS.max, Math.max(POLL_MS.min, waitedMs / 50)), null, { ref });
  }
  return true;
}

interface Reloading {
  readonly configuration: Pick<Configuration, "state" | "reload">;
  readonly files: Pick<ChangedFiles, "check" | "isChecking">;
  readonly loop: Pick<Loop, "core" | "serving" | "signing" | "overridden" | "rows">;
  readonly review: Pick<EditReview, "take">;
}

/** Reads all files again. The result is `ok` only if all of them are served. */
export async function reloadAll({
  configuration,
  files,
  loop,
  review,
}: Reloading): Promise<ReloadResult> {
  const { state } = configuration;
  const { core } = loop;
  const members = hasLargeFolders(state.loaded) ? await changedMembers(state.loaded) : null;
  const isGood = configuration.reload(true, members);
  // The watcher cannot tell whether a job that runs now has read a file before or after its edit.
  const wasCompiling = isCompiling(core);
  files.check();
  if (!isGood) return { ok: false, inForce: false, reasons: state.faults.map(faultLine) };
  if (state.isHeld) return { ok: false, inForce: false, reasons: [JOINING] };
  if (!state.isConfigured) return { ok: false, inForce: false, reasons: [ONLY_SAVED] };
  // Another reload may replace these meanwhile.
  const { loaded, faults, credentialFaults, unapplied } = state;
  const isSettled = (): boolean => {
    if (files.isChecking()) return false;
    const awaited = loop.serving.awaited();
    // In a cluster the report of the revision waits for keys: no signer makes any before this has ended.
    return awaited === null || (awaited === "keys" && Boolean(loaded.node.cluster));
  };
  let isDone = await waitUntil(isSettled);
  if (isDone && wasCompiling) {
    files.check();
    isDone = await waitUntil(isSettled);
  }
  // Storing a merge reads the file again. After the reply, that could load half of a script's next edit.
  const isMerged = (): boolean => loop.rows.unsettled.size + loop.rows.rebasing.size === 0;
  if (isDone && loaded.node.watch === false && !loaded.node.cluster)
    await waitUntil(() => isMerged() && isSettled(), { ms: MERGE_WAIT_MS });
  const isEmpty = ({ zone: { apex }, faults, phase }: ZoneRecord): boolean =>
    phase !== "expired" && faults.length > 0 && isAwaited(core, { apex, faults });
  const isOfFiles = (record: ZoneRecord): boolean =>
    !record.zone.isFromApi && !isEmpty(record) && !hasOldSignatures(record);
  const errors = errorsOf([...faults, ...credentialFaults, ...errorsOfAll(core, isOfFiles)]);
  const empty = [...core.zones.faulty.values()].filter(
    (one) => !one.inForce && !one.zone.isFromApi && isEmpty(one),
  );
  const keyless = loaded.node.cluster ? [] : keylessLines(loop.signing.keys);
  const reasons = [...(isDone ? [] : [STILL_COMPILING]), ...keyless, ...errors.map(faultLine)];
  const warnings = [
    ...(unapplied.length === 0 ? [] : [`${unapplied.join(", ")}: ${NEEDS_RESTART}`]),
    ...(empty.length === 0
      ? []
      : [`secondary zones that wait for their first transfer: ${empty.length}`]),
    ...resignedLater(core),
    ...(await review.take()),
    ...takeOverridden(loop),
    ...revisionNotes(loaded.revision, faults),
  ];
  // A zone that the table refuses is like one with errors: the rest is served.
  const isHeld = loop.serving.hasNewSteering() || loop.serving.leaving.size > 0;
  const inForce = core.refusal.length === 0 || !isHeld;
  return { ok: reasons.length === 0, inForce, reasons, warnings };
}

const NAMED_MAX = 20;

/** `replaceSignatures` takes effect with a transfer, and a reload waits for none. */
function hasOldSignatures({ zone, faults }: Pick<ZoneRecord, "zone" | "faults">): boolean {
  const errors = errorsOf(faults);
  return (
    replacesSignatures(zone) &&
    errors.length > 0 &&
    errors.every(({ key }) => key === "DNSSEC_SOURCE_SIGNED")
  );
}

function resignedLater({ zones, signingFaults }: Loop["core"]): string[] {
  // A version that was served before its signing began has no faults of its own.
  const served = [...signingFaults].flatMap(([apex, fault]) => {
    const zone = zones.get(apex)?.zone;
    return zone ? { zone, faults: [fault] } : [];
  });
  const found = [...zones.unsettled.values(), ...served].filter(hasOldSignatures);
  const apexes = [...new Set(found.map(({ zone }) => zone.apex))];
  const note = "the signatures of the primary are replaced after the next transfer";
  return apexes.length === 0 ? [] : [`${listText(apexes, NAMED_MAX)}: ${note}`];
}

function takeOverridden({ overridden }: Reloading["loop"]): string[] {
  const all = [...overridden.values()].flat();
  overridden.clear();
  return all.length === 0
    ? []
    : [`The files override changes made at run time: ${listText(all, NAMED_MAX)}`];
}

/** In a cluster an operator may expect more of a reload than it does. */
function revisionNotes(revision: number | undefined, faults: readonly Fault[]): string[] {
  if (revision === undefined) return [];
  const differing = faults.find(({ key }) => key === "CONFIG_SHARED")?.place.file;
  return [
    `Zones and steering are those of revision ${revision}. Edits of them come into force by \`azimuth apply\`.`,
    ...(differing === undefined ? [] : [`${differing} differs from that revision.`]),
  ];
}
