// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the settings of one PowerDNS zone: its primaries, transfers, NOTIFY, updates and
 * signing. They come from the zone's metadata and from pdns.conf.
 */
import { parseServer } from "../../../steering/resource/server-address.ts";
import { type Draft, type DraftZone, note, noteZoneSetting, type Place } from "../draft.ts";
import { buildAccessRule } from "../draft-access.ts";
import { addRemoteAddress } from "../draft-remotes.ts";
import { omitEmptyZoneLists } from "../draft-zones.ts";
import { coversEverybody } from "../everybody.ts";
import { convertSignedZone, type FormerSigner } from "../signing.ts";

/** The settings of pdns.conf, by name. */
export type Settings = ReadonlyMap<string, string>;

export interface ZoneSource {
  readonly draft: Draft;
  readonly at: Place;
  readonly settings: Settings;
  /** Without its final dot. */
  readonly name: string;
  /** The zone's own settings, by kind, such as ALSO-NOTIFY. */
  readonly metadata: ReadonlyMap<string, readonly string[]>;
}

/**
 * The kinds of metadata that get no note: those converted here, and those about serials and
 * signing.
 */
export const KNOWN_METADATA: ReadonlySet<string> = new Set([
  "ALLOW-AXFR-FROM",
  "ALLOW-DNSUPDATE-FROM",
  "ALSO-NOTIFY",
  "AXFR-MASTER-TSIG",
  "AXFR-SOURCE",
  "ENABLE-LUA-RECORDS",
  "TSIG-ALLOW-AXFR",
  "TSIG-ALLOW-DNSUPDATE",
  "API-RECTIFY",
  "CATALOG-HASH",
  "NSEC3NARROW",
  "NSEC3PARAM",
  "PRESIGNED",
  "SOA-EDIT-API",
  "SOA-EDIT-DNSUPDATE",
]);

export const splitPdnsList = (text = ""): readonly string[] => text.split(/[\s,]+/).filter(Boolean);

/**
 * Whether a switch is on under any of its names (some have an older one too). A switch without a
 * value is on.
 */
export const isOn = (settings: Settings, ...names: readonly string[]): boolean =>
  names.some((name) => !["no", "off"].includes(settings.get(name) ?? "no"));

const listMetadata = ({ metadata }: ZoneSource, kind: string): readonly string[] =>
  (metadata.get(kind) ?? []).flatMap((value) => splitPdnsList(value));

/**
 * Adds servers to the draft, and returns their ids. `source` is the local address to contact them
 * from.
 */
function addRemotes(zone: ZoneSource, addresses: readonly string[], key?: string, source?: string) {
  const { draft, at } = zone;
  return addresses.flatMap((text) => {
    const server = parseServer(text, 53);
    if (typeof server === "string") note(draft, at, `server ${text} is left out: ${server}`);
    if (typeof server === "string") return [];
    return addRemoteAddress(draft, at, { ...server, key: key ?? null, source }) ?? [];
  });
}

export function convertPdnsPrimaries(
  zone: ZoneSource,
  masters: readonly string[],
): readonly string[] {
  const [key] = listMetadata(zone, "AXFR-MASTER-TSIG");
  return addRemotes(zone, masters, key, listMetadata(zone, "AXFR-SOURCE")[0]);
}

/**
 * Converts the rules for transfers, updates and NOTIFY. `kind` is PowerDNS's kind of zone: Master
 * and Slave are primary and secondary, Producer and Consumer the same for catalogs. A Native zone
 * sends no NOTIFY.
 */
export function convertPdnsZoneRules(zone: ZoneSource, kind: string): DraftZone {
  const { settings } = zone;
  const isSecondary = kind === "Slave" || kind === "Consumer";
  const notifies = isSecondary
    ? isOn(settings, "secondary-do-renotify", "slave-renotify")
    : kind !== "Native" && isOn(settings, "primary", "master");
  return {
    ...omitEmptyZoneLists({
      allowTransfer: convertTransferAccess(zone),
      allowUpdate: isSecondary ? [] : convertUpdateAccess(zone),
    }),
    ...(notifies ? convertNotify(zone) : {}),
  };
}

/** A client may transfer the zone if it has one of the addresses, or one of the keys. */
function convertTransferAccess(zone: ZoneSource) {
  const { draft, at, settings, name } = zone;
  if (isOn(settings, "disable-axfr")) return [];

  const prefixes = [
    ...splitPdnsList(settings.get("allow-axfr-ips")),
    ...listMetadata(zone, "ALLOW-AXFR-FROM"),
  ];
  // AUTO-NS stands for the servers of the zone's NS records.
  const isAuto = (text: string): boolean => text.toUpperCase() === "AUTO-NS";
  if (prefixes.some(isAuto)) {
    noteZoneSetting(draft, at, name, "AUTO-NS is left out: write these servers in allowTransfer");
  }

  const rules = [
    ...prefixes.filter((prefix) => !isAuto(prefix)).map((prefix) => ({ prefix, key: null })),
    ...listMetadata(zone, "TSIG-ALLOW-AXFR").map((key) => ({ prefix: null, key })),
  ];
  return rules.flatMap((rule) => buildAccessRule(draft, at, rule) ?? []);
}

