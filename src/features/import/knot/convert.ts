// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import knot`: converts a knot.conf to azimuth.yaml (knot.conf(5) of Knot DNS 3).
 *
 * For items that a zone does not set, it inherits those of its template, or of the template
 * `default` if it names none.
 */

import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  addKey,
  buildImport,
  type Draft,
  type DraftMembers,
  type DraftZone,
  type Imported,
  lostMembers,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  omitEmptyZoneLists,
  type Place,
  putZone,
  type ReadText,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { addSigningPolicy, buildKeyImportCommand, convertSignedZone } from "../signing.ts";
import {
  convertKnotAccess,
  convertKnotServers,
  convertRemoteToAccess,
  type KnotNames,
  listKnotRemotes,
} from "./acl.ts";
import { createGeoip, isGeoip, type SteerZone } from "./geoip.ts";
import { noteSynthesizedAnswers } from "./made-answers.ts";
import { convertQueryModules, isQueryModule, QUERY_MODULE } from "./query-acl.ts";
import { fillSettings, isMappedModule, SETTING_KEYS } from "./settings.ts";
import { createSigners, SIGNING_SECTIONS, STORAGE } from "./signing.ts";
import { type Block, type Item, isOn, parseKnotFile, readLastValue, type Section } from "./text.ts";
import { fillTls, TLS_KEYS } from "./tls.ts";
import { convertKnotUpdateAcls } from "./update.ts";
import { convertForwarding, convertZonemd } from "./zone-options.ts";

export function importKnot(file: string, read: ReadText, zonesFolder?: string): Imported {
  return buildImport(
    file,
    (draft) => fillDraft(draft, parseKnotFile(file, read), read),
    zonesFolder,
  );
}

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

/** What the conversion of zones needs from the whole knot.conf. Maps of blocks are keyed by id. */
interface Knot extends KnotNames {
  readonly templates: ReadonlyMap<string, Block>;
  /** `automatic-acl` of the server. */
  readonly automatic: boolean;
  /** Returns how Knot signs a zone or template; null if it does not. */
  readonly signerOf: ReturnType<typeof createSigners>;
  /** Adds the steered names of mod-geoip to a zone. */
  readonly steer: SteerZone;
  /** The blocks of mod-dnsproxy. */
  readonly proxies: ReadonlyMap<string, Block>;
  /** The blocks of mod-queryacl, which limits who may query a zone. */
  readonly queryAcls: ReadonlyMap<string, Block>;
  /** The zones with `catalog-role: generate`, by apex. */
  readonly generated: Map<string, { readonly at: Place; readonly row: DraftZone }>;
  /** The member zones of each generated catalog. */
  readonly members: Map<string, Set<string>>;
}

