// SPDX-License-Identifier: Apache-2.0
/**
 * The service of the control thread for steering resources: POPs, probes, maps, pools, endpoints,
 * policies and steered names. It merges those of the store into the desired state, and lets
 * features read and change them.
 */

import type { ServiceKey } from "../../runtime/http/view.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { findEndpointsAt } from "../../steering/planning/machines.ts";
import type { ResourceKey, ResourceKind } from "../../steering/resource/overlay/keys.ts";
import type { Staged } from "../../steering/resource/staged.ts";
import type { StoreChanges } from "../desired/store.ts";
import type { Host, Service } from "../service-host/service.ts";
import type { Changes } from "./changes.ts";
import { createLastRows } from "./last-rows.ts";
import { previewRevision } from "./preview.ts";
import { listResourceKeys, type Readable, readResource } from "./read.ts";
import { createStoredSteering } from "./stored.ts";
import type { Resource } from "./types.ts";
import { createUpkeep } from "./upkeep.ts";

export interface Resources extends Service, Changes, Pick<Host, "store"> {
  /** Returns all served resources, or null while they are unknown. */
  served(): Readable | null;
  /**
   * Lists the resources that exist. `parent` limits them to the endpoints of a pool, or the names
   * of a zone.
   */
  list(kind: ResourceKind, parent?: string): Promise<readonly Resource[]>;
  read(key: ResourceKey): Promise<Resource | null>;
  /** Whether a command has forced a state for `pool/endpoint`, which need not exist any more. */
  isForced(endpoint: string): boolean;
  /**
   * Returns the endpoints with this address as `pool/endpoint`, including those from discovery and
   * host names.
   */
  findEndpointsAt(address: string): readonly string[];
  /**
   * Sets the revision that is being rolled out, and returns it with the changes by API applied.
   * Null means that there is none.
   */
  stage(staged: Staged | null): Staged | null;
}

export const resourceService: ServiceKey<Resources> = { name: "resources" };

export function createResourceService(host: Host): Resources {
  const { configuration, loop } = host;
  const stored = createStoredSteering(host);
  const upkeep = createUpkeep(host, stored);
  const lastRows = createLastRows(host.stateFolder, stored.rows);

  // Resolves when the store next delivers steering rows, and is then replaced.
  let nextArrival = Promise.withResolvers<void>();
  let changes: Promise<Changes> | undefined;
  const loadChanges = (): Promise<Changes> => {
    const options = { present: stored.present, nextRows: () => nextArrival.promise };
    changes ??= import("./changes.ts").then(({ createChanges }) => createChanges(host, options));
    return changes;
  };

  const served = (): Readable | null => stored.present()?.merged ?? null;
  const readExisting = (merged: Readable, keys: readonly ResourceKey[]): Resource[] =>
    keys.map((key) => readResource(merged, key)).filter(({ value }) => value !== null);

  // New rows arrive in two steps: `takeRows` before the desired state is composed, and `onStore` after it.
  let hasNewRows = false;
  const takeRows = (rows: StoreChanges): boolean => {
    hasNewRows = stored.take(rows);
    return hasNewRows;
  };
  const onStore = (): void => {
    if (!hasNewRows) return;
    hasNewRows = false;
    nextArrival.resolve();
    nextArrival = Promise.withResolvers();
    // A change such as a drain alters only the plans, and publishes no new steering. An extra tick
    // writes these plans now.
    if (configuration.state.isConfigured && !loop.serving.hasNewSteering())
      loop.feed({ kind: "tick", now: host.now() });
  };

  host.composer.use("steering of the API", { extend: stored.extend, read: takeRows });
  return {
    store: host.store,
    stage: stored.stage,
    configured: upkeep.changed,
    tick() {
      // Retries a store that could not be read. Null reads all rows.
      if (stored.trouble() !== null && takeRows(null)) configuration.apply();
      onStore();
      upkeep.tick();
      lastRows.tick();
    },
    warnings() {
      // If the store itself reports a trouble, that of the rows is left out.
      const trouble = host.store.trouble() ? null : stored.trouble();
      return trouble === null ? [...upkeep.warnings()] : [trouble, ...upkeep.warnings()];
    },
    symptoms() {
      return symptomsFromWarnings("stored-changes", this.warnings!());
    },
    onStore,
    storeLags: stored.lags,
    previewRevision(next) {
      const present = stored.hasRows() ? stored.present() : null;
      if (present === null) return { overridden: [], broken: [] };

      // The new files, with the settings of their zones as they would be after the merge with the changes by API.
      const state = host.storedZones.preview(next.state).state;
      const loaded = configuration.state.loaded.state;
      return previewRevision(present, loaded, { ...next, state });
    },
    close: lastRows.close,
    served,
    isForced: (endpoint) => loop.core.forced.some(({ id }) => id === endpoint),
    findEndpointsAt: (address) => findEndpointsAt(loop.core.desired, address),
    async list(kind, parent) {
      const merged = served();
      if (merged === null) return [];
      return readExisting(merged, [...listResourceKeys(merged, kind, parent)]);
    },
    async read(key) {
      const merged = served();
      return merged === null ? null : (readExisting(merged, [key])[0] ?? null);
    },
    prepare: async (...request) => (await loadChanges()).prepare(...request),
    change: async (...request) => (await loadChanges()).change(...request),
    dryRun: async (...request) => (await loadChanges()).dryRun(...request),
  };
}
