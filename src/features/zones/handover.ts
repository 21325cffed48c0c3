// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the merge of the API's zones with the configuration files (src/state/merge/settings).
 *
 * If the files take a zone over without being an export of it, that waits until the zone is served from them, and for good
 * if they make a primary a secondary or a forwarded zone. So a mistake in the files can be undone, and the zone returns
 * complete.
 */

import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Write } from "../../state/store/transaction.ts";

/** The pause after a failed commit, as on a follower or without a majority. Milliseconds. */
const RETRY_MS = 10_000;

/** Returns a function to call periodically. It starts a transaction if there is anything to store. */
export function createHandover(host: Host): () => void {
  const { storedZones, store, configuration, data, log, now } = host;
  let nextTryAtMs = 0;

  // The last good configuration may be older than the rows.
  const listWrites = () =>
    configuration.state.isRefused || !storedZones.isUsed() ? [] : listMergeWrites(host);

  const commit = async (): Promise<void> => {
    nextTryAtMs = Number.POSITIVE_INFINITY;
    let zones: readonly string[] = [];
    let overridden: readonly string[] = [];
    const result = await store.commit(() => {
      const writes = listWrites();
      if (writes.length === 0) return { declined: null };

      zones = [...new Set(writes.map(({ key }) => key))].filter((key) =>
        storedZones.unsettled.has(key),
      );
      overridden = zones.flatMap((apex) => storedZones.unsettled.get(apex)!.overridden);
      const revision = data.node.cluster && { revision: configuration.state.loaded.revision ?? 0 };
      return { transaction: { reads: [], writes, isIndivisible: true, ...revision } };
    });
    nextTryAtMs = result.kind === "unavailable" ? now() + RETRY_MS : 0;
    if (result.kind !== "done" || zones.length === 0) return;

    const fields = { count: zones.length, zones: zones.slice(0, 20) };
    log.warn(
      fields,
      "the configuration files took over, changed or released zones that were created by API",
    );
    for (const line of overridden) log.warn(line);
  };

  return () => {
    if (now() >= nextTryAtMs && listWrites().length > 0) void commit();
  };
}

/** Puts what the merge has yet to store in front of the writes of a request, which were planned on top of it. */
export function withMergeWrites(host: Host, writes: readonly Write[]): readonly Write[] {
  const own = new Set(
    writes.flatMap((write) =>
      write.kind === "put" && write.scope === ZONES_SCOPE ? write.key : [],
    ),
  );
  if (own.size === 0) return writes;

  const pending = listMergeWrites(host).filter(
    ({ scope, key }) => scope !== ZONES_SCOPE || !own.has(key),
  );
  return pending.length === 0 ? writes : [...pending, ...writes];
}

function listMergeWrites({ storedZones, loop, configuration }: Host) {
  if (!configuration.state.isConfigured) return [];

  // This brings `storedZones` up to date with the files in force.
  configuration.desired();
  return storedZones.listMergeWrites((apex) => {
    const zone = loop.core.zones.get(apex)?.zone;
    return zone !== undefined && !zone.isFromApi && loop.serving.ofZone(apex).kind === "served";
  });
}
