// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the conversions that are transactions of a running server. The old rows are valid until
 * then. Every start loads this file, and the others only if there is work.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../base/common/faults.ts";
import { defineService, type Host, type Service } from "../reconciler/service-host/service.ts";
import type { DesiredState, GeoMap } from "../steering/resource/types.ts";
import { UNKNOWN_DS_FILE } from "./step.ts";

/** The pause after the store has not accepted a conversion. */
const RETRY_MS = 30_000;

/** Such a map named its networks after the rules of its dynamic record. */
const isMapOfOneRecord = ({ id, networks }: GeoMap): boolean =>
  id.startsWith("octodns-") && networks.some(({ name }) => name.startsWith("rule-"));

const isShortage = ({ key }: Fault): boolean => key === "TABLE_FULL" || key === "MEMORY_SHORT";

export const migrationService = defineService("migrations", (host): Service => {
  let desired: DesiredState | null = null;
  let mapIds: readonly string[] = [];
  let wasShort = false;

  const maps = createTask(host, async () =>
    (await import("./dynamic-maps.ts")).shareDynamicMaps(host, wasShort),
  );
  const origins = createTask(host, async () =>
    (await import("./ds-origin.ts")).storeDsOrigins(host, desired!),
  );
  if (existsSync(join(host.stateFolder, UNKNOWN_DS_FILE))) origins.request();

  return {
    configured(_loaded, state) {
      desired = state;
      // The rows may arrive later, as with a copy of a cluster's store.
      const ids = state.maps.filter(isMapOfOneRecord).map(({ id }) => id);
      if (ids.length > 1 && `${ids}` !== `${mapIds}`) maps.request();
      mapIds = ids;
    },
    tick() {
      if (desired === null) return;
      const isShort = mapIds.some((id) => host.loop.core.maps.get(id)?.faults.some(isShortage));
      if (isShort && !wasShort) maps.request();
      wasShort = isShort;

      void maps.runIfDue();
      void origins.runIfDue();
    },
  };
});

/** `convert` resolves with false if it must be repeated. */
function createTask({ now }: Host, convert: () => Promise<boolean>) {
  let dueAt = Number.POSITIVE_INFINITY;
  return {
    request(): void {
      dueAt = 0;
    },
    async runIfDue(): Promise<void> {
      if (now() < dueAt) return;
      dueAt = Number.POSITIVE_INFINITY;
      if (!(await convert())) dueAt = now() + RETRY_MS;
    },
  };
}
