// SPDX-License-Identifier: Apache-2.0
/** Steering resources in the control thread: adds those of the store to the desired state, reads and changes them. */

import type { ServiceKey } from "../../runtime/http/view.ts";
import { warned } from "../../state/documents/symptom.ts";
import { createOverridesAfterExport } from "../../state/merge/steering/after-export.ts";
import { findEndpointsAt } from "../../steering/planning/machines.ts";
import type { ResourceKey, ResourceKind } from "../../steering/resource/overlay/keys.ts";
import type { Staged } from "../../steering/resource/staged.ts";
import { writtenRows } from "../../steering/resource/written.ts";
import type { StoreChanges } from "../desired/store.ts";
import type { Host, Service } from "../service-host/service.ts";
import type { Changes } from "./changes.ts";
import { createLastRows } from "./last-rows.ts";
import { previewRevision } from "./preview.ts";
import { keysIn, type Readable, resourceIn } from "./read.ts";
import { createStored } from "./stored.ts";
import type { Resource } from "./types.ts";
import { createUpkeep } from "./upkeep.ts";

export interface Resources extends Service, Changes, Pick<Host, "store"> {
  /** All that is served, or null while that is not known. */
  served(): Readable | null;
  /** Those that exist. `parent`: only the endpoints of a pool, or the names of a zone. */
  list(kind: ResourceKind, parent?: string): Promise<readonly Resource[]>;
  read(key: ResourceKey): Promise<Resource | null>;
  /** Whether a command has forced a state for `pool/endpoint`, which need not exist any more. */
  isForced(endpoint: string): boolean;
  /** Also those from sources and host names, as `pool/endpoint`. */
  findEndpointsAt(address: string): readonly string[];
  /** A staged revision with the overrides; null if there is none any more. */
  stage(staged: Staged | null): Staged | null;
}

export const resourceService: ServiceKey<Resources> = { name: "resources" };

export function createResourceService(host: Host): Resources {
  const { configuration, loop } = host;
  const stored = createStored(host);
  const upkeep = createUpkeep(host, stored);
  const lastRows = createLastRows(host.stateFolder, stored.rows);
  const stop = new AbortController();
  let arrival = Promise.withResolvers<void>();
  let changes: Promise<Changes> | undefined;
  const own = (): Promise<Changes> => {
    const options = { present: stored.present, nextRows: () => arrival.promise, stop: stop.signal };
    changes ??= import("./changes.ts").then(({ createChanges }) => createChanges(host, options));
    return changes;
  };
  const served = (): Readable | null => stored.present()?.merged ?? null;
  const existing = (merged: Readable, keys: readonly ResourceKey[]): Resource[] =>
    keys.map((key) => resourceIn(merged, key)).filter(({ value }) => value !== null);
  let hasNews = false;
  const read = (rows: StoreChanges): boolean => (hasNews = stored.take(rows));
  const onStore = (): void => {
    if (!hasNews) return;
    hasNews = false;
    arrival.resolve();
    arrival = Promise.withResolvers();
    // A drain changes plans alone, which would wait for the next tick.
    if (configuration.state.isConfigured && !loop.serving.hasNewSteering())
      loop.feed({ kind: "tick", now: host.now() });
  };
  host.composer.use("steering of the API", { extend: stored.extend, read });
  return {
    store: host.store,
    stage: stored.stage,
    configured: upkeep.changed,
    tick() {
      if (stored.trouble() !== null && read(null)) configuration.apply();
      onStore();
      upkeep.tick();
      lastRows.tick();
    },
    warnings: () =>
      [(host.store.trouble() ? null : stored.trouble()) ?? [], upkeep.warnings()].flat(),
    symptoms() {
      return warned("stored-changes", this.warnings!());
    },
    onStore,
    storeLags: stored.lags,
    previewRevision(next) {
      const mayHaveRows = stored.hasRows() || next.state.exportPoint !== undefined;
      const present = mayHaveRows ? stored.present() : null;
      if (present === null) return { overridden: [], broken: [] };
      const beside = createOverridesAfterExport(() => host.store.reader);
      const state = host.storedZones.preview(next.state).state;
      const overrides = beside(present.overrides, { ...state, written: writtenRows(next.raw) });
      const loaded = configuration.state.loaded.state;
      return previewRevision({ ...present, overrides }, loaded, { ...next, state });
    },
    stopping: () => stop.abort(),
    close: lastRows.close,
    served,
    isForced: (endpoint) => loop.core.forced.some(({ id }) => id === endpoint),
    findEndpointsAt: (address) => findEndpointsAt(loop.core.desired, address),
    async list(kind, parent) {
      const merged = served();
      return merged === null ? [] : existing(merged, [...keysIn(merged, kind, parent)]);
    },
    async read(key) {
      const merged = served();
      return merged === null ? null : (existing(merged, [key])[0] ?? null);
    },
    prepare: async (...request) => (await own()).prepare(...request),
    change: async (...request) => (await own()).change(...request),
    dryRun: async (...request) => (await own()).dryRun(...request),
  };
}
