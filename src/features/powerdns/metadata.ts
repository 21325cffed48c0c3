// SPDX-License-Identifier: Apache-2.0
/**
 * The metadata of a zone: the kinds that are settings here, and those that are only kept. A kind that
 * should have an effect and would have none is refused.
 */

import type { Host } from "../../host/service.ts";
import type { Reply } from "../../http/problem.ts";
import type { ZoneSettings } from "../../resource/zone-settings.ts";
import type { ZoneProperties } from "../zones/resource.ts";
import { type Call, zoneOf } from "./call.ts";
import { quoted, Refusal, textAt, textsAt } from "./fields.ts";
import { editZone } from "./manage.ts";
import { documentReply, NO_CONTENT } from "./protocol.ts";
import { keyId, keyName, keysIn, serverText, withKeys, withoutUndefined } from "./settings.ts";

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

const KINDS: Readonly<Record<string, Kind>> = {
  "ALLOW-AXFR-FROM": {
    read: ({ settings }) => settings.allowTransfer?.filter((row) => typeof row === "string") ?? [],
    write(zone, values) {
      const others = zone.settings.allowTransfer?.filter((row) => typeof row !== "string") ?? [];
      return withSettings(zone, { allowTransfer: orNone([...others, ...values]) });
    },
  },
  "ALSO-NOTIFY": {
    read: ({ settings }) => settings.notify?.map(serverText) ?? [],
    write: (zone, values) => withSettings(zone, { notify: orNone(values) }),
  },
  "AXFR-MASTER-TSIG": {
    read: ({ settings: { key } }, host) => namesOf(host, key === undefined ? [] : [key]),
  },
  "SOA-EDIT": attribute("soa_edit", false),
  "SOA-EDIT-API": { read: attribute("soa_edit_api", false).read },
  "TSIG-ALLOW-AXFR": {
    read: ({ settings }, host) => namesOf(host, keysIn(settings.allowTransfer)),
  },
  "TSIG-ALLOW-DNSUPDATE": {
    read: ({ settings }, host) => namesOf(host, keysIn(settings.allowUpdate)),
    write(zone, values, host) {
      const ids = values.map((name, i) => keyId(host, name, `metadata.${i}`));
      const keys = [...new Set(ids)];
      return withSettings(zone, { allowUpdate: withKeys(zone.settings.allowUpdate, keys) });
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
  const zone = await editZone(call, apex, (now) =>
    write(now, [...new Set(edit(read(now, host)))], host),
  );
  return documentOf(name, read(zone, host));
}
