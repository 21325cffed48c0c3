// SPDX-License-Identifier: Apache-2.0
/**
 * A zone without its RRsets, as PowerDNS describes it and as a request changes it. Fields that mean
 * nothing here are kept as attributes of the zone, because tools such as Terraform read them back.
 */

import { serialAdd } from "../../dns/zone/serial.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import {
  type Fields,
  idOf,
  isMissing,
  nameOfId,
  quoted,
  Refusal,
  textAt,
  textsAt,
} from "../../runtime/powerdns/fields.ts";
import { SERVER } from "../../runtime/powerdns/protocol.ts";
import { DEFAULTS } from "../../steering/resource/added-lists.ts";
import { parseServer, printServer } from "../../steering/resource/server-address.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { ZoneProperties, ZoneResource } from "../zones/resource.ts";
import { dnssecAfter, isSigned, nsec3Of } from "./signing.ts";

const KINDS: Readonly<Record<string, string>> = {
  native: "Native",
  master: "Master",
  primary: "Master",
  slave: "Slave",
  secondary: "Slave",
  consumer: "Consumer",
};

/** Only a secondary would use that metadata, and a master that is given by address has no source. */
export const NO_SOURCE =
  "A secondary zone cannot have AXFR-SOURCE: give it a remote of the configuration with `source`";

function kindOf({ loop }: Host, { zone, role, isCatalog, attributes }: ZoneResource): string {
  if (loop.core.zones.get(zone)?.zone.transfer.isProduced) return "Producer";
  if (role === "secondary") return isCatalog ? "Consumer" : "Slave";
  return attributes["kind"] === "Native" ? "Native" : "Master";
}

/** PowerDNS leaves out the usual port. */
export function serverText(text: string): string {
  const server = parseServer(text, 53);
  if (typeof server === "string") return text;
  return server.port === 53 ? server.host : printServer(server);
}

/** The fields that do not depend on signing. */
export function zoneOutline(host: Host, zone: ZoneResource) {
  const { zone: name, serial, attributes, primaries } = zone;
  const id = idOf(name);
  return {
    account: attributes["account"] ?? "",
    catalog: attributes["catalog"] ?? "",
    id,
    kind: kindOf(host, zone),
    last_check: 0,
    masters: primaries.map(serverText),
    name,
    notified_serial: 0,
    serial,
    url: `${SERVER}/zones/${id}`,
  };
}

export function zoneSummary(host: Host, zone: ZoneResource) {
  return {
    ...zoneOutline(host, zone),
    dnssec: isSigned(host, zone.zone),
    edited_serial: serialAdd(zone.serial, host.loop.signing.factsOf(zone.zone)?.serialOffset ?? 0),
  };
}

export function zoneDetails(host: Host, zone: ZoneResource) {
  const { settings, attributes } = zone;
  const ids = (keys: readonly string[]) => keys.map((key) => idOf(keyName(host, key)));
  const { soa_edit_api: serialRule = "" } = attributes;
  return {
    ...zoneSummary(host, zone),
    api_rectify: attributes["api_rectify"] === "1",
    master_tsig_key_ids: ids(keysIn(settings.allowTransfer)),
    nsec3narrow: false,
    nsec3param: nsec3Of(host, zone.zone),
    slave_tsig_key_ids: ids(settings.key === undefined ? [] : [settings.key]),
    soa_edit: attributes["soa_edit"] ?? "",
    // DNSControl cannot read an empty one.
    ...(serialRule === "" ? {} : { soa_edit_api: serialRule }),
  };
}

type AccessList = ZoneSettings["allowTransfer"];
export type AccessRow = NonNullable<AccessList>[number];

export const isKeyAlone = (row: AccessRow): row is AccessRow & { readonly key: string } =>
  typeof row !== "string" &&
  row.key !== undefined &&
  row.prefix === undefined &&
  !row.tls &&
  row.certificate === undefined;

/** The ids of the keys that are enough for a list. */
export const keysIn = (list: AccessList = []): readonly string[] =>
  list.filter(isKeyAlone).map(({ key }) => key);

/**
 * The list with `entries` in the place of those that `isOwn` picks. As in PowerDNS, a zone that had the
 * list of all zones keeps it.
 */
