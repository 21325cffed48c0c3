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
  type Draft,
  type DraftMembers,
  type DraftZone,
  type Imported,
  imported,
  leaveZone,
  lostMembers,
  note,
  type Place,
  putZone,
  type ReadText,
  wireName,
  zoneRules,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { importCommand, policyId, signedZone } from "../signing.ts";
import { accessOf, type KnotNames, remotesOf, rowsOfRemote, serversOf } from "./acl.ts";
import { createGeoip, isGeoip, type SteerZone } from "./geoip.ts";
import { noteMadeAnswers } from "./made-answers.ts";
import { convertQueryModules, isQueryModule, QUERY_MODULE } from "./query-acl.ts";
import { fillSettings, isMappedModule, SETTING_KEYS } from "./settings.ts";
import { createSigners, SIGNING_SECTIONS, STORAGE } from "./signing.ts";
import { type Block, type Item, isOn, knotSections, lastOf, type Section } from "./text.ts";
import { fillTls, TLS_KEYS } from "./tls.ts";
import { updatersOf } from "./update.ts";
import { convertForwarding, convertZonemd } from "./zone-options.ts";

export function importKnot(file: string, read: ReadText, zonesFolder?: string): Imported {
  return imported(file, (draft) => fill(draft, knotSections(file, read), read), zonesFolder);
}

