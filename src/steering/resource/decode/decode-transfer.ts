// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes TSIG keys, remotes (other name servers), and the transfer settings and access lists of
 * zones. Short forms are expanded. Remotes in access lists are replaced by their addresses and
 * keys, so that checking a request needs no lookups.
 *
 * No error message or other text made here contains a secret.
 */

import { addressText } from "../../../base/common/address.ts";
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { isBase64 } from "../../../base/common/text.ts";
import { parseAddress, parsePrefix, printPrefix } from "../../geo/prefix.ts";
import { DEFAULTS, expandDefaultEntries } from "../added-lists.ts";
import { asciiHost } from "../host.ts";
import type { Path, PlaceOf } from "../place.ts";
import type {
  AccessFields,
  KeyFields,
  RemoteFields,
  ZoneDefaultsFields,
} from "../schema/schema-transfer.ts";
import { parseServer, type ServerAddress } from "../server-address.ts";
import { suggestionText } from "../suggest.ts";
import type { AccessRule, NsNotify, Remote, TsigKey, Zone, ZoneTransfer } from "../types.ts";
import { canonicalName } from "./decode-rows.ts";

export interface TransferContext {
  readonly placeOf: PlaceOf;
  readonly resolvePath: (path: string) => string;
  /** Findings are added here. */
  readonly faults: Fault[];
  /** The remotes that were decoded. */
  readonly remotes: ReadonlyMap<string, Remote>;
  /** All ids in the configuration, including those of broken rows. */
  readonly remoteIds: ReadonlySet<string>;
  /** The same for keys. */
  readonly keyIds: ReadonlySet<string>;
}

type FaultSink = Pick<TransferContext, "placeOf" | "faults">;

/** RFC 8945 §8: a secret should be as long as the output of the hash. */
const SECRET_OCTETS_MIN = 16;

export function decodeKey(
  id: string,
  fields: KeyFields,
  context: FaultSink & { readonly resolvePath: (path: string) => string },
): TsigKey {
  const { algorithm, secret, secretFile, rights, fromApi = false } = fields;
  const path = ["keys", id];

  // A key has exactly one source of its secret. The final `true` puts the fault at the key's id.
  if ([secret !== "", secretFile !== undefined, fromApi].filter(Boolean).length !== 1) {
    addFault(
      context,
      "CONFIG_KEYS_EXCLUSIVE",
      path,
      fromApi
        ? `key ${id} has fromApi, so it cannot have secret or secretFile`
        : `key ${id} needs either secret or secretFile`,
      true,
    );
  }

  if (secret !== "" && !isBase64(secret)) {
    addFault(
      context,
      "CONFIG_SECRET",
      [...path, "secret"],
      `the secret of key ${id} is not valid base64`,
    );
  } else if (secret !== "" && countBase64Octets(secret) < SECRET_OCTETS_MIN) {
    const detail = `the secret of key ${id} has fewer than ${SECRET_OCTETS_MIN} bytes`;
    addFault(context, "CONFIG_SECRET_SHORT", [...path, "secret"], detail);
  }

  if (algorithm === "hmac-md5") {
    const detail = `key ${id} uses hmac-md5; change to hmac-sha256 when its peers can`;
    addFault(context, "CONFIG_KEY_MD5", [...path, "algorithm"], detail);
  }

  return {
    id,
    name: canonicalName(fields.name ?? id),
    algorithm,
    secret,
    secretFile: secretFile === undefined ? "" : context.resolvePath(secretFile),
    ...(fromApi && { isFromApi: true }),
    ...(rights === undefined ? {} : { rights }),
  };
}

/** Four characters give three octets, and each `=` of padding removes one. */
function countBase64Octets(text: string): number {
  return (text.length / 4) * 3 - (/=*$/.exec(text)?.[0].length ?? 0);
}

export function decodeRemote(
  id: string,
  fields: RemoteFields,
  context: FaultSink & { readonly resolvePath: (path: string) => string },
): Remote {
  const { resolvePath } = context;
  const { key, source, tls } = fields;
  // The default ports of DNS and of DNS over TLS.
  const port = tls === undefined ? 53 : 853;
  const addresses = fields.addresses
    .map((text) => parseServer(text, port))
    .filter((server): server is ServerAddress => typeof server !== "string");
  const ca = tls?.ca === undefined ? null : resolvePath(tls.ca);

  // This server's own certificate and key, which must be given together.
  const clientIdentity =
    tls?.certificate === undefined || tls.key === undefined
      ? null
      : { own: { certificate: resolvePath(tls.certificate), key: resolvePath(tls.key) } };
  if (clientIdentity === null && (tls?.certificate ?? tls?.key) !== undefined) {
    const missing = tls!.key === undefined ? "key" : "certificate";
    addFault(context, "CONFIG_KEY_MISSING", ["remotes", id, "tls"], `${missing} is missing`);
  }

  return {
    id,
    addresses,
    key: key ?? null,
    source: source ?? null,
    tls:
      tls === undefined
        ? null
        : { hostname: asciiHost(tls.hostname) ?? tls.hostname, ca, ...clientIdentity },
  };
}

/** The meaning of `notifyNs: true`. */
const PLAIN_NS_NOTIFY: NsNotify = { port: 53, primary: false };

/** The default permissions of zones. */
export type AccessDefaults = Pick<
  ZoneTransfer,
  ClosedList | "allowQuery" | "allowUpdateForwarding"
>;

/** The lists that admit nobody if they are not given. */
type ClosedList = "allowTransfer" | "allowNotify" | "allowUpdate";

/**
 * Decodes a zone's transfer settings, with `defaults` for the keys that it lacks. `lists` are the
 * decoded access lists of `defaults`. The settings for a catalog's members are decoded in
 * decode-catalog.ts.
 */