export function withEntries<T extends AccessRow>(
  list: readonly (T | string)[] = [DEFAULTS],
  isOwn: (row: T | string) => boolean,
  entries: readonly T[],
): (T | string)[] | undefined {
  const rows = [...list.filter((row) => row !== DEFAULTS && !isOwn(row)), ...entries];
  if (rows.length === 0) return undefined;
  return list.includes(DEFAULTS) ? [...rows, DEFAULTS] : rows;
}

export function keyName({ configuration }: Host, id: string): string {
  return configuration.desired().keys.find((key) => key.id === id)?.name ?? id;
}

/** The id of the key of this name. */
export function keyId({ configuration }: Host, name: string, path: string): string {
  const wanted = nameOfId(name);
  const found = configuration.desired().keys.find((key) => key.name === wanted);
  if (found === undefined) throw new Refusal(`${path}: there is no key ${wanted}`);
  return found.id;
}

/** `now` with the fields that `document` has. `zone` is null for a new one. */
export function editedBy(
  host: Host,
  document: Fields,
  now: ZoneProperties,
  zone: ZoneResource | null,
): ZoneProperties {
  const attributes = { ...now.attributes };
  const settings = { ...now.settings };
  settings.dnssec = dnssecAfter(host, document, settings.dnssec, zone?.zone ?? null);
  for (const field of ["account", "catalog", "soa_edit", "soa_edit_api"]) {
    if (isMissing(document[field])) continue;
    const text = textAt(document[field], field);
    // DNSControl knows only upper case, and octoDNS sends lower case.
    if (text !== "") attributes[field] = field.startsWith("soa") ? text.toUpperCase() : text;
    else delete attributes[field];
  }
  if (document["api_rectify"] === true) attributes["api_rectify"] = "1";
  if (document["api_rectify"] === false) delete attributes["api_rectify"];

  const was = zone && kindOf(host, zone);
  const given = document["kind"] ?? was;
  const kind = was !== null && given === was ? was : kindAt(given);
  if (kind !== was) settings.catalog = kind === "Consumer" || undefined;
  // The option would sign its members instead.
  if (
    settings.catalog &&
    (document["dnssec"] || (zone && kind !== was && isSigned(host, zone.zone)))
  ) {
    throw new Refusal("dnssec: a Consumer zone cannot be signed");
  }
  const masters = textsAt(document["masters"], "masters")?.map(masterAt);
  const isSecondary = kind === "Slave" || kind === "Consumer";
  if (kind === "Native") attributes["kind"] = kind;
  else delete attributes["kind"];
  const current = zone?.primaries.map(serverText) ?? [];
  const wanted = isSecondary ? (masters ?? current) : [];
  if (isSecondary && wanted.length === 0) throw new Refusal("masters: a secondary zone needs one");
  if (isSecondary && current.length === 0 && "AXFR-SOURCE" in attributes) {
    throw new Refusal(NO_SOURCE);
  }
  // Otherwise remotes that are given by id stay.
  if (wanted.join() !== current.join()) settings.primaries = isSecondary ? wanted : undefined;

  const keysAt = (field: string) =>
    textsAt(document[field], field)?.map((name, i) => keyId(host, name, `${field}.${i}`));
  const [allowed, signing] = [keysAt("master_tsig_key_ids"), keysAt("slave_tsig_key_ids")];
  if (allowed !== undefined && allowed.join() !== keysIn(settings.allowTransfer).join()) {
    const rows = allowed.map((key) => ({ key, tls: false }));
    settings.allowTransfer = withEntries<AccessRow>(settings.allowTransfer, isKeyAlone, rows);
  }
  if ((signing?.length ?? 0) > 1) throw new Refusal("slave_tsig_key_ids: may have only one key");
  if (signing !== undefined) settings.key = signing[0];
  return { settings: withoutUndefined(settings), attributes };
}

export const withoutUndefined = (settings: ZoneSettings): ZoneSettings =>
  Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));

function kindAt(value: unknown): string {
  const text = textAt(value, "kind").toLowerCase();
  if (Object.hasOwn(KINDS, text)) return KINDS[text]!;
  const advice = text === "producer" ? "; a Producer needs section catalogs of azimuth.yaml" : "";
  throw new Refusal(`kind: must be Native, Master, Slave or Consumer${advice}`);
}

function masterAt(text: string, index: number): string {
  const server = parseServer(text, 53);
  if (typeof server === "string") throw new Refusal(`masters.${index}: ${quoted(text)}: ${server}`);
  return serverText(text);
}
