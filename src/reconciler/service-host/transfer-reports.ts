// SPDX-License-Identifier: Apache-2.0
/**
 * Handles, in the control thread, the reports and requests of the transfer thread: a secondary zone
 * was saved or has expired, a zone is to be checked, and so on.
 */

import { sameOctets } from "../../base/common/octets.ts";
import type { ReceivedEdit } from "../../runtime/dataplane/transfer-link.ts";
import { readSavedStamp } from "../../state/store/saved-zones.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { TransferHandlers, TransferNotice } from "../desired/transfer.ts";
import type { Loop } from "../jobs/loop.ts";
import type { Host } from "./service.ts";
import { waitUntil } from "./settled.ts";

/** How long an IXFR waits for the version that it builds on to be served. After that, the whole zone is transferred. */
const SERVED_MS_MAX = 10_000;

/**
 * `targets` is called for each report, because the loop, services and store are created after these
 * handlers. `onNeeded` is called when there is work but no transfer thread.
 */
export function createTransferHandlers(
  targets: () => Pick<Host, "loop" | "services" | "store">,
  now: () => number,
  onNeeded: () => void,
): TransferHandlers {
  return {
    onReport(report) {
      const { loop, services, store } = targets();
      if (report.kind === "store-writing") return loop.editAhead(report.rows);
      if (report.kind === "store-changed") return store.poll();
      services.onTransfer(report);
      feedReport(loop, report, now());
    },
    check(apex, version) {
      const { loop } = targets();
      const zone = loop.core.zones.get(apex)?.zone;
      return zone === undefined ? null : loop.check(zone, version);
    },
    basisOf: (apex) => targets().loop.rows.basisOf(apex),
    async isServed(apex) {
      const { core, serving } = targets().loop;
      const getServingKind = () => serving.ofZone(apex).kind;
      await waitUntil(() => getServingKind() !== "pending", { ms: SERVED_MS_MAX, ref: false });
      return getServingKind() === "served" && core.zones.has(apex);
    },
    onNeeded,
  };
}

function feedReport(loop: Loop, report: TransferNotice, now: number): void {
  const compile = (zones: readonly string[]): void =>
    loop.feed({ kind: "files-changed", now, zones, maps: [] });

  switch (report.kind) {
    /** The status of the secondary zones. */
    case "secondaries":
      for (const apex of report.removed) loop.setUnsaved(apex, null);
      for (const { apex, expired, confirmedAt } of report.list) {
        // The expiry is repeated here, because its own report may have been lost in a restart of
        // either thread. It is unknown for a zone that has not expired, and that no primary has
        // confirmed. Despite its name, the event also reports that a zone has not expired.
        const isKnown = expired || confirmedAt !== null;
        if (isKnown) loop.feed({ kind: "zone-expired", now, apex, expired });
      }
      break;
    case "zones-saved":
      for (const apex of report.apexes) loop.setUnsaved(apex, null);
      loop.loadSaved(
        report.apexes.filter((apex) => !isLoaded(loop, apex)),
        report.pack,
      );
      break;
    case "zone-unsaved":
      loop.setUnsaved(report.apex, report.version);
      compile([report.apex]);
      break;
    case "zone-edited":
      if (!applyReceivedEdit(loop, report.apex, report.edit)) compile([report.apex]);
      break;
    case "receiving-large":
      loop.expectLarge();
      break;
    case "zone-expired":
      loop.feed({ kind: "zone-expired", now, apex: report.apex, expired: report.expired });
  }
}

/** Whether the saved version is already loaded, as one that was compiled before it could be saved. */
function isLoaded({ core, filesRead }: Loop, apex: string): boolean {
  const [read] = filesRead.zones.get(apex) ?? [];
  // The stamp is "" if no saved version could be read. Two such stamps are equal, but prove nothing.
  if (read === undefined || read.stamp === "") return false;
  const record = core.zones.get(apex);
  return (
    record?.phase === "loaded" && !record.compiling && read.stamp === readSavedStamp(read.file)
  );
}

/**
 * Applies an incremental transfer directly to the served zone. Returns false if the served version
 * is not the one that the edit is based on, or other work on the zone is pending.
 */
function applyReceivedEdit(loop: Loop, apex: string, edit: ReceivedEdit): boolean {
  const { before, built } = edit;
  const record = loop.core.zones.get(apex);
  if (record === undefined || loop.serving.ofZone(apex).kind !== "served") return false;

  // A `strict` zone is refused for warnings too, so it is compiled and checked as a whole.
  const inForce = isSecondary(record.zone) && !record.zone.strict ? loop.inForce(apex) : null;
  if (inForce === null) return false;

  const { header, policies } = inForce;
  // The digests of the records, and of the proofs of non-existence, identify the version.
  if (!sameOctets(header.shardDigests, before.shardDigests)) return false;
  if (!sameOctets(header.denialDigests, before.denialDigests)) return false;

  // The edit comes without the ids of the zone's policies, so it keeps those in force.
  loop.put(apex, { ...edit, built: { ...built, policies } });
  return true;
}
