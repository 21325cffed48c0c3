// SPDX-License-Identifier: Apache-2.0
/**
 * Has the rows of zones follow the files. A zone of the API is handed over to them once they name it and its
 * file is served, so that removing it there removes it. src/state/merge/settings/exported-zones.ts has the rules.
 *
 * Until then, and while the files make a secondary or a forwarded zone of a zone with records, the
 * settings stay: a mistake in the files can be taken back, and the zone returns whole.
 */

import { putStoredZone } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { zoneAt } from "../../steering/resource/changes.ts";

/** Zones of one transaction. */
const BATCH_MAX = 2000;
/** After a failure, as on a follower or without a majority. Milliseconds. */
const RETRY_MS = 10_000;

/** The function is to be called now and then. */
export function createHandover(host: Host): () => void {
  const { storedZones, store, configuration, data, log, now } = host;
  let nextAt = 0;
  const run = async (): Promise<void> => {
    nextAt = Number.POSITIVE_INFINITY;
    let zones: readonly string[] = [];
    let overridden: readonly string[] = [];
    const result = await store.commit(() => {
      zones = dueZones(host);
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
    nextAt = result.kind === "unavailable" ? now() + RETRY_MS : 0;
    if (result.kind !== "done") return;
    const fields = { count: zones.length, zones: zones.slice(0, 20) };
    log.warn(
      fields,
      "the configuration files took over, changed or released zones that were created by API",
    );
    for (const line of overridden) log.warn(line);
  };
  return () => {
    if (storedZones.unsettled.size > 0 && now() >= nextAt && dueZones(host).length > 0) void run();
  };
}

function dueZones({ storedZones, loop, configuration }: Host): readonly string[] {
  // The last good configuration may be older than the rows.
  if (!configuration.state.isConfigured || configuration.state.isRefused) return [];
  const desired = configuration.desired();
  const isDue = (apex: string): boolean => {
    const zone = zoneAt(desired, apex);
    if (zone === undefined || zone.isFromApi) return true;
    const record = loop.core.zones.get(apex);
    return (
      record !== undefined && !record.zone.isFromApi && loop.serving.ofZone(apex).kind === "served"
    );
  };
  return [...storedZones.unsettled.keys().filter(isDue).take(BATCH_MAX)];
}
