// SPDX-License-Identifier: Apache-2.0
/**
 * The metadata of a zone: the kinds that are settings here, and those that are only kept. A kind that
 * should have an effect and would have none is refused.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { quoted, Refusal, textAt, textsAt } from "../../runtime/powerdns/fields.ts";
import { documentReply, NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import { parsePrefix } from "../../steering/geo/prefix.ts";
import { DEFAULTS } from "../../steering/resource/added-lists.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { ZoneProperties } from "../zones/resource.ts";
import { type Call, zoneOf } from "./call.ts";
import { editZone } from "./manage.ts";
import {
  type AccessRow,
  keyId,
  keyName,
  keysIn,
  NO_SOURCE,
  serverText,
  withEntries,
  withoutUndefined,
} from "./settings.ts";

interface Kind {
  read(zone: ZoneProperties, host: Host): readonly string[];
  /** Not given for a kind that only the fields of the zone change, as in PowerDNS. */
  write?(zone: ZoneProperties, values: readonly string[], host: Host): ZoneProperties;
}

const withSettings = (zone: ZoneProperties, more: ZoneSettings): ZoneProperties => ({
  attributes: zone.attributes,
  settings: withoutUndefined({ ...zone.settings, ...more }),
});

const orNone = <T>(list: readonly T[]): T[] | undefined =>
  list.length > 0 ? [...list] : undefined;

