// SPDX-License-Identifier: Apache-2.0
/** Gives edited zones the findings of `check` about signing, which need the compiled zone and its settings. */
import { type Fault, fault } from "../base/faults.ts";
import type { Loop } from "../loop/loop.ts";
import { parentOf, zoneAbove, zoneAt } from "../resource/changes.ts";
import type { DesiredState, Zone } from "../resource/types.ts";

/** Findings that are remembered, so that each is reported once. */
const REPORTED_MAX = 10_000;

const isSigned = (zone: Zone | undefined): boolean => typeof zone?.dnssec === "object";

export function createSigningReview(loop: () => Loop) {
  let due = new Set<string>();
  const reported = new Set<string>();
  return {
    configured(before: DesiredState, state: DesiredState, put: readonly Zone[]): void {
      for (const zone of put) {
        const isNew = zoneAt(before, zone.apex) === undefined;
        if (isSigned(zone) || (isNew && isSigned(zoneAbove(state, parentOf(zone.apex)))))
          due.add(zone.apex);
      }
    },
    edited(apex: string): void {
      if (isSigned(zoneAt(loop().core.desired, apex))) due.add(apex);
    },
    isDue: (): boolean => due.size > 0,
    /** To be called when these zones are served. */
    async take(): Promise<Fault[]> {
      const wanted = due;
      if (wanted.size === 0) return [];
      due = new Set();
      const { signingFindings } = await import("../review/signing.ts");
      const { core, publisher } = loop();
      const found = signingFindings(publisher.image, core.desired, (apex) => wanted.has(apex));
      const fresh = [...found.filter(([, , detail]) => !reported.has(detail))];
      if (reported.size > REPORTED_MAX) reported.clear();
      for (const [, , detail] of fresh) reported.add(detail);
      return fresh.map(([{ file }, key, detail]) =>
        fault(key, { file, line: 0, column: 0 }, detail),
      );
    },
  };
}
