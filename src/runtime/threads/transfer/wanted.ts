// SPDX-License-Identifier: Apache-2.0
/**
 * Holds the transfer thread's copy of its configuration ("wanted"): the keys, remotes and zones
 * that the control thread sends, whole or as changes. Handlers look them up here.
 */
import { restoreKnownPages } from "../../../base/common/packed-map.ts";
import { diffSortedLists, findRow, withChanges } from "../../../base/common/sorted-list.ts";
import { nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import { remoteFromAddressId } from "../../../steering/resource/address-remote.ts";
import { apexOf } from "../../../steering/resource/changes.ts";
import { toPackedNames } from "../../../steering/resource/steered-names.ts";
import type { Remote } from "../../../steering/resource/types.ts";
import type { TransferOrder } from "../../dataplane/transfer-link.ts";
import type { TransferWanted, WantedZone } from "../../dataplane/transfer-wanted.ts";
import type { TransferContext, WantedChanges } from "./context.ts";

type WantedOrder = Extract<TransferOrder, { readonly kind: "wanted" | "wanted-zones" }>;

export interface WantedState {
  readonly lookups: Pick<TransferContext, "wanted" | "zoneOf" | "remoteOf" | "keyOf">;
  /** False before the first order. */
  isConfigured(): boolean;
  keyOfId(id: string): TsigKey | null;
  apply(order: WantedOrder): WantedChanges;
}

const NOTHING: TransferWanted = { keys: [], remotes: [], zones: [] };

export function createWantedState(): WantedState {
  let wanted = NOTHING;
  let keys = new Map<string, TsigKey>();
  let remotes = new Map<string, Remote>();
  const zones = new Map<string, WantedZone>();

  return {
    lookups: {
      wanted: () => wanted,
      zoneOf: (apex) => zones.get(apex),
      remoteOf: (id) => remotes.get(id) ?? remoteFromAddressId(id),
      keyOf: (name) => keys.get(nameToText(name)) ?? null,
    },
    isConfigured: () => wanted !== NOTHING,
    keyOfId(id) {
      const name = wanted.keys.find((key) => key.id === id)?.name;
      return name === undefined ? null : (keys.get(name) ?? null);
    },
    apply(order) {
      const changes = computeZoneChanges(order, wanted);
      wanted =
        order.kind === "wanted"
          ? order.wanted
          : {
              ...wanted,
              zones: withChanges(wanted.zones, changes, apexOf),
              ...(order.aliases && { aliases: order.aliases }),
            };

      keys = indexKeysByName(wanted);
      for (const apex of changes.removed) zones.delete(apex);
      for (const zone of changes.put) zones.set(zone.apex, zone);
      remotes = new Map(wanted.remotes.map((remote) => [remote.id, remote]));
      return changes;
    },
  };
}

function indexKeysByName({ keys }: TransferWanted): Map<string, TsigKey> {
  return new Map(
    keys.map(({ name, algorithm, secret }) => [
      name,
      { name: nameFromText(name)!, algorithm, secret },
    ]),
  );
}

function computeZoneChanges(order: WantedOrder, before: TransferWanted): WantedChanges {
  if (order.kind === "wanted-zones") {
    const put = order.changes.put.map((zone) => {
      const pages = order.names.get(zone.apex);
      if (pages === undefined) return zone;
      const known = toPackedNames(findRow(before.zones, zone.apex, apexOf)!.steeredNames!);
      return { ...zone, steeredNames: restoreKnownPages(known, pages) };
    });
    return { ...order.changes, put, isWhole: false };
  }

  const { zones } = order.wanted;
  return {
    removed: diffSortedLists(before.zones, zones, apexOf).removed,
    put: [...zones],
    isWhole: true,
  };
}