/** `isList`: the attribute has all values as JSON, and not only the first one. */
function attribute(name: string, isList: boolean): Required<Kind> {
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

const namesOf = (host: Host, ids: readonly string[]) => ids.map((id) => keyName(host, id));

const isAddress = (row: AccessRow): row is string => typeof row === "string" && row !== DEFAULTS;

/** They are kept apart from `allowUpdate`, since they may come before the first key. */
const updateSources = attribute("ALLOW-DNSUPDATE-FROM", true);

const networkOf = (text: string): string =>
  text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`;

/** The keys that the metadata has put into `allowUpdate`, and the other rules there. */
function updateRules(zone: ZoneProperties, host: Host) {
  const prefixes = updateSources.read(zone, host).map(networkOf);
  const keyOf = (row: AccessRow): string | undefined => {
    if (typeof row === "string" || row.tls) return undefined;
    return row.prefix === undefined || prefixes.includes(row.prefix) ? row.key : undefined;
  };
  const rows = zone.settings.allowUpdate ?? [];
  const keys = [...new Set(rows.flatMap((row) => keyOf(row) ?? []))];
  return { keys, others: rows.filter((row) => keyOf(row) === undefined) };
}

/** An update needs one of the keys, and one of the sources if the zone has any. */
function withUpdates(
  zone: ZoneProperties,
  { keys, others }: ReturnType<typeof updateRules>,
  host: Host,
): ZoneProperties {
  const sources = updateSources.read(zone, host).map((text) => ({ prefix: networkOf(text) }));
  const rows = keys.flatMap((key) =>
    (orNone(sources) ?? [{}]).map((source) => ({ ...source, key, tls: false })),
  );
  return withSettings(zone, { allowUpdate: orNone([...others, ...rows]) });
}

const KINDS: Readonly<Record<string, Kind>> = {
  "ALLOW-AXFR-FROM": {
    read: ({ settings }) => settings.allowTransfer?.filter(isAddress) ?? [],
    write(zone, values) {
      const allowTransfer = withEntries<AccessRow>(zone.settings.allowTransfer, isAddress, values);
      return withSettings(zone, { allowTransfer });
    },
  },
  "ALLOW-DNSUPDATE-FROM": {
    read: updateSources.read,
    write(zone, values, host) {
      const wrong = values.find((text) => typeof parsePrefix(networkOf(text)) === "string");
      if (wrong !== undefined) throw new Refusal(`metadata: ${quoted(wrong)} is not a network`);
      const [rules, next] = [updateRules(zone, host), updateSources.write(zone, values, host)];
      return rules.keys.length === 0 ? next : withUpdates(next, rules, host);
    },
  },
  "ALSO-NOTIFY": {
    read: ({ settings }) => settings.notify?.filter(isAddress).map(serverText) ?? [],
    write: (zone, values) =>
      withSettings(zone, { notify: withEntries<string>(zone.settings.notify, isAddress, values) }),
  },
  "AXFR-MASTER-TSIG": {
    read: ({ settings: { key } }, host) => namesOf(host, key === undefined ? [] : [key]),
  },
  "AXFR-SOURCE": attribute("AXFR-SOURCE", true),
  "SOA-EDIT": attribute("soa_edit", false),
  "SOA-EDIT-API": { read: attribute("soa_edit_api", false).read },
  "SOA-EDIT-DNSUPDATE": attribute("soa_edit_dnsupdate", false),
  "TSIG-ALLOW-AXFR": {
    read: ({ settings }, host) => namesOf(host, keysIn(settings.allowTransfer)),
  },
  "TSIG-ALLOW-DNSUPDATE": {
    read: (zone, host) => namesOf(host, updateRules(zone, host).keys),
    write(zone, values, host) {
      const ids = values.map((name, i) => keyId(host, name, `metadata.${i}`));
      const keys = [...new Set(ids)];
      return withUpdates(zone, { ...updateRules(zone, host), keys }, host);
    },
  },
};

const isOwn = (name: string): boolean => name.startsWith("X-");

function kindNamed(name: string): Kind {
  if (isOwn(name)) return attribute(name, true);
  if (Object.hasOwn(KINDS, name)) return KINDS[name]!;
  throw new Refusal(`kind: Azimuth has no metadata ${quoted(name)}`);
}

const documentOf = (kind: string, metadata: readonly string[]) => ({
  kind,
  metadata,
  type: "Metadata",
});

export function listMetadata(call: Call): Reply {
  const zone = zoneOf(call, "manage");
  const names = [...Object.keys(KINDS), ...Object.keys(zone.attributes).filter(isOwn)];
  const all = names.map((name) => documentOf(name, kindNamed(name).read(zone, call.host)));
  return documentReply(all.filter(({ metadata }) => metadata.length > 0));
}

export function getMetadata(call: Call): Reply {
  const zone = zoneOf(call, "manage");
  const name = call.request.params["kind"] ?? "";
  return documentReply(documentOf(name, kindNamed(name).read(zone, call.host)));
}

export async function addMetadata(call: Call): Promise<Reply> {
  const { zone } = zoneOf(call, "manage");
  const name = textAt((await call.document())["kind"], "kind");
  const values = await valuesOf(call);
  return documentReply(await change(call, zone, name, (old) => [...old, ...values]), 201);
}

export async function putMetadata(call: Call): Promise<Reply> {
  const { zone } = zoneOf(call, "manage");
  const values = await valuesOf(call);
  return documentReply(await change(call, zone, call.request.params["kind"] ?? "", () => values));
}

export async function deleteMetadata(call: Call): Promise<Reply> {
  await change(call, zoneOf(call, "manage").zone, call.request.params["kind"] ?? "", () => []);
  return NO_CONTENT;
}

async function valuesOf(call: Call): Promise<readonly string[]> {
  const values = textsAt((await call.document())["metadata"], "metadata");
  if (values === null) throw new Refusal("metadata: is missing");
  call.audited["metadata"] = values;
  return values;
}

async function change(
  call: Call,
  apex: string,
  name: string,
  edit: (old: readonly string[]) => readonly string[],
) {
  const { host } = call;
  const { read, write } = kindNamed(name);
  call.audited["kind"] = name;
  if (write === undefined) throw new Refusal(`kind: ${name} is changed by a field of the zone`);
  if (name === "AXFR-SOURCE" && zoneOf(call).role === "secondary" && edit([]).length > 0) {
    throw new Refusal(NO_SOURCE);
  }
  const zone = await editZone(call, apex, (now) =>
    write(now, [...new Set(edit(read(now, host)))], host),
  );
  return documentOf(name, read(zone, host));
}
