// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the client of a query against the access list of a private zone. Only the source address
 * and the transport count. The client subnet option is ignored, because the sender can forge it.
 *
 * Twin: native/src/kernel/access.cc. The XDP program leaves private zones to the sockets.
 */
import { TRANSPORT_HTTPS, TRANSPORT_TLS } from "../../base/layout/gen/enums.ts";
import {
  PACKET_SLOT_CLIENT,
  PACKET_SLOT_FAMILY,
  PACKET_SLOT_TRANSPORT,
} from "../../base/layout/gen/slab.ts";
import {
  ACCESS_COUNT,
  ACCESS_ROW_ADDRESS,
  ACCESS_ROW_BITS,
  ACCESS_ROW_FAMILY,
  ACCESS_ROW_NEEDS_TLS,
  ACCESS_ROW_SIZE,
  ACCESS_SIZE,
} from "../../base/layout/gen/table.ts";
import type { TableViews } from "../table/reader.ts";
import { findAccess } from "../table/zone-access.ts";
import type { Kernel } from "./scratch.ts";

const ADDRESS_SIZE_MAX = 16;

/** Whether the client in the slot may query `k.found.zone`, which is private. */
export function mayQuery(k: Kernel, slab: TableViews, slot: number): boolean {
  const { u8, u32 } = k.table;
  const family = slab.u8[slot + PACKET_SLOT_FAMILY]!;
  const transport = slab.u8[slot + PACKET_SLOT_TRANSPORT]!;
  const isEncrypted = transport === TRANSPORT_TLS || transport === TRANSPORT_HTTPS;

  const access = findAccess(k.table, k.found.zone);
  const count = u32[(access + ACCESS_COUNT) >> 2]!;
  for (let i = 0; i < count; i += 1) {
    const row = access + ACCESS_SIZE + i * ACCESS_ROW_SIZE;
    if (u8[row + ACCESS_ROW_NEEDS_TLS] !== 0 && !isEncrypted) continue;
    if (u8[row + ACCESS_ROW_FAMILY] !== 0 && u8[row + ACCESS_ROW_FAMILY] !== family) continue;
    if (isInNetwork(slab.u8, slot + PACKET_SLOT_CLIENT, u8, row)) return true;
  }
  return k.admitsToZone?.(k.found.zone) === true;
}

function isInNetwork(packet: Uint8Array, client: number, table: Uint8Array, row: number): boolean {
  const bits = table[row + ACCESS_ROW_BITS]!;
  for (let i = 0; i * 8 < bits && i < ADDRESS_SIZE_MAX; i += 1) {
    const difference = packet[client + i]! ^ table[row + ACCESS_ROW_ADDRESS + i]!;
    const hostBits = Math.max(0, (i + 1) * 8 - bits);
    if (difference >> hostBits !== 0) return false;
  }
  return true;
}
