// SPDX-License-Identifier: Apache-2.0
/** Other settings, such as `dnssec: on`, may have a zone compiled or signed again although no record has changed. */

import type { StoreChanges } from "../../reconciler/desired/store.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Lag } from "../../state/store/progress.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";

/** Each report goes to all servers. More zones at once come from an export, for which no request waits. */
const FOLLOWED_MAX = 100;
/** Keys may never come, which the zone's own status reports. Milliseconds. */
const KEYS_MS = 10_000;

/** Not that of the records, whose changes need not wait for it. */
export const settingsScope = (apex: string): string => `settings ${apex}`;

export function createSettingsLags({ loop, now }: Pick<Host, "loop" | "now">) {
  /** By apex. `since`: the version of its row. */
  const changed = new Map<string, { readonly since: number; readonly atMs: number }>();
  const isComing = (apex: string, atMs: number): boolean => {
    const { core, signing, serving } = loop;
    const record = core.zones.get(apex);
    if (record === undefined) return false;
    const isUnsigned =
      isToBeSigned(record.zone) && !signing.factsOf(apex) && !signing.faultOf(apex);
    if (isUnsigned && now() < atMs + KEYS_MS) return true;
    // Jobs alone may be those of changed records, and need not end.
    return isUnsigned ? serving.ofZone(apex).kind === "pending" : serving.awaitsVersion(apex);
  };
  return {
    note(changes: StoreChanges): void {
      for (const { scope, key, version } of changes ?? []) {
        if (scope !== ZONES_SCOPE || changed.has(key) || changed.size === FOLLOWED_MAX) continue;
        if (loop.core.zones.get(key)?.inForce) changed.set(key, { since: version, atMs: now() });
      }
    },
    list(): Lag[] {
      for (const [apex, { atMs }] of changed) if (!isComing(apex, atMs)) changed.delete(apex);
      return Array.from(changed, ([apex, { since }]) => ({ scope: settingsScope(apex), since }));
    },
  };
}
