// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the zones whose changed settings are not served yet, so that the request that changed them
 * can wait. A setting such as `dnssec: on` may need the zone to be compiled or signed again,
 * although no record has changed. Each such zone is reported as a `Lag`: a scope of the store, and
 * the first version of it that is not served.
 */

import type { StoreChanges } from "../../reconciler/desired/store.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Lag } from "../../state/store/progress.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";

/**
 * The most zones that are tracked, because the lags are sent to all servers. More zones change at
 * once only in an export, for which no request waits.
 */
const TRACKED_MAX = 100;
/**
 * How long a zone waits for its signing keys. They may never come, which the zone's status then
 * reports. Milliseconds.
 */
const KEYS_WAIT_MS = 10_000;

/**
 * The scope for the settings of a zone. It differs from that of its records, so that a change of
 * records need not wait for the settings.
 */
export const settingsScope = (apex: string): string => `settings ${apex}`;

export function createSettingsLags({ loop, now }: Pick<Host, "loop" | "now">) {
  /** The tracked zones by apex: the version of the changed row, and the time of the change. */
  const changed = new Map<string, { readonly since: number; readonly atMs: number }>();

  const isStillPending = (apex: string, atMs: number): boolean => {
    const { core, signing, serving } = loop;
    const record = core.zones.get(apex);
    if (record === undefined) return false;

    const isUnsigned =
      isToBeSigned(record.zone) && !signing.factsOf(apex) && !signing.faultOf(apex);
    if (isUnsigned && now() < atMs + KEYS_WAIT_MS) return true;
    // A running job alone does not count: it may belong to changed records, and such jobs may never
    // stop.
    return isUnsigned ? serving.ofZone(apex).kind === "pending" : serving.awaitsVersion(apex);
  };

  return {
    note(changes: StoreChanges): void {
      for (const { scope, key, version } of changes ?? []) {
        if (scope !== ZONES_SCOPE || changed.has(key) || changed.size === TRACKED_MAX) continue;
        if (loop.core.zones.get(key)?.inForce) changed.set(key, { since: version, atMs: now() });
      }
    },
    list(): Lag[] {
      for (const [apex, { atMs }] of changed) if (!isStillPending(apex, atMs)) changed.delete(apex);
      return Array.from(changed, ([apex, { since }]) => ({ scope: settingsScope(apex), since }));
    },
  };
}
