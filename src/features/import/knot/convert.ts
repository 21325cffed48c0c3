// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import knot`: converts a knot.conf to azimuth.yaml (knot.conf(5) of Knot DNS 3).
 *
 * For items that a zone does not set, it inherits those of its template, or of the template
 * `default` if it names none.
 */

import { nameFromText } from "../../../dns/protocol/names.ts";
import { buildImport } from "../build-import.ts";
import {
  addKey,
  type Draft,
  type DraftZone,
  type Imported,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  type Place,
  type ReadText,
} from "../draft.ts";
import { putZone } from "../draft-zones.ts";
import { noteUnmapped } from "../harmless.ts";
import { convertSignedZone } from "../signing.ts";
import { createGeoip, isGeoip } from "./geoip.ts";
import { noteSynthesizedAnswers } from "./made-answers.ts";
import { isQueryModule, QUERY_MODULE } from "./query-acl.ts";
import { fillSettings, isMappedModule, SETTING_KEYS } from "./settings.ts";
import { createSigners, SIGNING_SECTIONS } from "./signing.ts";
import { type Block, isOn, parseKnotFile, readLastValue, type Section } from "./text.ts";
import { fillTls, TLS_KEYS } from "./tls.ts";
import {
  convertCatalogMembers,
  convertClients,
  convertZone,
  type Items,
  type Knot,
} from "./zone-items.ts";

export function importKnot(file: string, read: ReadText, zonesFolder?: string): Imported {
  return buildImport(
    file,
    (draft) => fillDraft(draft, parseKnotFile(file, read), read),
    zonesFolder,
  );
}

/** The TTL of a record without one, before any $TTL. */
const DEFAULT_TTL_SECS = 3600;

const MAPPED_SECTIONS = new Set([
  "server",
  "key",
  "remote",
  "remotes",
  "acl",
  "template",
  "zone",
  "mod-geoip",
  QUERY_MODULE,
]);

function fillDraft(draft: Draft, sections: readonly Section[], read: ReadText): void {
  draft.zoneSyntax = { ttlSecs: DEFAULT_TTL_SECS, hasLocalTtl: true };
  for (const { at, name } of sections) {
    if (MAPPED_SECTIONS.has(name) || SIGNING_SECTIONS.includes(name) || isMappedModule(name))
      continue;
    noteUnmapped(draft, at, `the section ${name}`);
  }

  const listBlocks = (name: string) =>
    sections.filter((section) => section.name === name).flatMap((section) => section.blocks);
  const indexById = (name: string) =>
    new Map(listBlocks(name).map((block) => [readLastValue(block, "id"), block]));

  for (const keyBlock of listBlocks("key")) {
    const [name, algorithm, secret] = ["id", "algorithm", "secret"].map((key) =>
      readLastValue(keyBlock, key),
    );
    addKey(draft, keyBlock.at, {
      name: name!,
      algorithm: algorithm || "hmac-sha256",
      secret: secret!,
    });
  }

  const servers = listBlocks("server");
  fillServer(draft, servers);
  fillSettings(draft, sections);
  const knot: Knot = {
    draft,
    tls: fillTls(draft, servers),
    remotes: indexById("remote"),
    groups: indexById("remotes"),
    acls: indexById("acl"),
    templates: indexById("template"),
    automatic: servers.some((server) => isOn(readLastValue(server, "automatic-acl"))),
    signerOf: createSigners(draft, sections),
    steer: createGeoip(draft, sections, read),
    proxies: indexById("mod-dnsproxy"),
    queryAcls: indexById(QUERY_MODULE),
    cachedRules: new Map(),
    ids: new Map(),
    generated: new Map(),
    members: new Map(),
  };

  for (const [id, acl] of knot.acls) {
    const coversQueries =
      !acl.items.has("action") || acl.items.get("action")!.values.includes("query");
    if (coversQueries && isOn(readLastValue(acl, "deny"))) {
      note(
        draft,
        acl.at,
        `acl ${id}: queries cannot be denied: list the clients of a zone in allowQuery`,
      );
    }
  }

  for (const [id, template] of knot.templates) noteUnmappedItems(draft, `template ${id}`, template);
  for (const zone of listBlocks("zone")) addZone(knot, zone);
  addGeneratedCatalogs(knot);
}

/** Writes the catalogs that Knot generates. It runs last, when all their members are known. */
function addGeneratedCatalogs({ draft, generated, members }: Knot): void {
  for (const [apex, { at, row }] of generated) {
    // The members are written as patterns, so a literal asterisk is escaped.
    const zones = [...(members.get(apex) ?? [])].map((name) => name.replaceAll("*", "\\*"));
    if (zones.length === 0) {
      note(draft, at, `catalog ${apex} is left out: it has no members`);
      continue;
    }

    note(draft, at, `catalog ${apex}: its members get new ids, so secondaries fetch them again`);
    const { notify, allowQuery, allowTransfer } = row;
    draft.catalogs.set(apex, { zones, notify, allowQuery, allowTransfer });
  }
}

/** Converts `listen`, and notes the items of `server` that no other file converts. */
function fillServer(draft: Draft, servers: readonly Block[]): void {
  for (const { at, key, values } of servers.flatMap(({ items }) => [...items.values()])) {
    if (key === "listen") {
      for (const value of values) {
        const [host = "", port = "53"] = value.split("@");
        if (/^[\d.]+$/.test(host)) draft.listen.push(`${host}:${port}`);
        else if (/^[\da-f:.]+$/i.test(host)) draft.listen.push(`[${host}]:${port}`);
        else note(draft, at, `server: listen ${value} is not mapped: it is not an address`);
      }
    } else if (
      !["automatic-acl", "comment", "edns-client-subnet", ...TLS_KEYS].includes(key) &&
      !SETTING_KEYS.has(key)
    ) {
      noteUnmapped(draft, at, `server: ${key}`, `${key} ${values.at(-1)}`);
    }
  }
}

