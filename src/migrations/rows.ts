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
import { INVITATIONS_SCOPE } from "../state/store/member-rows.ts";
import type { Row, Transaction } from "../state/store/transaction.ts";
import { DEFAULTS } from "../steering/resource/added-lists.ts";

/** Each gets the parsed JSON of a row, and returns null if it has the present form. */
const CONVERTERS = new Map<string, (row: never) => object | null>([
  [ZONES_SCOPE, convertZone],
  [INVITATIONS_SCOPE, convertInvitation],
]);

/** Rows of other scopes never change. */
export const CONVERTED_SCOPES: readonly string[] = [...CONVERTERS.keys()];

/** Returns `row` itself if it needs no change, or is damaged. */
export function convertRow<T extends Pick<Row, "scope" | "value">>(row: T): T {
  const convert = CONVERTERS.get(row.scope);
  if (convert === undefined || row.value === null) return row;

  try {
    const converted = convert(JSON.parse(new TextDecoder().decode(row.value)) as never);
    return converted === null ? row : { ...row, value: Buffer.from(JSON.stringify(converted)) };
  } catch {
    return row;
  }
}

/** Returns `transaction` itself if none of its rows changes. */
export function convertTransaction(transaction: Transaction): Transaction {
  const writes = transaction.writes.map((write) =>
    write.kind === "put" ? convertRow(write) : write,
  );
  const isSame = writes.every((write, i) => write === transaction.writes[i]);
  return isSame ? transaction : { ...transaction, writes };
}

type Lists = Readonly<Record<string, readonly string[]>>;

/**
 * A list with `+defaults` was in `added`, and in `settings` without that entry. If the two differ
 * otherwise, release 0.3.0 has changed the settings since, and they count.
 */
function convertZone({ added, ...row }: { added?: Lists; settings: Lists | null }): object | null {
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
