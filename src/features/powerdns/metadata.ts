// SPDX-License-Identifier: Apache-2.0
/**
 * The `metadata` operations of the PowerDNS API. PowerDNS keeps options of a zone as lists of
 * strings, each under a name called its kind. Some kinds are translated to zone settings here, and
 * others are only stored as attributes of the zone. A kind that should have an effect and would
 * have none is refused.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { quoted, Refusal, textAt, textsAt } from "../../runtime/powerdns/fields.ts";
import { documentReply, NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import { DEFAULTS } from "../../steering/resource/added-lists.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { ZoneProperties } from "../zones/resource.ts";
import { type Call, requireZone } from "./call.ts";
import { editZone } from "./manage.ts";
import {
  type AccessRow,
  findTsigKeyName,
  formatPowerDnsServer,
  listKeyOnlyRules,
  NO_SOURCE,
  requireTsigKeyId,
  withoutUndefined,
  withReplacedEntries,
} from "./settings.ts";

/** Reads and writes the values of one kind in the properties of a zone. */
interface MetadataKind {
  read(zone: ZoneProperties, host: Host): readonly string[];
  /** Missing for a kind that can be changed only through the fields of the zone, as in PowerDNS. */
  write?(zone: ZoneProperties, values: readonly string[], host: Host): ZoneProperties;
}

const withSettings = (zone: ZoneProperties, more: ZoneSettings): ZoneProperties => ({
  attributes: zone.attributes,
  settings: withoutUndefined({ ...zone.settings, ...more }),
});

const undefinedIfEmpty = <T>(list: readonly T[]): T[] | undefined =>
  list.length > 0 ? [...list] : undefined;

/**
 * Makes a kind that is stored in an attribute. With `isList` the attribute has all values as JSON;
 * otherwise it has only the last one, in upper case.
 */
function makeAttributeKind(name: string, isList: boolean): Required<MetadataKind> {
  return {
    read({ attributes }) {
      const text = attributes[name];
      return text === undefined ? [] : isList ? JSON.parse(text) : [text];
    },
    write({ settings, attributes: { [name]: _, ...others } }, values) {
      const text = isList ? JSON.stringify(values) : values.at(-1)?.toUpperCase();
      return { settings, attributes: values.length === 0 ? others : { ...others, [name]: text! } };
    },
  };
}

const keyIdsToNames = (host: Host, ids: readonly string[]) =>
  ids.map((id) => findTsigKeyName(host, id));

/**
 * A plain entry of an access list. `DEFAULTS` is the word that stands for the list in
 * `zoneDefaults`.
 */
const isAddress = (row: AccessRow): row is string => typeof row === "string" && row !== DEFAULTS;

/**
 * The networks that may send updates. They are stored apart from `allowUpdate`, because they may be
 * set before the first key.
 */
const updateSources = makeAttributeKind("ALLOW-DNSUPDATE-FROM", true);