const MAPPED = new Set([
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

interface Knot extends KnotNames {
  readonly templates: ReadonlyMap<string, Block>;
  /** `automatic-acl` of the server. */
  readonly automatic: boolean;
  readonly signerOf: ReturnType<typeof createSigners>;
  readonly steer: SteerZone;
  readonly proxies: ReadonlyMap<string, Block>;
  readonly queryAcls: ReadonlyMap<string, Block>;
  /** Zones with `catalog-role: generate`, and their members. */
  readonly generated: Map<string, { readonly at: Place; readonly row: DraftZone }>;
  readonly members: Map<string, Set<string>>;
}

function fill(draft: Draft, sections: readonly Section[], read: ReadText): void {
  for (const { at, name } of sections) {
    if (MAPPED.has(name) || SIGNING_SECTIONS.includes(name) || isMappedModule(name)) continue;
    noteUnmapped(draft, at, `the section ${name}`);
  }
  const blocks = (name: string) =>
    sections.filter((one) => one.name === name).flatMap((one) => one.blocks);
  const byId = (name: string) => new Map(blocks(name).map((one) => [lastOf(one, "id"), one]));
  for (const one of blocks("key")) {
    const [name, algorithm, secret] = ["id", "algorithm", "secret"].map((key) => lastOf(one, key));
    addKey(draft, one.at, { name: name!, algorithm: algorithm || "hmac-sha256", secret: secret! });
  }
  const servers = blocks("server");
  fillServer(draft, servers);
  fillSettings(draft, sections);
  const knot: Knot = {
    draft,
    tls: fillTls(draft, servers),
    remotes: byId("remote"),
    groups: byId("remotes"),
    acls: byId("acl"),
    templates: byId("template"),
    automatic: servers.some((one) => isOn(lastOf(one, "automatic-acl"))),
    signerOf: createSigners(draft, sections),
    steer: createGeoip(draft, sections, read),
    proxies: byId("mod-dnsproxy"),
    queryAcls: byId(QUERY_MODULE),
    cachedRules: new Map(),
    ids: new Map(),
    generated: new Map(),
    members: new Map(),
  };
  for (const [id, acl] of knot.acls) {
    const queries = !acl.items.has("action") || acl.items.get("action")!.values.includes("query");
    if (queries && isOn(lastOf(acl, "deny"))) {
      note(
        draft,
        acl.at,
        `acl ${id}: queries cannot be denied: list the clients of a zone in allowQuery`,
      );
    }
  }
  for (const [id, one] of knot.templates) noteItems(draft, `template ${id}`, one);
  for (const one of blocks("zone")) addZone(knot, one);
  addGenerated(knot);
}

function addGenerated({ draft, generated, members }: Knot): void {
  for (const [apex, { at, row }] of generated) {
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

function noteItems(draft: Draft, what: string, { items }: Block): void {
  for (const { at, key, values } of items.values()) {
    if (ZONE_KEYS.has(key)) continue;
    if (key === "module" || key === "global-module") {
      const others = values.filter(
        (one) => !isMappedModule(one) && !isGeoip(one) && !isQueryModule(one),
      );
      for (const one of others) noteUnmapped(draft, at, `${what}: ${key} ${one}`);
      continue;
    }
    noteUnmapped(draft, at, `${what}: ${key}`);
  }
}

type Items = ReadonlyMap<string, Item>;

function addZone(knot: Knot, zone: Block): void {
  const { draft, templates } = knot;
  const apex = wireName(lastOf(zone, "domain"));
  if (nameFromText(apex) === null || apex === "") {
    leaveZone(draft, zone.at, JSON.stringify(apex), "it is not a domain name");
    return;
  }
  noteItems(draft, `zone ${apex}`, zone);
  const named = lastOf(zone, "template");
  const template = templates.get(named || "default");
  if (template === undefined && named !== "") {
    leaveZone(draft, zone.at, apex, `template ${named} does not exist`);
    return;
  }
  const items: Items = new Map([...(template?.items ?? []), ...zone.items]);
  const clients = convertClients(knot, items);
  if (typeof clients === "string") {
    leaveZone(draft, zone.at, apex, clients);
    return;
  }
  const common = templates.get("default")?.items.get("global-module");
  noteMadeAnswers(draft, apex, items, common, knot.proxies);
  const role = lastOf({ items }, "catalog-role").toLowerCase() || "none";
  const isCatalog = role === "generate" || role === "interpret";
  const row = zoneOf(knot, apex, items);
  // Knot shows a catalog only to the clients that may transfer it.
  const plain = row && {
    ...row,
    ...(isCatalog ? { allowQuery: listCatalogReaders(draft, zone.at, row) } : clients),
  };
  const signer = knot.signerOf({ items });
  if (signer && isCatalog) note(draft, zone.at, `catalog ${apex}: Azimuth does not sign catalogs`);
  const signed =
    plain && signer && !isCatalog ? signedZone(draft, zone.at, apex, signer, plain) : plain;
  const made = signed && knot.steer(apex, items.get("module"), signed);
  if (made === null) leaveZone(draft, zone.at, apex, "none of its primaries could be converted");
  else if (role === "generate") knot.generated.set(apex, { at: zone.at, row: made });
  else if (role === "member") {
    const catalog = wireName(lastOf({ items }, "catalog-zone"));
    knot.members.set(catalog, (knot.members.get(catalog) ?? new Set<string>()).add(apex));
    const group = lastOf({ items }, "catalog-group");
    putZone(draft, zone.at, apex, group === "" ? made : { ...made, catalogGroups: [group] });
  } else if (role !== "interpret") putZone(draft, zone.at, apex, made);
  else putZone(draft, zone.at, apex, { ...made, ...catalogField(knot, apex, zone, items) });
}

/** Global modules stand in the default template. */
function convertClients({ draft, templates, queryAcls }: Knot, items: Items) {
  const common = templates.get("default")?.items.get("global-module")?.values ?? [];
  return convertQueryModules(draft, [...common, ...(items.get("module")?.values ?? [])], queryAcls);
}

/** `allowQuery` cannot ask for a certificate. */
function listCatalogReaders(draft: Draft, at: Place, { allowTransfer = [] }: DraftZone) {
  const rows = allowTransfer.filter((row) => typeof row === "string" || !row.certificate);
  if (rows.length < allowTransfer.length)
    note(draft, at, "add the secondaries with certificates to allowQuery, for the catalog's SOA");
  return rows;
}

type CatalogField = Pick<DraftZone, "catalog">;

/** The zone that these items describe; null if it has primaries and none of them is mapped. */
function zoneOf(knot: Knot, apex: string, items: Items): DraftZone | null {
  const { draft } = knot;
  const acl = items.get("acl");
  const notify = serversOf(knot, items.get("notify"));
  const automatic = knot.automatic ? automaticRows(knot, items.get("notify")) : [];
  const allowTransfer = [...automatic, ...accessOf(knot, apex, acl, "transfer")];
  const allowNotify = accessOf(knot, apex, acl, "notify");
  const rules = { ...zoneRules({ notify, allowTransfer }), ...convertZonemd(draft, apex, items) };
  if ((items.get("master")?.values.length ?? 0) === 0) {
    const { allowUpdate, rules: updateRules } = updatersOf(knot, apex, acl);
    const file = resolve(lastOf({ items }, "storage") || STORAGE, fileName(items, apex));
    draft.updateRules.set(apex, updateRules);
    if (allowUpdate.length > 0 && (lastOf({ items }, "zonefile-sync") || "0") !== "0") {
      const text = `zone ${apex}: its file may lack updates that the journal has: run knotc -f zone-flush first`;
      note(draft, items.get("zonefile-sync")!.at, text);
    }
    return { file, ...rules, ...zoneRules({ allowUpdate }) };
  }
  const primaries = serversOf(knot, items.get("master"));
  if (primaries.length === 0) return null;
  return {
    ...convertForwarding(knot, apex, items, primaries),
    ...rules,
    ...zoneRules({ allowNotify }),
  };
}

/** A server that is notified may transfer, unless its remote forbids that. */
function automaticRows(knot: Knot, notify: Item | undefined) {
  return remotesOf(knot, notify)
    .filter(([, one]) => !/^(?:off|false)$/i.test(lastOf(one, "automatic-acl")))
    .flatMap(([id, one]) => rowsOfRemote(knot.draft, id, one, "transfer"));
}

/**
 * Members get the settings of `catalog-template`: the first of the templates, or that which has the name of
 * the member's group. A catalog whose templates have no primaries is served as any other zone.
 */
function catalogField(knot: Knot, apex: string, zone: Block, items: Items): CatalogField {
  const leave = (why: string): CatalogField => {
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
    if (template === undefined) return leave(`template ${id} does not exist`);
    const clients = convertClients(knot, template.items);
    if (typeof clients === "string") return leave(`in the template ${id}, ${clients}`);
    const { primaries, ...rules } = zoneOf(knot, apex, template.items) ?? {};
    if (primaries === undefined) return leave(`the template ${id} has no primaries`);
    const { notify = [], allowTransfer = [], allowNotify = [], ...others } = rules;
    const signer = knot.signerOf(template);
    if (signer !== null) {
      const command = importCommand(knot.draft, "MEMBER", signer);
      note(
        knot.draft,
        template.at,
        `template ${id}: members are not served until their keys are imported: ${command}`,
      );
    }
    // A group would take the policy of the first template.
    const unsigned = settings[0]?.[1].dnssec === undefined ? {} : { dnssec: "off" };
    const signing = signer === null ? unsigned : { dnssec: policyId(knot.draft, signer) };
    settings.push([
      id,
      { primaries, notify, ...clients, allowTransfer, allowNotify, ...others, ...signing },
    ]);
  }
  const [first] = settings;
  if (first === undefined) return leave("it has no catalog-template");
  const groups = settings.length > 1 ? { groups: Object.fromEntries(settings) } : {};
  return { catalog: { members: first[1], ...groups } };
}

/** `%s` is the zone, `%c[0]` and `%c[0-1]` its characters, `%l[0]` its labels from the last. */
function fileName(items: Items, apex: string): string {
  const labels = apex.split(".").reverse();
  const pattern = lastOf({ items }, "file") || "%s.zone";
  return pattern.replace(
    /%(?:([s%])|c\[(\d+)(?:-(\d+))?\]|l\[(\d+)\])/g,
    (_, sign?: string, from?: string, to?: string, label?: string) => {
      if (sign !== undefined) return sign === "%" ? "%" : apex.replace(/^\.$/, "");
      if (label !== undefined) return labels[Number(label)] ?? "";
      return `${apex}.`.slice(Number(from), Number(to ?? from) + 1);
    },
  );
}
