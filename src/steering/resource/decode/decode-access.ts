// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the access lists of zones. Short forms are expanded. Remotes are replaced by their
 * addresses and keys, so that checking a request needs no lookups.
 */

import { addressText } from "../../../base/common/address.ts";
import { parseAddress, parsePrefix, printPrefix } from "../../geo/prefix.ts";
import { asciiHost } from "../host.ts";
import type { Path } from "../place.ts";
import type { AccessFields, ZoneDefaultsFields } from "../schema/schema-transfer.ts";
import { suggestionText } from "../suggest.ts";
import type { AccessRule, Zone, ZoneTransfer } from "../types.ts";
import { addFault, checkRemoteReference, type TransferContext } from "./decode-remotes.ts";

type UpdateForwarding = Pick<ZoneTransfer, "allowUpdateForwarding">;

/**
 * Decodes `allowUpdateForwarding`, or takes the inherited rules if it is not written. No rules give
 * no key.
 */
export function decodeForwarding(
  { allowUpdateForwarding: rows }: ZoneDefaultsFields,
  { allowUpdateForwarding: inherited = [] }: UpdateForwarding,
  path: Path,
  context: TransferContext,
): UpdateForwarding {
  const rules = rows
    ? decodeAccessList(rows, [...path, "allowUpdateForwarding"], context)
    : inherited;
  return rules.length === 0 ? {} : { allowUpdateForwarding: rules };
}

/**
 * Returns undefined if everybody may query. Such a zone is public, and needs no check for each
 * query.
 */
export function decodeQueryList(
  rows: ZoneDefaultsFields["allowQuery"],
  path: Path,
  context: TransferContext,
): readonly AccessRule[] | undefined {
  if (rows === undefined) return undefined;

  const rules = decodeAccessList(rows, [...path, "allowQuery"], context);
  // Whether some rule admits this whole family without a key or TLS. A null prefix matches any
  // address.
  const admitsAll = (network: string): boolean =>
    rules.some(({ prefix, key, tls }) => (prefix ?? network) === network && key === null && !tls);
  return admitsAll("0.0.0.0/0") && admitsAll("::/0") ? undefined : rules;
}

/**
 * Returns the settings of a catalog zone itself. Without a list it is closed (query-rules.ts), so a
 * written list that admits everybody must stay one.
 */
export function keepOpenList(transfer: ZoneTransfer, written: unknown): ZoneTransfer {
  if (written === undefined || transfer.allowQuery !== undefined) return transfer;
  return { ...transfer, allowQuery: [{ prefix: null, key: null, tls: false }] };
}

/**
 * Keeps, as written, the access lists that name a remote. Their decoded form has only its
 * addresses.
 */
export function keepListsWithRemotes(
  {
    allowQuery,
    allowTransfer,
    allowNotify,
    allowUpdate,
    allowUpdateForwarding,
  }: ZoneDefaultsFields,
  remoteIds: ReadonlySet<unknown>,
): Pick<Zone, "writtenLists"> {
  const allLists = { allowQuery, allowTransfer, allowNotify, allowUpdate, allowUpdateForwarding };
  const lists = Object.entries(allLists).filter(([, rows]) =>
    rows?.some((row) => remoteIds.has(row)),
  );
  return lists.length === 0 ? {} : { writtenLists: Object.fromEntries(lists) };
}

/**
 * Decodes a list into rules. In a rule, a null `prefix` admits any address, and a null `key` needs
 * no TSIG key.
 */
export function decodeAccessList(
  list: readonly (string | AccessFields)[],
  path: Path,
  context: TransferContext,
): readonly AccessRule[] {
  return list.flatMap((row, i) =>
    typeof row === "string"
      ? decodeShortRule(row, [...path, i], context)
      : [decodeAccessRule(row, [...path, i], context)],
  );
}

function decodeAccessRule(fields: AccessFields, path: Path, context: TransferContext): AccessRule {
  const { prefix, key, tls, certificate } = fields;
  if (key !== undefined && !context.keyIds.has(key)) {
    const suggestion = suggestionText(key, context.keyIds);
    addFault(
      context,
      "CONFIG_REFERENCE",
      [...path, "key"],
      `there is no key ${JSON.stringify(key)}${suggestion}`,
    );
  }

  const parsed = prefix === undefined ? null : parsePrefix(prefix);
  const canonical = parsed === null || typeof parsed === "string" ? null : printPrefix(parsed);
  const rule = { prefix: canonical, key: key ?? null, tls };
  if (certificate === undefined) return rule;

  // `certificate` is the name that the client's certificate must have, so it implies TLS.
  const name = (asciiHost(certificate) ?? certificate).toLowerCase().replace(/\.$/, "");
  return { ...rule, tls: true, certificate: name };
}

/**
 * Decodes a short form: `any`, an address, a network, or a remote, which gives one rule per
 * address, with its key.
 */
function decodeShortRule(
  text: string,
  path: Path,
  context: TransferContext,
): readonly AccessRule[] {
  if (text === "any") return [{ prefix: null, key: null, tls: false }];

  const address = parseAddress(text);
  if (address !== null) return [{ prefix: hostPrefix(address.octets), key: null, tls: false }];
  if (text.includes("/")) {
    const prefix = parsePrefix(text);
    if (typeof prefix !== "string") return [{ prefix: printPrefix(prefix), key: null, tls: false }];
    addFault(context, "CONFIG_PREFIX", path, `${JSON.stringify(text)}: ${prefix}`);
    return [];
  }

  const remote = context.remotes.get(text);
  if (remote === undefined) {
    checkRemoteReference(text, path, context);
    return [];
  }

  // `path` ends with the name of the list and the index in it. Servers that transfer over TLS often
  // send NOTIFY and queries in clear text.
  const tls = remote.tls !== null && path.at(-2) === "allowTransfer";
  return remote.addresses.map(({ host }) => ({
    prefix: hostPrefix(parseAddress(host)!.octets),
    key: remote.key,
    tls,
  }));
}

function hostPrefix(octets: Uint8Array): string {
  return `${addressText(octets)}/${octets.length * 8}`;
}
