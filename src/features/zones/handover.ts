// SPDX-License-Identifier: Apache-2.0
/**
 * Hands a zone of the API over to the files for good, once they name it and its file is served. Its
 * settings are deleted then, so that removing it from the files removes it.
 *
 * Until then, and while the files make a secondary or a forwarded zone of a zone with records, the
 * settings stay: a mistake in the files can be taken back, and the zone returns whole.
 */

import { encodeStoredZone, ZONES_SCOPE } from "../../desired/stored-zones.ts";
import type { Host } from "../../host/service.ts";
import { hasOwnFile } from "../../resource/roles.ts";
import { hasPrimaries } from "../../resource/zone-settings.ts";
import type { Write } from "../../store/transaction.ts";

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
    const result = await store.commit(() => {
      zones = dueZones(host);
      if (zones.length === 0) return { declined: null };
      const revision = data.node.cluster
        ? { revision: configuration.state.loaded.revision ?? 0 }
        : {};
      return {
        transaction: { reads: [], writes: zones.map((apex) => writeOf(host, apex)), ...revision },
      };
    });
    nextAt = result.kind === "unavailable" ? now() + RETRY_MS : 0;
    if (result.kind !== "done") return;
    const fields = { count: zones.length, zones: zones.slice(0, 20) };
    log.warn(fields, "the files have taken over zones of the API, whose settings are now theirs");
  };
  return () => {
    if (storedZones.shadowed.size > 0 && now() >= nextAt && dueZones(host).length > 0) void run();
  };
}

function dueZones({ storedZones, loop }: Host): readonly string[] {
  const due: string[] = [];
  for (const apex of storedZones.shadowed) {
    const record = loop.core.zones.get(apex);
    const settings = storedZones.rowOf(apex)?.settings;
    if (!record || !settings || record.zone.isFromApi) continue;
    if (loop.serving.ofZone(apex).kind !== "served") continue;
    if (hasOwnFile(record.zone) || hasPrimaries(settings)) due.push(apex);
    if (due.length === BATCH_MAX) break;
  }
  return due;
}

function writeOf({ storedZones }: Host, apex: string): Write {
  const { attributes } = storedZones.rowOf(apex)!;
  const isEmpty = Object.keys(attributes).length === 0;
  const value = isEmpty ? null : encodeStoredZone({ settings: null, attributes });
  return { kind: "put", scope: ZONES_SCOPE, key: apex, value };
}
