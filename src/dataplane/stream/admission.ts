// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the connections of a client address and of its network (RFC 9210 §4.1), so that neither
 * one host nor the owner of a whole network can use all of them.
 *
 * A client that may transfer zones gets more, because a new secondary opens a connection for each
 * zone: NSD up to 128 at a time.
 */
import { contains, type Prefix } from "../../geo/prefix.ts";

export interface AdmissionLimits {
  readonly connectionsPerClientMax: number;
  readonly connectionsPerPrefixMax: number;
  /** Bits of an address that are its network. */
  readonly prefixV4: number;
  readonly prefixV6: number;
}

export interface Admission {
  /** Counts a connection of a client, as in a slot; false if it has enough. */
  enter(client: Uint8Array, family: number): boolean;
  /** Its connection is gone. Once for each that entered. */
  leave(client: Uint8Array, family: number): void;
}

/** Clients that may transfer zones, and the connections that each of them and its network may have. */
export interface SecondaryLimit {
  readonly networks: () => readonly Prefix[];
  readonly connectionsMax: number;
}

export function createAdmission(limits: AdmissionLimits, secondaries?: SecondaryLimit): Admission {
  const clients = new Map<string, number>();
  const networks = new Map<string, number>();
  const networkOf = (client: Uint8Array, family: number): string =>
    keyOf(client, family, family === 4 ? limits.prefixV4 : limits.prefixV6);
  return {
    enter(client, family) {
      const own = keyOf(client, family, 128);
      const network = networkOf(client, family);
      const ofNetwork = networks.get(network) ?? 0;
      const hasRoom =
        (clients.get(own) ?? 0) < limits.connectionsPerClientMax &&
        ofNetwork < limits.connectionsPerPrefixMax;
      if (!hasRoom && !hasRoomAsSecondary(secondaries, client, family, ofNetwork)) return false;
      add(clients, own, 1);
      add(networks, network, 1);
      return true;
    },
    leave(client, family) {
      add(clients, keyOf(client, family, 128), -1);
      add(networks, networkOf(client, family), -1);
    },
  };
}

/** `inUse`: connections of its network. */
export function hasRoomAsSecondary(
  secondaries: SecondaryLimit | undefined,
  client: Uint8Array,
  family: number,
  inUse: number,
): boolean {
  if (secondaries === undefined || inUse >= secondaries.connectionsMax) return false;
  const address = client.subarray(0, family === 4 ? 4 : 16);
  return secondaries.networks().some((network) => contains(network, address));
}

function add(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count <= 0) counts.delete(key);
  else counts.set(key, count);
}

/** The family and the first `bits` of an address, as text that only serves to compare. */
function keyOf(client: Uint8Array, family: number, bits: number): string {
  const size = family === 4 ? 4 : 16;
  let key = String.fromCharCode(family);
  for (let i = 0; i < size && 8 * i < bits; i += 1) {
    const mask = bits - 8 * i >= 8 ? 0xff : (0xff00 >> (bits - 8 * i)) & 0xff;
    key += String.fromCharCode(client[i]! & mask);
  }
  return key;
}
