// SPDX-License-Identifier: Apache-2.0
/**
 * The service of the PowerDNS API. It gives the routes access to the host: the table, the store and
 * other services. It also removes the steering of dynamic records when their zone is deleted, and
 * starts the migration of old maps (earlier-maps.ts).
 */
import type { Fault } from "../../base/common/faults.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { GeoMap } from "../../steering/resource/types.ts";

export interface DialectService extends Service {
  readonly host: Host;
}

/** The pause after the store has not accepted the migration. Milliseconds. */
const RETRY_MS = 30_000;

/** Release 0.5.0 and those before it named the networks of a dynamic record after its rules. */
const isEarlierMap = ({ id, networks }: GeoMap): boolean =>
  id.startsWith("octodns-") && networks.some(({ name }) => name.startsWith("rule-"));

const isShortage = ({ key }: Fault): boolean => key === "TABLE_FULL" || key === "MEMORY_SHORT";

export const service = defineService("powerdns", (host): DialectService => {
  let earlierIds: readonly string[] = [];
  let wasShort = false;
  let dueAt = Number.POSITIVE_INFINITY;

  const shareMaps = async (): Promise<void> => {
    dueAt = Number.POSITIVE_INFINITY;
    const isDone = await (await import("./earlier-maps.ts")).shareEarlierMaps(host, wasShort);
    if (!isDone) dueAt = host.now() + RETRY_MS;
  };

  return {
    host,
    rowsOfDeletion: async (apex) => (await import("./steering.ts")).rowsOfDeletion(host, apex),
    configured(_loaded, { maps }) {
      // In a cluster of mixed versions, more old maps may appear at any time.
      const ids = maps.filter(isEarlierMap).map(({ id }) => id);
      if (ids.length > 1 && `${ids}` !== `${earlierIds}`) dueAt = 0;
      earlierIds = ids;
    },
    tick() {
      const isShort = earlierIds.some((id) => host.loop.core.maps.get(id)?.faults.some(isShortage));
      if (isShort && !wasShort) dueAt = 0;
      wasShort = isShort;
      if (host.now() >= dueAt) void shareMaps();
    },
  };
});
