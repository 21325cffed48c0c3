// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import bind`: converts a named.conf to azimuth.yaml (the statements of BIND 9.18).
 *
 * An option is looked up first in the zone, then in the view, then in the global options, as in
 * BIND. The files of PowerDNS's BIND backend are read too: there a zone of type `native` is a primary
 * that sends no NOTIFY.
 */
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  addKey,
  type Draft,
  type DraftZone,
  folderOf,
  type Imported,
  imported,
  leaveZone,
  lostMembers,
  note,
  putZone,
  type ReadText,
  wireName,
  zoneRules,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { nativeFile } from "../powerdns/zone-text.ts";
import { signedZone } from "../signing.ts";
import { addedZones, noteAddedZones } from "./added-zones.ts";
import { blackholeOf } from "./blackhole.ts";
import { CLIENT_KEYS, convertQueryList, findQueryObstacle, isNo } from "./clients.ts";
import { addForwarded, FORWARDED_TYPES, isOfResolver, noteResolver } from "./forward.ts";
import { fillListen } from "./listen.ts";
import {
  type AccessLists,
  accessOf,
  accessRows,
  type BindLists,
  type ListContext,
} from "./lists.ts";
import { GEOIP_FOLDER } from "./places.ts";
import { notePeers, nsNotifyOf, type ServersContext, SOURCE_KEYS, serversOf } from "./servers.ts";
import { fillSettings, SETTING_KEYS } from "./settings.ts";
import { SIGNING_KEYS, signerOf } from "./signing.ts";
import { bindStatements, blockOf, find, keyword, type Statement, wordOf } from "./text.ts";
import { readTls } from "./tls.ts";
import { policyOf } from "./update-policy.ts";
import { steerViews } from "./view-zones.ts";
import { setApart, viewOf } from "./views.ts";
import { NATIVE, noteJournal, SECONDARY, typeOf, whyUnlike } from "./zone-types.ts";

export function importBind(
  file: string,
  read: ReadText,
  zonesFolder?: string,
  view?: string,
): Imported {
  return imported(file, (draft) => fill(draft, file, read, view), zonesFolder);
}

/** Statements at the top that do not affect answers. */
const SERVER_LISTS = ["primaries", "masters", "remote-servers"];
const SILENT_TOP = new Set([
  "key",
  "acl",
  ...SERVER_LISTS,
  "server",
  "options",
  "zone",
  "view",
  "dnssec-policy",
  "tls",
]);
const SILENT_OPTIONS = new Set([
  "port",
  "tls-port",
  "directory",
  "listen-on",
  "listen-on-v6",
  "allow-transfer",
  "allow-notify",
  "allow-update",
  "allow-update-forwarding",
  "also-notify",
  "notify",
  "notify-to-soa",
  "catalog-zones",
  "allow-new-zones",
  "new-zones-directory",
  "geoip-directory",
  ...CLIENT_KEYS,
  ...SETTING_KEYS,
  ...SIGNING_KEYS,
  ...SOURCE_KEYS,
]);

function fill(draft: Draft, file: string, read: ReadText, wanted?: string): void {
  const [statements, folder] = [bindStatements(file, read), folderOf(file)];
  const named = (...names: string[]) =>
    new Map(
      statements
        .filter((one) => names.includes(keyword(one)))
        .map((one) => [wordOf(one.parts[1]).toLowerCase(), one] as const),
    );
  const options = statements.filter((one) => keyword(one) === "options").flatMap(blockOf);
  const port = wordOf(find([options], "port")?.parts[1]) || "53";
  const common = { acls: named("acl"), primaries: named(...SERVER_LISTS), port };
  const base = resolve(folder, wordOf(find([options], "directory")?.parts[1]));
  const databases = resolve(
    base,
    wordOf(find([options], "geoip-directory")?.parts[1]) || GEOIP_FOLDER,
  );
  const view = viewOf(draft, statements, { ...common, peers: [] }, { wanted, databases });
  const inner = view.statements;
  // Those of a view stand for all others.
  const peersOf = (some: readonly Statement[]) => some.filter((one) => keyword(one) === "server");
  const peers = [inner, statements].map(peersOf).find((some) => some.length > 0) ?? [];
  const blackhole = blackholeOf(draft, find([options], "blackhole"), { ...common, peers });
  const tls = readTls(named("tls"), options, base);
  const lists: BindLists = { ...common, peers, blackhole, tls, audience: view.audience };
  notePeers(draft, peers);
  for (const one of statements) {
    if (SILENT_TOP.has(keyword(one))) continue;
    noteUnmapped(draft, one.at, keyword(one));
  }
  for (const one of options) {
    if (SILENT_OPTIONS.has(keyword(one)) || isOfResolver(one)) continue;
    noteUnmapped(draft, one.at, `options: ${keyword(one)}`, withValue(one));
  }
  for (const one of inner) {
    const word = keyword(one);
    if (SILENT_TOP.has(word) || SILENT_OPTIONS.has(word) || isOfResolver(one)) continue;
    noteUnmapped(draft, one.at, `view: ${keyword(one)}`, withValue(one));
  }
  noteResolver(draft, [inner, options]);
  const all = [...statements, ...inner];
  for (const one of all.filter((each) => keyword(each) === "key")) {
    const block = blockOf(one);
    const value = (name: string) => wordOf(find([block], name)?.parts[1]);
    const [algorithm, secret] = [value("algorithm"), value("secret")];
    addKey(draft, one.at, { name: wordOf(one.parts[1]), algorithm, secret });
  }
  if (view.apart === undefined) fillListen(draft, options, lists);
  else setApart(draft, view.apart);
  fillSettings(draft, [inner, options], lists);
  const added = addedZones(draft, { view: view.name, scopes: [inner, options], base, read });
  for (const other of view.others ?? [])
    noteAddedZones(draft, { view: other.name, scopes: [other.statements, options], base, read });
  const zones = [...all.filter((one) => keyword(one) === "zone"), ...added];
  for (const zone of zones) addZone(draft, zone, [blockOf(zone), inner, options], { lists, base });
  const listing = find([inner, options], "catalog-zones");
  if (listing !== null) addCatalogs(draft, listing, [inner, options], lists);
  const signers = steerViews({ draft, lists, options, base, read }, view, zones);
  const signing = { draft, policies: named("dnssec-policy"), base };
  for (const zone of zones) {
    const apex = wireName(wordOf(zone.parts[1]));
    const row = draft.zones.get(apex);
    // In the row of a catalog, `dnssec` would be meant for its members.
    if (row === undefined || row.catalog !== undefined || row.forward) continue;
    const signer = signerOf(signing, [blockOf(zone), inner, options]) ?? signers.get(apex);
    if (signer !== undefined) draft.zones.set(apex, signedZone(draft, zone.at, apex, signer, row));
  }
  noteDefaults(draft, zones, [inner, options]);
}