export function decodeTransfer(
  fields: ZoneDefaultsFields & { primaries?: readonly string[] | undefined },
  defaults: ZoneDefaultsFields,
  lists: AccessDefaults,
  path: Path,
  context: TransferContext,
): ZoneTransfer {
  const { primaries = [] } = fields;
  // In `notify` and `allowTransfer`, the entry DEFAULTS stands for the list of the defaults, so
  // that a zone can add to it.
  const notify = expandDefaultEntries(fields, defaults).notify ?? defaults.notify ?? [];
  primaries.forEach((id, i) => {
    checkRemoteReference(id, [...path, "primaries", i], context);
  });

  // A list that is not written is inherited. A written one replaces the default rules; if
  // `allowTransfer` has the entry DEFAULTS, they are appended instead.
  const decodeList = (key: ClosedList): readonly AccessRule[] => {
    const written = fields[key];
    if (written === undefined) return lists[key];
    const rows = key === "allowTransfer" ? written.filter((row) => row !== DEFAULTS) : written;
    const rules = decodeAccessList(rows, [...path, key], context);
    return rows.length < written.length ? [...rules, ...lists[key]] : rules;
  };

  fields.notify?.forEach((id, i) => {
    if (id !== DEFAULTS) checkRemoteReference(id, [...path, "notify", i], context);
  });

  const allowUpdate = decodeList("allowUpdate");
  const keylessIndex = allowUpdate.findIndex((rule) => rule.key === null);
  if (keylessIndex >= 0) {
    const listOwnerPath = fields.allowUpdate === undefined ? ["zoneDefaults"] : path;
    const detail = `allowUpdate[${keylessIndex}] has no key, so anybody who can forge an address could change the zone`;
    addFault(
      context,
      "CONFIG_UPDATE_OPEN",
      [...listOwnerPath, "allowUpdate", keylessIndex],
      detail,
    );
  }
  if (primaries.length > 0 && allowUpdate.length > 0) {
    const detail =
      "a zone with primaries cannot have allowUpdate, because it accepts changes only from its primaries";
    addFault(context, "CONFIG_KEYS_EXCLUSIVE", [...path, "primaries"], detail);
  }

  const notifyNs = fields.notifyNs ?? defaults.notifyNs ?? false;
  const groups = [...new Set(fields.catalogGroups ?? defaults.catalogGroups)].sort();
  const zonemd = fields.zonemd ?? defaults.zonemd ?? "off";
  const allowQuery =
    fields.allowQuery === undefined
      ? lists.allowQuery
      : decodeQueryList(fields.allowQuery, path, context);

  return {
    primaries,
    notify,
    ...(allowQuery && { allowQuery }),
    ...(notifyNs === false ? {} : { notifyNs: notifyNs === true ? PLAIN_NS_NOTIFY : notifyNs }),
    ...(groups.length === 0 ? {} : { catalogGroups: groups }),
    ...(zonemd !== "off" && { zonemd }),
    catalog: null,
    allowUpdate,
    ...decodeForwarding(fields, lists, path, context),
    allowTransfer: decodeList("allowTransfer"),
    allowNotify: decodeList("allowNotify"),
    steered: fields.transferSteered ?? defaults.transferSteered ?? "refuse",
  };
}

/** The defaults are checked and decoded once, and not for each zone. */
export function decodeDefaults(
  defaults: ZoneDefaultsFields,
  context: TransferContext,
): AccessDefaults {
  defaults.notify?.forEach((id, i) => {
    checkRemoteReference(id, ["zoneDefaults", "notify", i], context);
  });

  const decodeList = (key: ClosedList): readonly AccessRule[] =>
    decodeAccessList(defaults[key] ?? [], ["zoneDefaults", key], context);
  const allowTransfer = decodeList("allowTransfer");
  const allowNotify = decodeList("allowNotify");
  const allowQuery = decodeQueryList(defaults.allowQuery, ["zoneDefaults"], context);
  const allowUpdate = decodeList("allowUpdate");
  const forwarding = decodeForwarding(defaults, {}, ["zoneDefaults"], context);

  return {
    allowTransfer,
    allowNotify,
    allowUpdate,
    ...forwarding,
    ...(allowQuery && { allowQuery }),
  };
}

type UpdateForwarding = Pick<ZoneTransfer, "allowUpdateForwarding">;

/**
 * Decodes `allowUpdateForwarding`, or takes the inherited rules if it is not written. No rules give
 * no key.
 */
function decodeForwarding(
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
function decodeQueryList(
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

  // `path` ends with the name of the list and the index in it.
  if (remote.tls !== null && path.at(-2) === "allowTransfer") {
    const detail = `remote ${text} has tls, but may also transfer in clear text; to require TLS, write a rule with prefix, key and \`tls: true\``;
    addFault(context, "CONFIG_TRANSFER_CLEAR", path, detail);
  }

  return remote.addresses.map(({ host }) => ({
    prefix: hostPrefix(parseAddress(host)!.octets),
    key: remote.key,
    tls: false,
  }));
}

function hostPrefix(octets: Uint8Array): string {
  return `${addressText(octets)}/${octets.length * 8}`;
}

function checkRemoteReference(id: string, path: Path, context: TransferContext): void {
  if (context.remoteIds.has(id)) return;
  const suggestion = suggestionText(id, context.remoteIds);
  addFault(
    context,
    "CONFIG_REFERENCE",
    path,
    `there is no remote ${JSON.stringify(id)}${suggestion}`,
  );
}

function addFault(
  { placeOf, faults }: FaultSink,
  key: FaultKey,
  path: Path,
  detail: string,
  atKey = false,
): void {
  faults.push(fault(key, placeOf(path, atKey ? "key" : undefined), detail));
}
