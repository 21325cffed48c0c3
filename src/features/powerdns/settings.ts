// SPDX-License-Identifier: Apache-2.0
/**
 * Translates between the settings of a zone and the zone object of the PowerDNS API, without its
 * RRsets. Fields that have no effect here are kept as attributes of the zone, because tools such as
 * Terraform read them back.
 */

import { serialAdd } from "../../dns/zone/serial.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import {
  type Fields,
  isMissing,
  nameOfId,
  nameToPowerDnsId,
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
import { formatNsec3Param, isSigned, resolveDnssecOption } from "./signing.ts";

const KINDS: Readonly<Record<string, string>> = {
  native: "Native",
  master: "Master",
  primary: "Master",
  slave: "Slave",
  secondary: "Slave",
  consumer: "Consumer",
};

/**
 * The metadata AXFR-SOURCE would matter only to a secondary, and a master that is given by address
 * cannot have a source address here.
 */
export const NO_SOURCE =
  "A secondary zone cannot have AXFR-SOURCE: give it a remote of the configuration with `source`";

function findZoneKind({ loop }: Host, { zone, role, isCatalog, attributes }: ZoneResource): string {
  if (loop.core.zones.get(zone)?.zone.transfer.isProduced) return "Producer";
  if (role === "secondary") return isCatalog ? "Consumer" : "Slave";
  return attributes["kind"] === "Native" ? "Native" : "Master";
}

/** Formats the address of a server as PowerDNS does, without the port if that is 53. */
export function formatPowerDnsServer(text: string): string {
  const server = parseServer(text, 53);
  // A string is a parse error, as for the id of a remote.
  if (typeof server === "string") return text;
  return server.port === 53 ? server.host : printServer(server);
}

/** Builds the fields of the zone object that do not depend on signing. */
export function buildZoneOutline(host: Host, zone: ZoneResource) {
  const { zone: name, serial, attributes, primaries } = zone;
  const id = nameToPowerDnsId(name);
  return {
    account: attributes["account"] ?? "",
    catalog: attributes["catalog"] ?? "",
    id,
    kind: findZoneKind(host, zone),
    last_check: 0,
    masters: primaries.map(formatPowerDnsServer),
    name,
    notified_serial: 0,
    serial,
    url: `${SERVER}/zones/${id}`,
  };
}

export function buildZoneSummary(host: Host, zone: ZoneResource) {
  return {
    ...buildZoneOutline(host, zone),
    dnssec: isSigned(host, zone.zone),
    edited_serial: serialAdd(zone.serial, host.loop.signing.factsOf(zone.zone)?.serialOffset ?? 0),
  };
}

export function buildZoneDetails(host: Host, zone: ZoneResource) {
  const { settings, attributes } = zone;
  const toKeyIds = (keys: readonly string[]) =>
    keys.map((key) => nameToPowerDnsId(findTsigKeyName(host, key)));
  const { soa_edit_api: serialRule = "" } = attributes;
  return {
    ...buildZoneSummary(host, zone),
    api_rectify: attributes["api_rectify"] === "1",
    master_tsig_key_ids: toKeyIds(listKeyOnlyRules(settings.allowTransfer)),
    nsec3narrow: false,
    nsec3param: formatNsec3Param(host, zone.zone),
    slave_tsig_key_ids: toKeyIds(settings.key === undefined ? [] : [settings.key]),
    soa_edit: attributes["soa_edit"] ?? "",
    // An empty value is left out, because DNSControl cannot read it.
    ...(serialRule === "" ? {} : { soa_edit_api: serialRule }),
  };
}

type AccessList = ZoneSettings["allowTransfer"];
export type AccessRow = NonNullable<AccessList>[number];

/** Whether a rule of an access list has a key and no other condition. */
export const isKeyAlone = (row: AccessRow): row is AccessRow & { readonly key: string } =>
  typeof row !== "string" &&
  row.key !== undefined &&
  row.prefix === undefined &&
  !row.tls &&
  row.certificate === undefined;

/** Lists the ids of the keys that an access list accepts without any other condition. */
export const listKeyOnlyRules = (list: AccessList = []): readonly string[] =>
  list.filter(isKeyAlone).map(({ key }) => key);

/**
 * Replaces the entries of a list that `isReplaced` selects with `entries`. `DEFAULTS` stands for
 * the list in `zoneDefaults`; as in PowerDNS, a zone that inherited it goes on inheriting it.
 */
export function withReplacedEntries<T extends AccessRow>(
  list: readonly (T | string)[] = [DEFAULTS],
  isReplaced: (row: T | string) => boolean,
  entries: readonly T[],
): (T | string)[] | undefined {
  const rows = [...list.filter((row) => row !== DEFAULTS && !isReplaced(row)), ...entries];
  // Without entries of its own, the setting is removed, and the zone inherits the default list.
  if (rows.length === 0) return undefined;
  return list.includes(DEFAULTS) ? [...rows, DEFAULTS] : rows;
}

export function findTsigKeyName({ configuration }: Host, id: string): string {
  return configuration.desired().keys.find((key) => key.id === id)?.name ?? id;
}

/**
 * Returns the id of the key with this name. `path` is the field of the request, for the refusal if
 * there is no such key.
 */
