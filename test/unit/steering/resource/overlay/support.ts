// SPDX-License-Identifier: Apache-2.0
/** Small configurations, and changes by API on top of them, without a server. */

import assert from "node:assert/strict";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createCombineContext } from "../../../../../src/reconciler/desired/stored-steering.ts";
import { prepareChange } from "../../../../../src/reconciler/resources/prepare.ts";
import type {
  ChangeOptions,
  ResourceChange,
} from "../../../../../src/reconciler/resources/types.ts";
import type { Memory } from "../../../../../src/runtime/dataplane/memory.ts";
import { createArena } from "../../../../../src/serving/table/arena.ts";
import { createImage } from "../../../../../src/serving/table/table-image.ts";
import { loadConfigText } from "../../../../../src/state/config/load.ts";
import {
  listOverridden,
  mergeSteering,
  planMergeWrites,
} from "../../../../../src/state/merge/steering/merge.ts";
import { readStoredOverrides } from "../../../../../src/state/merge/steering/merge-rows.ts";
import { applySteeringRows, type Put } from "../../../../../src/state/store/steering-rows.ts";
import {
  NO_OVERRIDES,
  resourceKeyFromText,
} from "../../../../../src/steering/resource/overlay/keys.ts";
import { findValueInView, viewOfFiles } from "../../../../../src/steering/resource/overlay/view.ts";
import { mergePatch } from "../../../../../src/steering/resource/written.ts";
import type { Store } from "../../../state/merge/store.ts";

const FILE = "/etc/azimuth/azimuth.yaml";

const FILES = {
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: {
    world: { default: "EU", networks: { office: { prefixes: ["10.0.0.0/8"], location: "fra" } } },
  },
  pools: {
    edge: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" }, b: { pop: "fra", v4: "192.0.2.2" } } },
    spare: { endpoints: { c: { pop: "fra", v4: "192.0.2.3" } } },
  },
  policies: { web: { pool: "edge" } },
  zones: { "example.org": { file: "org", steer: { www: "web" } } },
};

/** The usual files with a merge patch. */
export function loadFiles(patch: object = {}) {
  const text = JSON.stringify(mergePatch(FILES, patch));
  const { value, faults } = loadConfigText(FILE, Buffer.from(text), { defaultCountryFile: "/c" });
  assert.ok(value !== null, JSON.stringify(faults));
  return value;
}

/** `key` as `keyText` gives it. */
export const changeOf = (key: string, change: Partial<ResourceChange>): ResourceChange => ({
  ...resourceKeyFromText(key),
  ...change,
});

/** A server without a table. */
const memory = { control: new Int32Array(64), table: null } as unknown as Memory;
const image = createImage(createArena(new Uint8Array(2 ** 28)));

/** `revision`: the first one of a cluster. Exports and rollbacks need a `store`. */
export function createWorld(patch: object = {}, revision?: number, store?: Store) {
  const context = createCombineContext(FILE, () => node);
  const { node } = loadFiles(patch);
  const reader = store?.reader ?? null;

  /** An export is written when its number is first used. */
  const points = new Map<number, string>();
  const load = (files: object, exportNumber: number, more: object) => {
    if (exportNumber > 0 && !points.has(exportNumber)) points.set(exportNumber, store!.point());
    const mark = {
      fileDigest: JSON.stringify([files, exportNumber]),
      exportPoint: points.get(exportNumber),
    };
    return viewOfFiles({ ...loadFiles(files).state, ...mark, ...more });
  };
  const write = (writes: readonly Put[], ...history): void => {
    store?.write(writes, ...history);
    const rows = writes.filter(({ scope }) => scope === "steering");
    const known = reader ? readStoredOverrides(reader).known : undefined;
    world.overrides = { ...applySteeringRows(world.overrides, rows), known };
  };

  const world = {
    files: load(patch, 0, { revision }),
    overrides: NO_OVERRIDES,
    revision,
    reader,
    staged: null,
    context,
    variantsMax: 1000,
    write,
    merged: (files = world.files) => mergeSteering(files, world.overrides, context, reader),
    value: (key: string) => findValueInView(world.merged().view, resourceKeyFromText(key)),
    prepare: (changes: readonly ResourceChange[], options: ChangeOptions = {}) =>
      prepareChange(
        { ...world, merged: world.merged(), core: createCore(), memory, image },
        changes,
        options,
      ),
    change(...changes: ResourceChange[]) {
      const prepared = world.prepare(changes);
      assert.ok(!("refusal" in prepared), JSON.stringify(prepared));

      const { view, files } = world.merged();
      const resources = changes.map(({ kind, parent, id }) => {
        const [value, inFiles] = [view, files].map((one) =>
          findValueInView(one, { kind, parent, id }),
        );
        return { kind, parent, id, value, inFiles, etag: null };
      });
      write(prepared.writes as Put[], { by: "", resources });
      return prepared;
    },
    stage(next: object, exportNumber = 0): void {
      const files = load(next, exportNumber, { revision: world.revision! + 1 });
      world.staged = {
        revision: world.revision! + 1,
        files,
        readView: () => world.merged(files).view,
      };
    },
    /** Brings other files into force, and writes what a server writes then. */
    edit(next: object, exportNumber = 0, isRollback = false) {
      if (world.revision !== undefined) world.revision += 1;
      world.staged = null;
      world.files = load(next, exportNumber, {
        revision: world.revision,
        restores: isRollback ? 1 : undefined,
      });
      const merged = world.merged();
      write(planMergeWrites(world.overrides, merged));
      return { ...merged, overridden: listOverridden(merged) };
    },
  };
  return world;
}