/** PowerDNS requires one of the addresses, and also one of the keys if the zone has any. */
function convertUpdateAccess(zone: ZoneSource) {
  const { draft, at, settings, name } = zone;
  if (!isOn(settings, "dnsupdate")) return [];
  if (settings.get("lua-dnsupdate-policy-script")) {
    note(draft, at, "no zone gets updates, since lua-dnsupdate-policy-script is not mapped");
    return [];
  }

  const keys = listMetadata(zone, "TSIG-ALLOW-DNSUPDATE");
  const zonePrefixes = listMetadata(zone, "ALLOW-DNSUPDATE-FROM");
  const prefixes = [...splitPdnsList(settings.get("allow-dnsupdate-from")), ...zonePrefixes];
  if (keys.length === 0 && prefixes.length > 0) {
    const text = "updates without a key are left out";
    if (zonePrefixes.length > 0) noteZoneSetting(draft, at, name, text);
    else note(draft, at, `allow-dnsupdate-from: ${text}`);
  }

  return keys.flatMap((key) =>
    prefixes.flatMap((prefix) => buildAccessRule(draft, at, { prefix, key }) ?? []),
  );
}

function convertNotify(zone: ZoneSource): DraftZone {
  const { draft, at, settings } = zone;
  const addresses = [
    ...splitPdnsList(settings.get("also-notify")),
    ...listMetadata(zone, "ALSO-NOTIFY"),
  ];
  // PowerDNS signs NOTIFY with the first key that may transfer the zone.
  const [key] = isOn(settings, "send-signed-notify") ? listMetadata(zone, "TSIG-ALLOW-AXFR") : [];

  // PowerDNS notifies those servers of the NS records that are inside `only-notify`. We can express
  // only all or none.
  const onlyNotify = splitPdnsList(settings.get("only-notify"));
  const notifiesAllNs = coversEverybody(onlyNotify);
  if (!notifiesAllNs && onlyNotify.length > 0) {
    note(draft, at, "only-notify is not mapped: write these servers in notify, or set notifyNs");
  }

  const notify = addRemotes(zone, addresses, key);
  return { ...omitEmptyZoneLists({ notify }), ...(notifiesAllNs ? { notifyNs: true } : {}) };
}

/** Whether the zone was signed elsewhere, so that PowerDNS only serves its signatures. */
export const isPresigned = ({ metadata }: ZoneSource): boolean =>
  metadata.get("PRESIGNED")?.[0] === "1";

export function withSigning(source: ZoneSource, row: DraftZone): DraftZone {
  return convertSignedZone(source.draft, source.at, source.name, readPdnsSigner(source), row);
}

/**
 * Returns how PowerDNS signs the zone. If the place of the keys is not known, it adds a note on how
 * to get them.
 */
export function readPdnsSigner(source: ZoneSource): FormerSigner {
  const { draft, at, name, settings, metadata } = source;
  const database = settings.get("gsqlite3-database") || settings.get("bind-dnssec-db");
  // `keys` is the SQLite database with the private keys. PowerDNS has none for a presigned zone.
  const keys = isPresigned(source) ? null : database || null;
  const hasNsec3 = metadata.get("NSEC3PARAM")?.some(Boolean) === true;

  const advice = isPresigned(source)
    ? "it is presigned: in `azimuth dnssec import`, replace KEYS with the keys of its signer. Or make it a secondary of that signer"
    : `in \`azimuth dnssec import\`, replace KEYS with a file that has the output of \`pdnsutil export-zone-key ${name} ID\` for each key`;
  if (keys === null) noteZoneSetting(draft, at, name, advice);
  return { name: hasNsec3 ? "powerdns-nsec3" : "powerdns", keys, hasNsec3 };
}

export const runsLua = ({ settings, metadata }: ZoneSource): boolean =>
  isOn(settings, "enable-lua-records") || metadata.get("ENABLE-LUA-RECORDS")?.[0] === "1";

export function noteMetadata({ draft, at, name, metadata }: ZoneSource): void {
  for (const [kind, values] of metadata) {
    if (KNOWN_METADATA.has(kind) || !values.some(Boolean)) continue;
    noteZoneSetting(draft, at, name, `metadata ${kind} is not mapped`);
  }
}
