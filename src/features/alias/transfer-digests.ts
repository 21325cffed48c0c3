// SPDX-License-Identifier: Apache-2.0
/**
 * Computes a digest of what a transfer of a zone contains beside its own records: the addresses of
 * ALIAS records, flattened steered names, and a generated ZONEMD. Automatic hints follow from these.
 */

import { hash } from "node:crypto";
import {
  describeZones,
  listTransferredAliases,
} from "../../reconciler/desired/wanted-transfers.ts";
import type { Aliases } from "../../reconciler/jobs/aliases.ts";
import { textDigest } from "../../serving/sign/offers.ts";
import { generatesZonemd } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { isFlattened } from "../../steering/rules/flatten.ts";
import type { Orders } from "../../steering/rules/orders.ts";

/** The digest of a zone that is transferred as it is written. */
export const EMPTY_DIGEST = "";

/** By zone. The digest is null while the zone waits for the first lookup of an ALIAS. */
export type Digester = (
  state: DesiredState,
  orders: Orders,
  zones: readonly Zone[],
) => Map<string, string | null>;

export function createDigester(aliases: Aliases): Digester {
  // Flattening reads all steered names, so its digests are kept while the steering is the same.
  let steering: readonly unknown[] = [];
  let flattened = new WeakMap<Zone, string>();

  return (state, orders, zones) => {
    if (zones.length === 0) return new Map();

    const present = [state.pools, state.policies, orders];
    if (present.some((part, i) => part !== steering[i])) flattened = new WeakMap();
    steering = present;

    const fresh = zones.filter((zone) => isFlattened(zone) && !flattened.has(zone));
    for (const [i, wanted] of describeZones(state, orders, fresh).entries())
      flattened.set(fresh[i]!, hash("sha256", JSON.stringify(wanted.flattened, octetsToHex)));

    const addresses = listTransferredAliases(state, orders);
    const computeDigest = (zone: Zone): string | null => {
      const ids = aliases.zones.get(zone.apex) ?? [];
      if (ids.some((id) => aliases.resolved().get(id)?.state === "waiting")) return null;

      const parts = [
        ...ids.toSorted().map((id) => addresses.get(id) ?? null),
        ...(isFlattened(zone) ? [flattened.get(zone)] : []),
        ...(generatesZonemd(zone) ? ["ZONEMD"] : []),
      ];
      return parts.length === 0 ? EMPTY_DIGEST : textDigest(parts);
    };
    return new Map(zones.map((zone) => [zone.apex, computeDigest(zone)]));
  };
}

/** The order of an RRset's records does not matter. */
function octetsToHex(key: string, value: unknown): unknown {
  if (key !== "rdatas") return value;
  return (value as Uint8Array[]).map((rdata) => Buffer.from(rdata).toString("hex")).sort();
}
