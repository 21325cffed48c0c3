// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes and decodes the list of clients that may query a private zone, as stored in its header
 * (layout/table.ts T11). The list belongs to the settings of a zone and not to its records, so it
 * is added when a zone is placed in the table, and compilers never see it.
 */

import { ZONE_FLAG_PRIVATE } from "../../base/layout/gen/enums.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { parsePrefix, printPrefix } from "../../steering/geo/prefix.ts";
import { type AccessFields } from "../../steering/resource/schema/schema-transfer.ts";
import type { AccessRule } from "../../steering/resource/types.ts";
import type { TableViews } from "./reader.ts";

/** The list of a zone that everybody may query. */
export const PUBLIC_ACCESS = new Uint8Array(0);

/** Rules with a key or a certificate are left to src/runtime/threads/transfer/signed-query.ts. */
export function encodeAccess(rules: readonly AccessRule[] | undefined): Uint8Array {
  if (rules === undefined) return PUBLIC_ACCESS;

  const unsigned = rules.filter(
    ({ key, certificate }) => key === null && certificate === undefined,
  );
  const octets = new Uint8Array(layout.ACCESS_SIZE + unsigned.length * layout.ACCESS_ROW_SIZE);
  new DataView(octets.buffer).setUint32(layout.ACCESS_COUNT, unsigned.length, true);

  for (const [i, { prefix, tls }] of unsigned.entries()) {
    const row = layout.ACCESS_SIZE + i * layout.ACCESS_ROW_SIZE;
    octets[row + layout.ACCESS_ROW_NEEDS_TLS] = tls ? 1 : 0;
    if (prefix === null) continue;

    const network = parsePrefix(prefix);
    if (typeof network === "string") throw new Error(`${prefix} is not a network: ${network}`);
    octets.set(network.octets, row + layout.ACCESS_ROW_ADDRESS);
    octets[row + layout.ACCESS_ROW_FAMILY] = network.family;
    octets[row + layout.ACCESS_ROW_BITS] = network.length;
  }
  return octets;
}

/** The rules in the header at `zone`, as an operator would write them; undefined if the zone is public. */
export function decodeAccess(views: TableViews, zone: number): AccessFields[] | undefined {
  if (!isPrivateZone(views, zone)) return undefined;

  const { u8, u32 } = views;
  const access = findAccess(views, zone);
  return Array.from({ length: u32[(access + layout.ACCESS_COUNT) >> 2]! }, (_, i) => {
    const row = access + layout.ACCESS_SIZE + i * layout.ACCESS_ROW_SIZE;
    const tls = u8[row + layout.ACCESS_ROW_NEEDS_TLS] !== 0;
    const family = u8[row + layout.ACCESS_ROW_FAMILY];
    if (family !== 4 && family !== 6) return { tls };

    const address = row + layout.ACCESS_ROW_ADDRESS;
    const octets = u8.slice(address, address + (family === 4 ? 4 : 16));
    return {
      prefix: printPrefix({ family, octets, length: u8[row + layout.ACCESS_ROW_BITS]! }),
      tls,
    };
  });
}

export function isPrivateZone({ u16 }: TableViews, zone: number): boolean {
  return (u16[(zone + layout.SEGMENT_SIZE + layout.ZONE_FLAGS) >> 1]! & ZONE_FLAG_PRIVATE) !== 0;
}

/** The position in the table of the Access of a private zone. */
export function findAccess({ u8, u32 }: TableViews, zone: number): number {
  const head = zone + layout.SEGMENT_SIZE;
  const apexEnd = u32[(head + layout.ZONE_APEX) >> 2]! + u8[head + layout.ZONE_APEX_SIZE]!;
  return zone + ((apexEnd + 3) & ~3);
}

/** Whether the header at `zone` has this result of `encodeAccess`. */
export function hasAccess(views: TableViews, zone: number, access: Uint8Array): boolean {
  if (!isPrivateZone(views, zone)) return access.length === 0;

  // Both begin with their count, so lists of different lengths differ there.
  const stored = findAccess(views, zone);
  return access.length > 0 && access.every((octet, i) => octet === views.u8[stored + i]);
}
