// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the rows of the store that formats 4 to 6 wrote in another form.
 *
 * Each server of a cluster converts its own store and log, at its own position in that log. They
 * end with the same digest, because the result depends on nothing but the row, and converting it
 * again changes nothing.
 */
import { sameValue } from "../base/common/same-value.ts";
import { ZONES_SCOPE } from "../reconciler/desired/stored-zone-rows.ts";
import { STEERING_PAST_SCOPE, ZONES_PAST_SCOPE } from "../state/merge/configuration.ts";
import { putPast } from "../state/merge/past.ts";
import { INVITATIONS_SCOPE } from "../state/store/member-rows.ts";
import { STEERING_SCOPE } from "../state/store/steering-rows.ts";
import {
  type Put,
  putText,
  type Row,
  type Transaction,
  type Write,
} from "../state/store/transaction.ts";
import { RRSET_KEYS, ZONE_SCOPES } from "../state/store/zone-rows.ts";
import { DEFAULTS } from "../steering/resource/added-lists.ts";
import { convertRecordsRow, convertSteeringRow, convertZoneRow } from "./merge-rows.ts";

/** Other rows never change. */
export const CONVERTED_ROWS_SQL = `scope IN ('${ZONES_SCOPE}', '${INVITATIONS_SCOPE}', '${STEERING_SCOPE}')
  OR (scope GLOB '${ZONE_SCOPES}*' AND key NOT GLOB '${RRSET_KEYS}*' AND key NOT IN ('file', 'serial'))`;

const PAST_SCOPES = new Map([
  [STEERING_SCOPE, STEERING_PAST_SCOPE],
  [ZONES_SCOPE, ZONES_PAST_SCOPE],
]);

/** Returns the rows that replace this one, perhaps under other keys; null if it needs no change, or is damaged. */
export function convertRow({ scope, key, value }: Omit<Row, "version">): Put[] | null {
  const text = value && new TextDecoder().decode(value);
  try {
    if (scope.startsWith(ZONE_SCOPES)) return convertRecordsRow(scope, key, text);
    if (text === null) return null;

    const toPuts = (row: object | null) => row && [putText(scope, key, JSON.stringify(row))];
    if (scope === INVITATIONS_SCOPE) return toPuts(convertInvitation(JSON.parse(text)));
    if (scope === STEERING_SCOPE && !key.startsWith("copy "))
      return convertSteeringRow(key, JSON.parse(text));
    if (scope !== ZONES_SCOPE) return null;

    const row = JSON.parse(text);
    const withLists = convertAddedLists(row);
    return convertZoneRow(key, withLists ?? row) ?? toPuts(withLists);
  } catch {
    return null;
  }
}

/** Returns `transaction` itself if none of its rows changes. */
export function convertTransaction(transaction: Transaction): Transaction {
  const pastScopes = [...PAST_SCOPES.values()];
  if (transaction.writes.some(({ scope }) => pastScopes.includes(scope))) return transaction;

  const writes = transaction.writes.flatMap((write): readonly Write[] => {
    if (write.kind !== "put") return [write];

    // An old row had its past in it, so writing the row has replaced that too.
    const [puts, pastScope] = [convertRow(write) ?? [write], PAST_SCOPES.get(write.scope)];
    const lacksPast = pastScope !== undefined && puts.length === 1;
    return lacksPast ? [...puts, putPast(pastScope, write.key, null)] : puts;
  });
  const isSame =
    writes.length === transaction.writes.length &&
    writes.every((write, i) => write === transaction.writes[i]);
  return isSame ? transaction : { ...transaction, writes };
}

type Lists = Readonly<Record<string, readonly string[]>>;

/**
 * A list with `+defaults` was in `added`, and in `settings` without that entry. If the two differ
 * otherwise, release 0.3.0 has changed the settings since, and they count.
 */
function convertAddedLists({
  added,
  ...row
}: {
  added?: Lists;
  settings: Lists | null;
}): object | null {
  if (added === undefined) return null;
  const { settings } = row;
  if (settings === null) return row;

  const valid = Object.entries(added).filter(([name, list]) => {
    const ownEntries = new Set(list.filter((entry) => entry !== DEFAULTS));
    return sameValue([...ownEntries], settings[name]);
  });
  return { ...row, settings: { ...settings, ...Object.fromEntries(valid) } };
}

/** An invitation for one server had its expiry in `singleUse`, and looked expired otherwise. */
function convertInvitation(row: { singleUse?: { expiresMs?: number } }): object | null {
  const { expiresMs, ...singleUse } = row.singleUse ?? {};
  return expiresMs === undefined ? null : { ...row, expiresMs, singleUse };
}
