// SPDX-License-Identifier: Apache-2.0
/** Gives edited zones the findings of `check` about signing, which need the compiled zone and its settings. */
import type { Fault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import { concernedZones, isSigned, withChildren } from "../review/signed-zones.ts";
import { servedSource, signingFindings } from "../review/signing.ts";
import { createZoneTree } from "../review/zone-tree.ts";

/** One tree for all reviews of this thread. */
export const childZones = createZoneTree();

export function createSigningReview(loop: () => Loop) {
  const due = new Set<string>();
  /** By apex, of the zones that had any at their last check. */
  const findings = new Map<string, readonly Fault[]>();
  return {
    configured(before: DesiredState, state: DesiredState, changes: ListChanges<Zone>): void {
      for (const apex of concernedZones(before, state, changes)) due.add(apex);
    },
    edited(apex: string): void {
      if (isSigned(zoneAt(loop().core.desired, apex))) due.add(apex);
    },
    isDue: (): boolean => due.size > 0,
    /** To be called when these zones are served. */
    async take(): Promise<Record<"before" | "after", readonly Fault[]>> {
      const apexes = [...due];
      if (apexes.length === 0) return { before: [], after: [] };
      due.clear();
      const { core, publisher, signing } = loop();
      const { views, directory } = publisher.image;
      const before = apexes.flatMap((apex) => findings.get(apex) ?? []);
      const after = apexes.flatMap((apex) => {
        findings.delete(apex);
        const zone = zoneAt(core.desired, apex);
        if (!isSigned(zone)) return [];
        const found = signingFindings(
          withChildren(core.desired, zone, childZones),
          servedSource(views, directory?.ref ?? 0, apex),
          { file: zone.file, line: 0, column: 0 },
        );
        found.push(...signing.listWarnings(apex));
        if (found.length > 0) findings.set(apex, found);
        return found;
      });
      return { before, after };
    },
  };
}
