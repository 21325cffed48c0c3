// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the DNSSEC checks of `azimuth check` on the zones that were edited on a running server. The
 * checks need the compiled zone, so the zones are noted at the edit, and checked once they are
 * served.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { Loop } from "../jobs/loop.ts";
import { isSigned, listSignedZonesToCheck, withChildren } from "../review/signed-zones.ts";
import { findSigningFaults, openServedSource } from "../review/signing.ts";
import { createZoneTree } from "../review/zone-tree.ts";

/** Finds the child zones of a zone. All reviews of this thread share it. */
export const childZones = createZoneTree();

export function createSigningReview(loop: () => Loop) {
  const uncheckedZones = new Set<string>();
  /** The findings of the last check, by apex. Zones without findings have no entry. */
  const findings = new Map<string, readonly Fault[]>();

  return {
    configured(before: DesiredState, state: DesiredState, changes: ListChanges<Zone>): void {
      for (const apex of listSignedZonesToCheck(before, state, changes)) uncheckedZones.add(apex);
    },
    edited(apex: string): void {
      if (isSigned(findZoneByApex(loop().core.desired, apex))) uncheckedZones.add(apex);
    },
    isDue: (): boolean => uncheckedZones.size > 0,
    /**
     * Checks the noted zones, and returns their former and their present findings. Call it once
     * these zones are served.
     */
    async take(): Promise<Record<"before" | "after", readonly Fault[]>> {
      const apexes = [...uncheckedZones];
      if (apexes.length === 0) return { before: [], after: [] };

      uncheckedZones.clear();
      const { core, publisher, signing } = loop();
      const { views, directory } = publisher.image;

      const before = apexes.flatMap((apex) => findings.get(apex) ?? []);
      const after = apexes.flatMap((apex) => {
        findings.delete(apex);
        const zone = findZoneByApex(core.desired, apex);
        if (!isSigned(zone)) return [];

        const zoneFindings = findSigningFaults(
          withChildren(core.desired, zone, childZones),
          openServedSource(views, directory?.ref ?? 0, apex),
          { file: zone.file, line: 0, column: 0 },
        );

        zoneFindings.push(...signing.listWarnings(apex));
        if (zoneFindings.length > 0) findings.set(apex, zoneFindings);
        return zoneFindings;
      });

      return { before, after };
    },
  };
}
