// SPDX-License-Identifier: Apache-2.0
/**
 * Checks the client of a query against the access list of a private zone. Only the source address
 * and the transport count. The client subnet option is ignored, because the sender can forge it.
 *
 * For the same reason, only some resolvers are believed if they send a private subnet.
 *
 * Twin: native/src/kernel/access.cc. The XDP program leaves private zones to the sockets.
 */
import { TRANSPORT_HTTPS, TRANSPORT_TLS } from "../../base/layout/gen/enums.ts";
import {
  ALLOW_ROW_ADDRESS,
  ALLOW_ROW_BITS,
  ALLOW_ROW_FAMILY,
  ALLOW_ROW_SIZE,
  SETTINGS_RESOLVER_COUNT,
  SETTINGS_RESOLVERS,
} from "../../base/layout/gen/settings.ts";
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
import { LIMIT_ALLOW_MAX } from "../../base/layout/limits.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "../table/reader.ts";
import { findAccess } from "../table/zone-access.ts";
import { isLoopbackAddress, isPrivateAddress } from "./private-address.ts";
import type { Kernel } from "./scratch.ts";

const ADDRESS_SIZE_MAX = 16;

/** Whether the client in the slot may query `k.found.zone`, which is private. */
export function mayQuery(k: Kernel, slab: TableViews, slot: number): boolean {
  k.hasCheckedAccess = true;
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
    const bits = u8[row + ACCESS_ROW_BITS]!;
    if (isInNetwork(slab.u8, slot + PACKET_SLOT_CLIENT, u8, row + ACCESS_ROW_ADDRESS, bits))
      return true;
  }
  return k.admitsToZone?.(k.found.zone) === true;
}

/** Whether the address at `client` is private itself, or listed in the octets of the `settings`. */
export function maySendPrivateSubnet(
  settings: Uint8Array,
  packet: Uint8Array,
  client: number,
  family: number,
): boolean {
  if (isPrivateAddress(family, get32(packet, client))) return true;
  if (isLoopbackAddress(packet, client, family)) return true;

  for (let i = 0; i < settings[SETTINGS_RESOLVER_COUNT]! && i < LIMIT_ALLOW_MAX; i += 1) {
    const row = SETTINGS_RESOLVERS + i * ALLOW_ROW_SIZE;
    if (settings[row + ALLOW_ROW_FAMILY] !== family) continue;
    const bits = settings[row + ALLOW_ROW_BITS]!;
    if (isInNetwork(packet, client, settings, row + ALLOW_ROW_ADDRESS, bits)) return true;
  }
  return false;
}

function isInNetwork(
  packet: Uint8Array,
  client: number,
  rows: Uint8Array,
  network: number,
  bits: number,
): boolean {
  for (let i = 0; i * 8 < bits && i < ADDRESS_SIZE_MAX; i += 1) {
    const difference = packet[client + i]! ^ rows[network + i]!;
    const hostBits = Math.max(0, (i + 1) * 8 - bits);
    if (difference >> hostBits !== 0) return false;
  }
  return true;
}
