// SPDX-License-Identifier: Apache-2.0
/** Lists the networks of a map in the table, for tools that examine all clients at once. */
import * as layout from "../../base/layout/gen/table.ts";
import { MAP_BUCKETS } from "./build/build-map.ts";
import { readText, type TableViews } from "./reader.ts";

export interface MapNetworks {
  /** First addresses, rising from 0; each network ends where the next one begins. */
  readonly starts: Uint32Array;
  /** region | prefix length << 16 | layer << 24 (leafLayers of src/base/layout/table.ts). */
  readonly leaves: Uint32Array;
  /** Names by region. */
  readonly regions: readonly string[];
}

/** The IPv4 networks of the map whose segment is at `map`. */
export function readMapNetworks(table: TableViews, map: number): MapNetworks {
  const { u16, u32 } = table;
  const field = (offset: number): number => u32[(map + layout.SEGMENT_SIZE + offset) >> 2]!;
  const buckets = (map + field(layout.MAP_V4_BUCKETS)) >> 2;
  const keys = (map + field(layout.MAP_V4_KEYS)) >> 1;
  const leaves = (map + field(layout.MAP_V4_LEAVES)) >> 2;
  const count = field(layout.MAP_V4_COUNT);

  const starts = new Uint32Array(count);
  for (let bucket = 0; bucket < MAP_BUCKETS; bucket += 1) {
    const end = u32[buckets + bucket + 1]!;
    for (let i = u32[buckets + bucket]!; i < end; i += 1) {
      starts[i] = bucket * 0x10000 + u16[keys + i]!;
    }
  }

  const rows = map + field(layout.MAP_REGIONS);
  const regions = Array.from({ length: field(layout.MAP_REGION_COUNT) }, (_, i) => {
    const row = rows + i * layout.REGION_ROW_SIZE;
    return readText(table, map + u32[(row + layout.REGION_ROW_NAME) >> 2]!);
  });
  return { starts, leaves: u32.slice(leaves, leaves + count), regions };
}

/** The IPv6 networks: the upper 64 bits of each first address, as two words, and its leaf. */
export function readMapV6Networks({ u32 }: TableViews, map: number) {
  const field = (offset: number): number => u32[(map + layout.SEGMENT_SIZE + offset) >> 2]!;
  const column = (offset: number): Uint32Array => {
    const at = (map + field(offset)) >> 2;
    return u32.slice(at, at + field(layout.MAP_V6_COUNT));
  };
  return {
    highs: column(layout.MAP_V6_HIGH),
    lows: column(layout.MAP_V6_LOW),
    leaves: column(layout.MAP_V6_LEAVES),
  };
}