const withValue = (one: Statement): string => `${keyword(one)} ${wordOf(one.parts[1])}`;

/** What BIND does unasked and Azimuth does not. */
function noteDefaults(
  draft: Draft,
  zones: readonly Statement[],
  outer: readonly (readonly Statement[])[],
): void {
  const served = zones.filter(
    (one) =>
      draft.zones.has(wireName(wordOf(one.parts[1]))) &&
      ![NATIVE, ...FORWARDED_TYPES].includes(typeOf(blockOf(one))),
  );
  const open = served.find((one) => find([blockOf(one), ...outer], "allow-transfer") === null);
  if (open !== undefined) {
    const text =
      "without allow-transfer BIND allows transfers to everybody, Azimuth to nobody: list your secondaries in allowTransfer";
    note(draft, open.at, text);
  }
}

/** BIND notifies the servers of the NS records unless it is told otherwise. */
function notifyNs(context: ServersContext, secondary: boolean): Pick<DraftZone, "notifyNs"> {
  const isExplicit = /^explicit$/i.test(wordOf(find(context.scopes, "notify")?.parts[1]));
  if (isExplicit || isSilent(context.scopes, secondary)) return {};
  return { notifyNs: nsNotifyOf(context) };
}

/** Whether no NOTIFY is sent; `primary-only` is about the zones that have a file here. */
function isSilent(scopes: readonly (readonly Statement[])[], secondary: boolean): boolean {
  const word = wordOf(find(scopes, "notify")?.parts[1]);
  return isNo(word) || (secondary && /^(?:primary|master)-only$/i.test(word));
}

/**
 * `catalog-zones { zone "c.example" default-primaries { 192.0.2.1; }; };`. Members have the lists of
 * the options around, and nothing of the catalog's own zone.
 */
function addCatalogs(
  draft: Draft,
  listing: Statement,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): void {
  for (const one of blockOf(listing)) {
    const apex = wireName(wordOf(one.parts[1]));
    const row = draft.zones.get(apex);
    const what = `catalog ${apex}`;
    const leave = (why: string): void =>
      note(draft, one.at, `${what} is not mapped: ${why}`, lostMembers(apex));
    if (row === undefined) {
      leave("there is no such zone");
      continue;
    }
    const obstacle = findQueryObstacle(scopes, lists);
    if (obstacle !== null) {
      leave(`for its members, ${obstacle}`);
      continue;
    }
    const from = one.parts.findIndex((part) =>
      /^default-(?:primaries|masters)$/i.test(wordOf(part)),
    );
    const primaries =
      from < 0
        ? []
        : serversOf(
            { draft, lists, at: one.at, what, scopes },
            { ...one, parts: one.parts.slice(from) },
          );
    if (primaries.length === 0) {
      leave("it has no default-primaries, and the primaries of its members are not read");
      continue;
    }
    const access = (name: string): AccessLists => {
      const found = find(scopes, name);
      if (found === null) return [];
      return accessOf({ draft, lists, at: found.at, what: `${what}: ${name}` }, found);
    };
    const also = isSilent(scopes, true) ? null : find(scopes, "also-notify");
    const notify =
      also === null ? [] : serversOf({ draft, lists, at: also.at, what: apex, scopes }, also);
    const members = {
      primaries,
      notify,
      // Members would take it from the catalog's own row.
      ...(row.notifyNs === undefined ? {} : { notifyNs: false }),
      ...notifyNs({ draft, lists, at: one.at, what, scopes }, true),
      ...convertQueryList({ draft, lists, what }, scopes),
      allowTransfer: access("allow-transfer"),
      allowNotify: access("allow-notify"),
      ...zoneRules({ allowUpdateForwarding: access("allow-update-forwarding") }),
    };
    putZone(draft, one.at, apex, { ...row, catalog: { members } });
  }
}

