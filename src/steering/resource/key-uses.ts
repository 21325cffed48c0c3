// SPDX-License-Identifier: Apache-2.0
/**
 * Finds which TSIG keys of a configuration are used by a zone, and which a follower server needs.
 */
import { remoteFromAddressId } from "./address-remote.ts";
import { findResource } from "./changes.ts";
import type { DesiredState, ZoneTransfer } from "./types.ts";

export type KeyUsers = Pick<DesiredState, "zones" | "remotes" | "catalogs">;

/** Lists the ids of the keys that a zone uses. For a catalog, those of its members are included. */
export function listZoneKeys(transfer: ZoneTransfer, state: KeyUsers): string[] {
  return listSettings(transfer).flatMap((settings) => [
    ...listTransferKeys(settings, state),
    ...settings.allowUpdate.flatMap(({ key }) => key ?? []),
  ]);
}

/** Ids of the keys that a follower uses itself. It needs none for UPDATE, which the voters check. */
export function findFollowerKeys(state: KeyUsers): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { transfer } of [...state.zones, ...(state.catalogs ?? [])]) {
    for (const settings of listSettings(transfer))
      for (const id of listTransferKeys(settings, state)) ids.add(id);
  }

  for (const { forward } of state.zones)
    for (const { key } of forward?.allow ?? []) if (key !== null) ids.add(key);
  return ids;
}

function listSettings(transfer: ZoneTransfer): ZoneTransfer[] {
  const { catalog } = transfer;
  const members = catalog
    ? [catalog.members, ...catalog.groups.map((group) => group.template)]
    : [];
  return [transfer, ...members.map((template) => template.transfer)];
}

/**
 * Lists the keys for queries, for forwarded updates, and for transfers and NOTIFY in both
 * directions.
 */
function listTransferKeys(transfer: ZoneTransfer, state: KeyUsers): string[] {
  const { primaries, notify, allowTransfer, allowNotify, allowQuery = [] } = transfer;
  const remotes = [...primaries, ...notify].flatMap(
    (id) => findResource(state.remotes, id) ?? remoteFromAddressId(id) ?? [],
  );
  const forwarding = (primaries.length > 0 && transfer.allowUpdateForwarding) || [];
  return [...remotes, ...allowTransfer, ...allowNotify, ...allowQuery, ...forwarding].flatMap(
    ({ key }) => key ?? [],
  );
}