const addressToPrefix = (text: string): string =>
  text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`;

/** Splits `allowUpdate` into the keys that the metadata has put there, and the other rules. */
function splitUpdateRules(zone: ZoneProperties, host: Host) {
  const prefixes = updateSources.read(zone, host).map(addressToPrefix);
  // A rule comes from the metadata if it has a key, no TLS, and either no network or one of
  // `updateSources`.
  const findMetadataKey = (row: AccessRow): string | undefined => {
    if (typeof row === "string" || row.tls) return undefined;
    return row.prefix === undefined || prefixes.includes(row.prefix) ? row.key : undefined;
  };
  const rows = zone.settings.allowUpdate ?? [];
  const keys = [...new Set(rows.flatMap((row) => findMetadataKey(row) ?? []))];
  return { keys, others: rows.filter((row) => findMetadataKey(row) === undefined) };
}

/**
 * Rebuilds `allowUpdate`, so that an update needs one of the keys, and one of the source networks
 * if the zone has any.
 */
function withUpdateRules(
  zone: ZoneProperties,
  { keys, others }: ReturnType<typeof splitUpdateRules>,
  host: Host,
): ZoneProperties {
  const sources = updateSources.read(zone, host).map((text) => ({ prefix: addressToPrefix(text) }));
  // One rule for each pair of key and network. Without networks, one for each key.
  const rows = keys.flatMap((key) =>
    (undefinedIfEmpty(sources) ?? [{}]).map((source) => ({ ...source, key, tls: false })),
  );
  return withSettings(zone, { allowUpdate: undefinedIfEmpty([...others, ...rows]) });
}

const KINDS: Readonly<Record<string, MetadataKind>> = {
  "ALLOW-AXFR-FROM": {
    read: ({ settings }) => settings.allowTransfer?.filter(isAddress) ?? [],
    write(zone, values) {
      const allowTransfer = withReplacedEntries<AccessRow>(
        zone.settings.allowTransfer,
        isAddress,
        values,
      );
      return withSettings(zone, { allowTransfer });
    },
  },
  "ALLOW-DNSUPDATE-FROM": {
    read: updateSources.read,
    write(zone, values, host) {
      // `parsePrefix` returns a string for an error.
      const invalid = values.find((text) => typeof parsePrefix(addressToPrefix(text)) === "string");
      if (invalid !== undefined) throw new Refusal(`metadata: ${quoted(invalid)} is not a network`);
      const [rules, next] = [splitUpdateRules(zone, host), updateSources.write(zone, values, host)];
      return rules.keys.length === 0 ? next : withUpdateRules(next, rules, host);
    },
  },
  "ALSO-NOTIFY": {
    read: ({ settings }) => settings.notify?.filter(isAddress).map(formatPowerDnsServer) ?? [],
    write: (zone, values) =>
      withSettings(zone, {
        notify: withReplacedEntries<string>(zone.settings.notify, isAddress, values),
      }),
  },
  "AXFR-MASTER-TSIG": {
    read: ({ settings: { key } }, host) => keyIdsToNames(host, key === undefined ? [] : [key]),
  },
  "AXFR-SOURCE": makeAttributeKind("AXFR-SOURCE", true),
  "SOA-EDIT": makeAttributeKind("soa_edit", false),
  "SOA-EDIT-API": { read: makeAttributeKind("soa_edit_api", false).read },
  "SOA-EDIT-DNSUPDATE": makeAttributeKind("soa_edit_dnsupdate", false),
  "TSIG-ALLOW-AXFR": {
    read: ({ settings }, host) => keyIdsToNames(host, listKeyOnlyRules(settings.allowTransfer)),
  },
  "TSIG-ALLOW-DNSUPDATE": {
    read: (zone, host) => keyIdsToNames(host, splitUpdateRules(zone, host).keys),
    write(zone, values, host) {
      const ids = values.map((name, i) => requireTsigKeyId(host, name, `metadata.${i}`));
      const keys = [...new Set(ids)];
      return withUpdateRules(zone, { ...splitUpdateRules(zone, host), keys }, host);
    },
  },
};

/** Kinds that begin with `X-` are free for clients to use. */
const isCustomKind = (name: string): boolean => name.startsWith("X-");

function requireKind(name: string): MetadataKind {
  if (isCustomKind(name)) return makeAttributeKind(name, true);
  if (Object.hasOwn(KINDS, name)) return KINDS[name]!;
  throw new Refusal(`kind: Azimuth has no metadata ${quoted(name)}`);
}

const makeMetadataDocument = (kind: string, metadata: readonly string[]) => ({
  kind,
  metadata,
  type: "Metadata",
});

export function listMetadata(call: Call): Reply {
  const zone = requireZone(call, "manage");
  const names = [...Object.keys(KINDS), ...Object.keys(zone.attributes).filter(isCustomKind)];
  const documents = names.map((name) =>
    makeMetadataDocument(name, requireKind(name).read(zone, call.host)),
  );
  return documentReply(documents.filter(({ metadata }) => metadata.length > 0));
}

export function getMetadata(call: Call): Reply {
  const zone = requireZone(call, "manage");
  const name = call.request.params["kind"] ?? "";
  return documentReply(makeMetadataDocument(name, requireKind(name).read(zone, call.host)));
}

export async function addMetadata(call: Call): Promise<Reply> {
  const { zone } = requireZone(call, "manage");
  const name = textAt((await call.document())["kind"], "kind");
  const values = await readMetadataValues(call);
  return documentReply(await changeMetadata(call, zone, name, (old) => [...old, ...values]), 201);
}

export async function putMetadata(call: Call): Promise<Reply> {
  const { zone } = requireZone(call, "manage");
  const values = await readMetadataValues(call);
  return documentReply(
    await changeMetadata(call, zone, call.request.params["kind"] ?? "", () => values),
  );
}

export async function deleteMetadata(call: Call): Promise<Reply> {
  await changeMetadata(
    call,
    requireZone(call, "manage").zone,
    call.request.params["kind"] ?? "",
    () => [],
  );
  return NO_CONTENT;
}

async function readMetadataValues(call: Call): Promise<readonly string[]> {
  const values = textsAt((await call.document())["metadata"], "metadata");
  if (values === null) throw new Refusal("metadata: is missing");
  call.audited["metadata"] = values;
  return values;
}

async function changeMetadata(
  call: Call,
  apex: string,
  name: string,
  edit: (old: readonly string[]) => readonly string[],
) {
  const { host } = call;
  const { read, write } = requireKind(name);
  call.audited["kind"] = name;

  if (write === undefined) throw new Refusal(`kind: ${name} is changed by a field of the zone`);
  // `edit([])` gives the values that the request itself sets.
  if (name === "AXFR-SOURCE" && requireZone(call).role === "secondary" && edit([]).length > 0) {
    throw new Refusal(NO_SOURCE);
  }

  const zone = await editZone(call, apex, (current) =>
    write(current, [...new Set(edit(read(current, host)))], host),
  );
  return makeMetadataDocument(name, read(zone, host));
}
