// SPDX-License-Identifier: Apache-2.0
/**
 * Hands a zone that was created by API over to the configuration files. Once the files name the
 * zone and its zone file is served, its row in the store is updated, so that removing the zone from
 * the files then removes it for good. `storedZones.unsettled` holds the rows that have yet to be
 * written; src/state/merge/settings/exported-zones.ts has the rules.
 *
 * Until then the stored settings are kept, and also while the files turn a zone with records into a
 * secondary or a forwarded zone. So a mistake in the files can be undone, and the zone returns
 * complete.
 */

import { putStoredZone } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";

const BATCH_MAX = 2000;
/** The pause after a failed commit, as on a follower or without a majority. Milliseconds. */
const RETRY_MS = 10_000;

/** Returns a function to call periodically. It starts a transaction if any zone is due. */
export function createHandover(host: Host): () => void {
  const { storedZones, store, configuration, data, log, now } = host;
  let nextTryAtMs = 0;

  const commitDueZones = async (): Promise<void> => {
    nextTryAtMs = Number.POSITIVE_INFINITY;
    let zones: readonly string[] = [];
    let overridden: readonly string[] = [];

    const result = await store.commit(() => {
      zones = listDueZones(host);
      if (zones.length === 0) return { declined: null };

      overridden = zones.flatMap(storedZones.overriddenOf);
      const writes = zones.map((apex) => putStoredZone(apex, storedZones.unsettled.get(apex)!));
      const revision = data.node.cluster
        ? { revision: configuration.state.loaded.revision ?? 0 }
        : {};
      return {
        transaction: { reads: [], writes, ...revision },
      };
    });

    nextTryAtMs = result.kind === "unavailable" ? now() + RETRY_MS : 0;
    if (result.kind !== "done") return;

    const fields = { count: zones.length, zones: zones.slice(0, 20) };
    log.warn(
      fields,
      "the configuration files took over, changed or released zones that were created by API",
    );
    for (const line of overridden) log.warn(line);
  };

  return () => {
    if (storedZones.unsettled.size > 0 && now() >= nextTryAtMs && listDueZones(host).length > 0)
      void commitDueZones();
  };
}

/**
 * Lists the zones whose new row can be written. A zone that the files take over is due only when it
 * is served from them.
 */
function listDueZones({ storedZones, loop, configuration }: Host): readonly string[] {
  // The last good configuration may be older than the rows.
  if (!configuration.state.isConfigured || configuration.state.isRefused) return [];

  const desired = configuration.desired();
  const isDue = (apex: string): boolean => {
    const zone = findZoneByApex(desired, apex);
    if (zone === undefined || zone.isFromApi) return true;
    const record = loop.core.zones.get(apex);
    return (
      record !== undefined && !record.zone.isFromApi && loop.serving.ofZone(apex).kind === "served"
    );
  };

  return [...storedZones.unsettled.keys().filter(isDue).take(BATCH_MAX)];
}