/** Items of a zone or template that get no "not mapped" note. */
const ZONE_KEYS = new Set([
  "id",
  "domain",
  "template",
  "storage",
  "file",
  "master",
  "notify",
  "acl",
  "comment",
  "catalog-role",
  "catalog-template",
  "catalog-zone",
  "catalog-group",
  "dnssec-signing",
  "dnssec-policy",
  "ddns-master",
  "zonemd-verify",
  "zonemd-generate",
]);

function noteUnmappedItems(draft: Draft, what: string, { items }: Block, zone?: string): void {
  for (const { at: place, key, values } of items.values()) {
    if (ZONE_KEYS.has(key)) continue;
    const at = { ...place, zone };
    if (key === "module" || key === "global-module") {
      const others = values.filter(
        (name) => !isMappedModule(name) && !isGeoip(name) && !isQueryModule(name),
      );
      for (const name of others) noteUnmapped(draft, at, `${what}: ${key} ${name}`);
      continue;
    }
    noteUnmapped(draft, at, `${what}: ${key}`);
  }
}

/**
 * Converts one zone with the items of its template: first who may query it, then its source and
 * signing, then steering.
 */
function addZone(knot: Knot, zone: Block): void {
  const { draft, templates } = knot;
  const apex = normalizeImportedName(readLastValue(zone, "domain"));
  if (nameFromText(apex) === null || apex === "") {
    noteZoneLeftOut(draft, zone.at, JSON.stringify(apex), "it is not a domain name");
    return;
  }

  noteUnmappedItems(draft, `zone ${apex}`, zone, apex);
  const templateName = readLastValue(zone, "template");
  const template = templates.get(templateName || "default");
  if (template === undefined && templateName !== "") {
    noteZoneLeftOut(draft, zone.at, apex, `template ${templateName} does not exist`);
    return;
  }

  const items: Items = new Map([...(template?.items ?? []), ...zone.items]);
  // Its `allowQuery`, or a string with the reason why the restriction cannot be converted.
  const clients = convertClients(knot, items);
  if (typeof clients === "string") {
    noteZoneLeftOut(draft, zone.at, apex, clients);
    return;
  }

  const globalModules = templates.get("default")?.items.get("global-module");
  noteSynthesizedAnswers(draft, apex, items, globalModules, knot.proxies);

  const zoneSource = { zone, apex, items, role: readCatalogRole(items) };
  const signed = convertWithSigning(knot, zoneSource, clients);
  const converted = signed && knot.steer(apex, items.get("module"), signed);
  if (converted === null)
    noteZoneLeftOut(draft, zone.at, apex, "none of its primaries could be converted");
  else putByRole(knot, zoneSource, converted);
}

interface ZoneSource {
  readonly zone: Block;
  readonly apex: string;
  /** The zone's own items, and those that it inherits. */
  readonly items: Items;
  /**
   * Its `catalog-role`: `generate` for a catalog that Knot produces, `member` for a zone in such a
   * catalog, `interpret` for a catalog that Knot consumes, or `none`.
   */
  readonly role: string;
}

const readCatalogRole = (items: Items): string =>
  readLastValue({ items }, "catalog-role").toLowerCase() || "none";

/** Like `convertZone`, but adds `allowQuery` and the signing settings. */
function convertWithSigning(
  knot: Knot,
  { zone, apex, items, role }: ZoneSource,
  clients: Pick<DraftZone, "allowQuery">,
): DraftZone | null {
  const { draft } = knot;
  const isCatalog = role === "generate" || role === "interpret";
  const row = convertZone(knot, apex, items);
  // Knot shows a catalog only to the clients that may transfer it.
  const unsigned = row && {
    ...row,
    ...(isCatalog ? { allowQuery: listCatalogReaders(draft, zone.at, row) } : clients),
  };

  const signer = knot.signerOf({ items });
  if (signer && isCatalog) note(draft, zone.at, `catalog ${apex}: Azimuth does not sign catalogs`);
  if (!unsigned || !signer || isCatalog) return unsigned;
  return convertSignedZone(draft, zone.at, apex, signer, unsigned);
}

/** Stores a converted zone as its role in a catalog requires. */
function putByRole(knot: Knot, { zone, apex, items, role }: ZoneSource, row: DraftZone): void {
  const put = (fields: DraftZone) => putZone(knot.draft, zone.at, apex, fields);
  if (role === "generate") {
    knot.generated.set(apex, { at: zone.at, row });
  } else if (role === "member") {
    const catalog = normalizeImportedName(readLastValue({ items }, "catalog-zone"));
    knot.members.set(catalog, (knot.members.get(catalog) ?? new Set<string>()).add(apex));
    const group = readLastValue({ items }, "catalog-group");
    put(group === "" ? row : { ...row, catalogGroups: [group] });
  } else if (role === "interpret") {
    put({ ...row, ...convertCatalogMembers(knot, apex, zone, items) });
  } else {
    put(row);
  }
}

/**
 * Returns the transfer rules that can serve as `allowQuery`, which cannot require a certificate.
 */
function listCatalogReaders(draft: Draft, at: Place, { allowTransfer = [] }: DraftZone) {
  const rows = allowTransfer.filter((row) => typeof row === "string" || !row.certificate);
  if (rows.length < allowTransfer.length)
    note(draft, at, "add the secondaries with certificates to allowQuery, for the catalog's SOA");
  return rows;
}
