// SPDX-License-Identifier: Apache-2.0
/**
 * Rebuilds the control thread's record of a table (table-image.ts) from the table's memory, as
 * after loading the saved table. The result equals the record that the changes had left (P1).
 */
import type { Ref } from "../../base/common/units.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { createArena } from "./arena.ts";
import { forEachSlot } from "./find-zone.ts";
import { liveExtents } from "./live-memory.ts";
import { readText, type TableViews, viewsOf } from "./reader.ts";
import {
  createImage,
  DEPTHS,
  type MapEntry,
  placedAt,
  type SteeringEntry,
  type TableImage,
} from "./table-image.ts";

/**
 * The record of a table that open.ts has verified; `root` is its Directory. With `poison`, the
 * arena overwrites memory that it frees, so that a late reader is noticed.
 */
export function restoreImage(
  memory: Uint8Array,
  root: Ref,
  options: { poison?: boolean } = {},
): TableImage {
  const views = viewsOf(memory);
  const directory = placedAt(views, root);
  const head = root + layout.SEGMENT_SIZE;
  const word = (field: number): number => views.u32[(head + field) >> 2]!;
  const list = (field: number, count: number): number[] =>
    Array.from({ length: count }, (_, i) => views.u32[((root + word(field)) >> 2) + i]!);

  const steeringRef = word(layout.DIRECTORY_STEERING);
  const steering = steeringRef === 0 ? null : readSteeringEntry(views, steeringRef);

  const depths = new Uint32Array(DEPTHS);
  const index = list(layout.DIRECTORY_INDEX_SHARDS, 2 ** word(layout.DIRECTORY_INDEX_BITS)).map(
    (ref) => placedAt(views, ref),
  );
  const countDepth = (zone: number): void => {
    depths[views.u8[zone + layout.SEGMENT_SIZE + layout.ZONE_APEX_LABELS]!]! += 1;
  };
  for (const { ref } of index) forEachSlot(views, ref, countDepth);

  // The real arena needs the list of live segments, which is read through the record. So the record
  // gets an empty arena first.
  const image: TableImage = {
    ...createImage(createArena(new Uint8Array(0))),
    views,
    zoneCount: word(layout.DIRECTORY_ZONE_COUNT),
    index,
    depths,
    maps: list(layout.DIRECTORY_MAPS, word(layout.DIRECTORY_MAP_COUNT)).map((ref) =>
      readMapEntry(views, ref),
    ),
    steering,
    planRows: list(layout.DIRECTORY_PLAN_ROWS, word(layout.DIRECTORY_POLICY_COUNT)),
    revision: word(layout.DIRECTORY_REVISION_LOW) + word(layout.DIRECTORY_REVISION_HIGH) * 2 ** 32,
    directory,
  };
  return { ...image, arena: createArena(memory, { ...options, live: liveExtents(image) }) };
}

function readMapEntry(views: TableViews, ref: number): MapEntry {
  const head = ref + layout.SEGMENT_SIZE;
  return {
    ...placedAt(views, ref),
    id: readText(views, ref + views.u32[(head + layout.MAP_NAME) >> 2]!),
    regionCount: views.u32[(head + layout.MAP_REGION_COUNT) >> 2]!,
  };
}

function readSteeringEntry(views: TableViews, ref: number): SteeringEntry {
  const head = ref + layout.SEGMENT_SIZE;
  const count = views.u32[(head + layout.STEERING_POLICY_COUNT) >> 2]!;
  const policies = ref + views.u32[(head + layout.STEERING_POLICIES) >> 2]!;
  const policyIndex = new Map<string, number>();
  const policyRows: number[] = [];
  for (let i = 0; i < count; i += 1) {
    const policy = policies + i * layout.POLICY_SIZE;
    policyIndex.set(readText(views, ref + views.u32[(policy + layout.POLICY_NAME) >> 2]!), i);
    policyRows.push(views.u32[(policy + layout.POLICY_REGION_COUNT) >> 2]!);
  }
  return { ...placedAt(views, ref), policyIndex, policyIds: [...policyIndex.keys()], policyRows };
}
