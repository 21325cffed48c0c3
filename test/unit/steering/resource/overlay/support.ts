// SPDX-License-Identifier: Apache-2.0
/** Small configurations, and changes by API on top of them, without a server. */

import assert from "node:assert/strict";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createCombineContext } from "../../../../../src/reconciler/desired/stored-steering.ts";
import { prepareChange } from "../../../../../src/reconciler/resources/prepare.ts";
import type { Present } from "../../../../../src/reconciler/resources/present.ts";
import type {
  ChangeOptions,
  ResourceChange,
} from "../../../../../src/reconciler/resources/types.ts";
import type { Memory } from "../../../../../src/runtime/dataplane/memory.ts";
import { createArena } from "../../../../../src/serving/table/arena.ts";
import { createImage } from "../../../../../src/serving/table/table-image.ts";
import { loadConfigText } from "../../../../../src/state/config/load.ts";
import { listWantedCopies, mergeSteering } from "../../../../../src/state/merge/steering/merge.ts";
import {
  applySteeringRows,
  type Put,
  planSteeringWrites,
} from "../../../../../src/state/store/steering-rows.ts";
import {
  NO_OVERRIDES,
  resourceKeyFromText,
} from "../../../../../src/steering/resource/overlay/keys.ts";
import { findValueInView, viewOfFiles } from "../../../../../src/steering/resource/overlay/view.ts";
import { mergePatch } from "../../../../../src/steering/resource/written.ts";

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

/** `revision`: the first one of a cluster. */
export function createWorld(patch: object = {}, revision?: number) {
  const { node, state } = loadFiles(patch);
  const context = createCombineContext(FILE, () => node);
  const world = {
    files: viewOfFiles(state),
    overrides: NO_OVERRIDES,
    revision,
    staged: null as Omit<NonNullable<Present["staged"]>, "overrides"> | null,
    context,
    variantsMax: 1000,
    merged: () => mergeSteering(world.files, world.overrides, world.revision, context),
    value: (key: string) => findValueInView(world.merged().view, resourceKeyFromText(key)),
    prepare: (changes: readonly ResourceChange[], options: ChangeOptions = {}) =>
      prepareChange(
        {
          ...world,
          staged: world.staged && { ...world.staged, overrides: world.overrides },
          merged: world.merged(),
          core: createCore(),
          memory,
          image,
        },
        changes,
        options,
      ),
    change(...changes: ResourceChange[]) {
      const prepared = world.prepare(changes);
      assert.ok(!("refusal" in prepared), JSON.stringify(prepared));
      world.overrides = applySteeringRows(world.overrides, prepared.writes as Put[]);
      return prepared;
    },
    /** Brings other files into force, and writes what a server writes then. */
    edit(
      next: object,
      exportNumber = 0,
      isRollback = false,
      restores = exportNumber === 0 ? 1 : (world.revision ?? 1),
    ) {
      if (world.revision !== undefined) world.revision += 1;
      world.files = viewOfFiles({
        ...loadFiles(next).state,
        revision: world.revision,
        exportNumber,
        restores: isRollback ? restores : undefined,
      });
      const merged = world.merged();
      const writes = planSteeringWrites(world.overrides, merged.updates, listWantedCopies(merged));
      world.overrides = applySteeringRows(world.overrides, writes);
      return merged;
    },
  };
  return world;
}