const ZONE_KEYS = new Set([
  "type",
  "file",
  "primaries",
  "masters",
  "also-notify",
  "notify",
  "allow-transfer",
  "allow-notify",
  "allow-update",
  "allow-update-forwarding",
  "update-policy",
  "notify-to-soa",
  ...CLIENT_KEYS,
  ...SIGNING_KEYS,
  ...SOURCE_KEYS,
]);

function addZone(
  draft: Draft,
  zone: Statement,
  scopes: readonly (readonly Statement[])[],
  { lists, base }: { readonly lists: BindLists; readonly base: string },
): void {
  const apex = wireName(wordOf(zone.parts[1]));
  const leave = (why: string): void => leaveZone(draft, zone.at, apex, why);
  const own = scopes[0]!;
  const type = typeOf(own);
  if (type === "hint" || (apex === "." && type === "mirror")) {
    note(draft, zone.at, `zone ${apex} is left out: type ${type}`, { kind: "none" });
    return;
  }
  if (FORWARDED_TYPES.includes(type) && nameFromText(apex) !== null) {
    addForwarded({ draft, lists, at: zone.at, what: apex }, type, scopes);
    return;
  }
  const refusal = whyUnlike(zone, scopes, lists);
  if (refusal !== null) {
    leave(refusal);
    return;
  }
  for (const one of own) {
    if (ZONE_KEYS.has(keyword(one))) continue;
    noteUnmapped(draft, one.at, `zone ${apex}: ${keyword(one)}`);
  }
  const list = (name: string): AccessLists | null => {
    const found = find(scopes, name);
    if (found === null) return null;
    return accessOf({ draft, lists, at: found.at, what: `zone ${apex}: ${name}` }, found);
  };
  const also =
    type === NATIVE || isSilent(scopes, SECONDARY.has(type)) ? null : find(scopes, "also-notify");
  const notify =
    also === null ? [] : serversOf({ draft, lists, at: also.at, what: apex, scopes }, also);
  const allowTransfer = list("allow-transfer") ?? [];
  const allowNotify = SECONDARY.has(type) ? (list("allow-notify") ?? []) : [];
  const servers = { draft, lists, at: zone.at, what: apex, scopes };
  const toNs = type === NATIVE ? {} : notifyNs(servers, SECONDARY.has(type));
  const clients = convertQueryList({ draft, lists, what: `zone ${apex}` }, scopes);
  const rules = { ...clients, ...zoneRules({ notify, allowTransfer, allowNotify }), ...toNs };
  if (SECONDARY.has(type)) {
    const from = find([own], "primaries", "masters");
    const primaries =
      from === null ? [] : serversOf({ draft, lists, at: from.at, what: apex, scopes }, from);
    if (primaries.length === 0) {
      leave("none of its primaries could be converted");
      return;
    }
    const allowUpdateForwarding = list("allow-update-forwarding") ?? [];
    putZone(draft, zone.at, apex, { primaries, ...rules, ...zoneRules({ allowUpdateForwarding }) });
    return;
  }
  const file = wordOf(find([own], "file")?.parts[1]);
  if (file === "") {
    leave("it has no file");
    return;
  }
  const path = resolve(base, file);
  const policy = find([own], "update-policy");
  // With a policy of its own a zone ignores the list.
  const update = policy === null ? find(scopes, "allow-update") : null;
  const keyed = (update === null ? [] : (list("allow-update") ?? [])).filter((row) => {
    if (typeof row !== "string" && row.key !== undefined) return true;
    note(draft, update!.at, `zone ${apex}: allow-update: a rule without a key is left out`);
    return false;
  });
  const allowUpdate =
    policy === null ? keyed : policyRows({ draft, lists, at: policy.at, what: apex }, policy);
  if ((policy ?? update) !== null) noteJournal(draft, base, zone, `zone ${apex}`);
  putZone(draft, zone.at, apex, {
    file: type === NATIVE ? nativeFile(draft, apex, path, base) : path,
    ...rules,
    ...zoneRules({ allowUpdate }),
  });
}

/** The keys of a policy, from any address outside of the blackhole. `what` is the zone. */
function policyRows(context: ListContext, policy: Statement): AccessLists {
  const { draft, what: apex } = context;
  const rules = policyOf(draft, apex, policy);
  draft.updateRules.set(apex, rules);
  const names = [...draft.keys].filter(([, { id }]) => rules.has(id)).map(([name]) => name);
  const list = names.map((name) => ({ at: policy.at, parts: ["key", name] }));
  return accessRows(context, list, false);
}
