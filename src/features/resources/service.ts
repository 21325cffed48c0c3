// SPDX-License-Identifier: Apache-2.0
/**
 * Steering resources in the control thread: adds those of the store to the desired state, and reads and
 * changes them.
 *
 * Invariant
 *   V1  The rows are read before the first configuration is applied, so the values of the files
 *       alone are never served.
 */
import { defineService, type Host, type Service } from "../../reload/service.ts";
import { combineContext } from "../../reload/stored-steering.ts";
import { NO_OVERRIDES, type ResourceKey, type ResourceKind } from "../../resource/overlay/keys.ts";
import { viewOfFiles } from "../../resource/overlay/view.ts";
import type { Staged } from "../../resource/staged.ts";
import type { DesiredState } from "../../resource/types.ts";
import { STEERING_SCOPE, withRows } from "../../store/steering-rows.ts";
import type { Row } from "../../store/transaction.ts";
import type { Changes } from "./changes.ts";
import { createLags } from "./lags.ts";
import { createOverlay } from "./overlay.ts";
import type { Present } from "./prepare.ts";
import { previewRevision } from "./preview.ts";
import { keysIn, type Readable, resourceIn } from "./read.ts";
import type { Resource } from "./types.ts";
import { createUpkeep } from "./upkeep.ts";

export interface Resources extends Service, Changes {
  /** All that is served, or null while that is not known. */
  served(): Readable | null;
  /** Those that exist. `parent`: only the endpoints of a pool, or the names of a zone. */
  list(kind: ResourceKind, parent?: string): Promise<readonly Resource[]>;
  read(key: ResourceKey): Promise<Resource | null>;
  /** A staged revision with the overrides; null if there is none any more. */
  stage(staged: Staged | null): Staged | null;
}

export const service = defineService("resources", (host): Resources => {
  const { configuration, loop } = host;
  const stored = createStored(host);
  const upkeep = createUpkeep(host, () => (stored.hasRows() ? stored.present() : null));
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
  return {
    extend: stored.extend,
    stage: stored.stage,
    configured: upkeep.changed,
    tick: upkeep.tick,
    warnings: upkeep.warnings,
    onStore(rows) {
      if (!stored.take(rows)) return;
      arrival.resolve();
      arrival = Promise.withResolvers();
      if (!configuration.state.isConfigured) return;
      configuration.apply();
      // A drain changes plans alone, which would wait for the next tick.
      if (!loop.core.steeringDirty) loop.feed({ kind: "tick", now: host.now() });
    },
    storeLags: () => stored.lags.list(loop.core, () => stored.present()?.merged ?? null),
    previewRevision(next) {
      const present = stored.hasRows() ? stored.present() : null;
      if (present === null) return { overridden: [], broken: [] };
      return previewRevision(present, configuration.state.loaded.state, next);
    },
    stopping: () => stop.abort(),
    served,
    async list(kind, parent) {
      const merged = served();
      return merged === null ? [] : existing(merged, keysIn(merged, kind, parent));
    },
    async read(key) {
      const merged = served();
      return merged === null ? null : (existing(merged, [key])[0] ?? null);
    },
    prepare: async (...request) => (await own()).prepare(...request),
    change: async (...request) => (await own()).change(...request),
    dryRun: async (...request) => (await own()).dryRun(...request),
  };
});

/** The rows of the store, and their combination with the configuration in force. */
function createStored({ configuration, data, store, loop, memory }: Host) {
  const contextOf = () => combineContext(data.configFile, () => configuration.state.loaded.node);
  const context = contextOf();
  const [overlay, stagedOverlay] = [createOverlay(context), createOverlay(contextOf())];
  const lags = createLags();
  let overrides = NO_OVERRIDES;
  let files: DesiredState | undefined;
  let staged: Staged | null = null;
  /** False if nothing of steering has changed. */
  const take = (changes: readonly Row[] | null): boolean => {
    const rows =
      changes?.filter(({ scope }) => scope === STEERING_SCOPE) ?? store.reader.list(STEERING_SCOPE);
    const gone = changes === null ? [...overrides.rows.keys()] : [];
    if (rows.length + gone.length === 0) return false;
    overrides = withRows(changes === null ? NO_OVERRIDES : overrides, rows);
    lags.note([...rows, ...gone.map((key) => ({ key, version: 1 }))]);
    return true;
  };
  // V1. A store that cannot be read now is passed on as a whole when it can.
  if (store.head().resets >= 0) take(null);
  return {
    take,
    lags,
    hasRows: () => overrides.rows.size + overrides.copies.size > 0,
    extend(state: DesiredState): DesiredState {
      files = state;
      return overlay.extend(state, overrides, configuration.state.loaded.revision);
    },
    stage(next: Staged | null): Staged | null {
      staged = next;
      return next && { ...next, state: stagedOverlay.extend(next.state, overrides, next.revision) };
    },
    present(): Present | null {
      // It calls `extend`, whose last argument may have been a configuration that was refused.
      configuration.desired();
      if (files?.written === undefined) return null;
      const { revision } = configuration.state.loaded;
      const merged = overlay.merged(files, overrides, revision);
      const next = staged && { revision: staged.revision, files: viewOfFiles(staged.state, []) };
      return { merged, overrides, revision, staged: next, context, core: loop.core, memory };
    },
  };
}