function fillDraft(draft: Draft, sections: readonly Section[], read: ReadText): void {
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

function noteUnmappedItems(draft: Draft, what: string, { items }: Block): void {
  for (const { at, key, values } of items.values()) {
    if (ZONE_KEYS.has(key)) continue;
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

type Items = ReadonlyMap<string, Item>;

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

  noteUnmappedItems(draft, `zone ${apex}`, zone);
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
 * Converts the `mod-queryacl` of a zone, including global modules, which are written in the default
 * template. Returns the `allowQuery`, or a string with the reason why it cannot be converted.
 */
function convertClients({ draft, templates, queryAcls }: Knot, items: Items) {
  const globalModules = templates.get("default")?.items.get("global-module")?.values ?? [];
  return convertQueryModules(
    draft,
    [...globalModules, ...(items.get("module")?.values ?? [])],
    queryAcls,
  );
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

type CatalogField = Pick<DraftZone, "catalog">;

/**
 * Converts the items of a zone or template. Returns null if it has primaries and none of them can
 * be converted.
 */
function convertZone(knot: Knot, apex: string, items: Items): DraftZone | null {
  const { draft } = knot;
  const acl = items.get("acl");
  const notify = convertKnotServers(knot, items.get("notify"));
  const automatic = knot.automatic ? listAutomaticTransferRules(knot, items.get("notify")) : [];
  const allowTransfer = [...automatic, ...convertKnotAccess(knot, apex, acl, "transfer")];
  const allowNotify = convertKnotAccess(knot, apex, acl, "notify");
  const rules = {
    ...omitEmptyZoneLists({ notify, allowTransfer }),
    ...convertZonemd(draft, apex, items),
  };

  // Without `master`, it is a primary zone.
  if ((items.get("master")?.values.length ?? 0) === 0) {
    const { allowUpdate, rules: updateRules } = convertKnotUpdateAcls(knot, apex, acl);
    const file = resolve(
      readLastValue({ items }, "storage") || STORAGE,
      expandFileName(items, apex),
    );
    draft.updateRules.set(apex, updateRules);
    // Only with `zonefile-sync: 0`, the default, does Knot write each update to the file at once.
    if (allowUpdate.length > 0 && (readLastValue({ items }, "zonefile-sync") || "0") !== "0") {
      const text = `zone ${apex}: its file may lack updates that the journal has: run knotc -f zone-flush first`;
      note(draft, items.get("zonefile-sync")!.at, text);
    }
    return { file, ...rules, ...omitEmptyZoneLists({ allowUpdate }) };
  }

  const primaries = convertKnotServers(knot, items.get("master"));
  if (primaries.length === 0) return null;
  // `convertForwarding` returns `primaries` too, with the rules for forwarded updates.
  return {
    ...convertForwarding(knot, apex, items, primaries),
    ...rules,
    ...omitEmptyZoneLists({ allowNotify }),
  };
}

/**
 * With `automatic-acl`, a server that is notified may also transfer, unless its remote turns that
 * off.
 */
function listAutomaticTransferRules(knot: Knot, notify: Item | undefined) {
  return listKnotRemotes(knot, notify)
    .filter(([, remote]) => !/^(?:off|false)$/i.test(readLastValue(remote, "automatic-acl")))
    .flatMap(([id, remote]) => convertRemoteToAccess(knot.draft, id, remote, "transfer"));
}

/**
 * Converts the settings for the members of a consumed catalog. A member gets the template of
 * `catalog-template` that is named like its group, or else the first one. If any template cannot be
 * converted, the result is empty, and the catalog is served as an ordinary zone without members.
 */
function convertCatalogMembers(knot: Knot, apex: string, zone: Block, items: Items): CatalogField {
  const leaveOutMembers = (why: string): CatalogField => {
    note(
      knot.draft,
      zone.at,
      `members of the catalog ${apex} are left out: ${why}`,
      lostMembers(apex),
    );
    return {};
  };

  const settings: [string, DraftMembers][] = [];
  for (const id of items.get("catalog-template")?.values ?? []) {
    const template = knot.templates.get(id);
    if (template === undefined) return leaveOutMembers(`template ${id} does not exist`);
    const clients = convertClients(knot, template.items);
    if (typeof clients === "string") return leaveOutMembers(`in the template ${id}, ${clients}`);
    const { primaries, ...rules } = convertZone(knot, apex, template.items) ?? {};
    if (primaries === undefined) return leaveOutMembers(`the template ${id} has no primaries`);
    // Empty lists are written out, so that members do not inherit those of the catalog zone.
    const { notify = [], allowTransfer = [], allowNotify = [], ...others } = rules;

    const signer = knot.signerOf(template);
    if (signer !== null) {
      const command = buildKeyImportCommand(knot.draft, "MEMBER", signer);
      note(
        knot.draft,
        template.at,
        `template ${id}: members are not served until their keys are imported: ${command}`,
      );
    }

    // Without `off`, a group would inherit the signing policy of the first template.
    const unsigned = settings[0]?.[1].dnssec === undefined ? {} : { dnssec: "off" };
    const signing = signer === null ? unsigned : { dnssec: addSigningPolicy(knot.draft, signer) };
    settings.push([
      id,
      { primaries, notify, ...clients, allowTransfer, allowNotify, ...others, ...signing },
    ]);
  }

  const [first] = settings;
  if (first === undefined) return leaveOutMembers("it has no catalog-template");
  const groups = settings.length > 1 ? { groups: Object.fromEntries(settings) } : {};
  return { catalog: { members: first[1], ...groups } };
}

/**
 * Expands the pattern of a zone's `file`. `%s` is the zone's name, `%c[0]` and `%c[0-1]` its
 * characters, `%l[0]` its labels from the last, and `%%` a percent sign. For example.com,
 * `%l[0]/%c[0-1]/%s` gives `com/ex/example.com`.
 */
function expandFileName(items: Items, apex: string): string {
  const labels = apex.split(".").reverse();
  const pattern = readLastValue({ items }, "file") || "%s.zone";
  return pattern.replace(
    /%(?:([s%])|c\[(\d+)(?:-(\d+))?\]|l\[(\d+)\])/g,
    (_, sign?: string, from?: string, to?: string, label?: string) => {
      if (sign !== undefined) return sign === "%" ? "%" : apex.replace(/^\.$/, "");
      if (label !== undefined) return labels[Number(label)] ?? "";
      return `${apex}.`.slice(Number(from), Number(to ?? from) + 1);
    },
  );
}