export function requireTsigKeyId({ configuration }: Host, name: string, path: string): string {
  const absoluteName = nameOfId(name);
  const match = configuration.desired().keys.find((key) => key.name === absoluteName);
  if (match === undefined) throw new Refusal(`${path}: there is no key ${absoluteName}`);
  return match.id;
}

type MutableSettings = { -readonly [Key in keyof ZoneSettings]: ZoneSettings[Key] };

/**
 * Returns the properties `current` with the fields of the request applied. `zone` is null for a new
 * zone.
 */
export function applyZoneFields(
  host: Host,
  document: Fields,
  current: ZoneProperties,
  zone: ZoneResource | null,
): ZoneProperties {
  const attributes = { ...current.attributes };
  const settings = { ...current.settings };

  settings.dnssec = resolveDnssecOption(host, document, settings.dnssec, zone?.zone ?? null);
  applyAttributeFields(document, attributes);
  applyKindAndMasters(host, document, zone, settings, attributes);
  applyTsigKeyFields(host, document, settings);
  return { settings: withoutUndefined(settings), attributes };
}

/** Copies the fields that are only stored into `attributes`. An empty text removes its attribute. */
function applyAttributeFields(document: Fields, attributes: Record<string, string>): void {
  for (const field of ["account", "catalog", "soa_edit", "soa_edit_api"]) {
    if (isMissing(document[field])) continue;

    const text = textAt(document[field], field);
    // DNSControl knows only upper case, and octoDNS sends lower case.
    if (text !== "") attributes[field] = field.startsWith("soa") ? text.toUpperCase() : text;
    else delete attributes[field];
  }

  if (document["api_rectify"] === true) attributes["api_rectify"] = "1";
  if (document["api_rectify"] === false) delete attributes["api_rectify"];
}

/** Sets the role of the zone in `settings` and `attributes`, from the fields `kind` and `masters`. */
function applyKindAndMasters(
  host: Host,
  document: Fields,
  zone: ZoneResource | null,
  settings: MutableSettings,
  attributes: Record<string, string>,
): void {
  const oldKind = zone && findZoneKind(host, zone);
  const requestedKind = document["kind"] ?? oldKind;
  // An unchanged kind is not parsed, because `parseKind` would refuse "Producer".
  const kind = oldKind !== null && requestedKind === oldKind ? oldKind : parseKind(requestedKind);
  if (kind !== oldKind) settings.catalog = kind === "Consumer" || undefined;

  // On a catalog, the option `dnssec` would sign its members instead.
  const signsCatalog =
    settings.catalog &&
    (document["dnssec"] || (zone && kind !== oldKind && isSigned(host, zone.zone)));
  if (signsCatalog) throw new Refusal("dnssec: a Consumer zone cannot be signed");

  const masters = textsAt(document["masters"], "masters")?.map(parseMaster);
  const isSecondary = kind === "Slave" || kind === "Consumer";
  if (kind === "Native") attributes["kind"] = kind;
  else delete attributes["kind"];

  const oldMasters = zone?.primaries.map(formatPowerDnsServer) ?? [];
  const newMasters = isSecondary ? (masters ?? oldMasters) : [];
  if (isSecondary && newMasters.length === 0)
    throw new Refusal("masters: a secondary zone needs one");
  // The zone becomes a secondary.
  if (isSecondary && oldMasters.length === 0 && "AXFR-SOURCE" in attributes) {
    throw new Refusal(NO_SOURCE);
  }

  // With unchanged addresses the setting stays, because it may name remotes by id.
  if (newMasters.join() !== oldMasters.join())
    settings.primaries = isSecondary ? newMasters : undefined;
}

/** Sets the keys that may transfer the zone, and the key that signs its requests to its masters. */
function applyTsigKeyFields(host: Host, document: Fields, settings: MutableSettings): void {
  const readKeyIds = (field: string) =>
    textsAt(document[field], field)?.map((name, i) =>
      requireTsigKeyId(host, name, `${field}.${i}`),
    );
  const allowedKeys = readKeyIds("master_tsig_key_ids");
  const requestKeys = readKeyIds("slave_tsig_key_ids");

  if (
    allowedKeys !== undefined &&
    allowedKeys.join() !== listKeyOnlyRules(settings.allowTransfer).join()
  ) {
    const rows = allowedKeys.map((key) => ({ key, tls: false }));
    settings.allowTransfer = withReplacedEntries<AccessRow>(
      settings.allowTransfer,
      isKeyAlone,
      rows,
    );
  }

  if ((requestKeys?.length ?? 0) > 1)
    throw new Refusal("slave_tsig_key_ids: may have only one key");
  if (requestKeys !== undefined) settings.key = requestKeys[0];
}

export const withoutUndefined = (settings: ZoneSettings): ZoneSettings =>
  Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));

function parseKind(value: unknown): string {
  const text = textAt(value, "kind").toLowerCase();
  if (Object.hasOwn(KINDS, text)) return KINDS[text]!;
  const advice = text === "producer" ? "; a Producer needs section catalogs of azimuth.yaml" : "";
  throw new Refusal(`kind: must be Native, Master, Slave or Consumer${advice}`);
}

function parseMaster(text: string, index: number): string {
  const server = parseServer(text, 53);
  if (typeof server === "string") throw new Refusal(`masters.${index}: ${quoted(text)}: ${server}`);
  return formatPowerDnsServer(text);
}
