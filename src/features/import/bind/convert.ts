// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import bind`: converts a named.conf to azimuth.yaml (the statements of BIND 9.18).
 *
 * A scope is a list of statements. An option is looked up first in the zone, then in the view, then
 * in the global options, as in BIND; `scopes` lists them in that order. In a statement, `parts[0]`
 * is the keyword and `parts[1]` its name or value. The files of PowerDNS's BIND backend are read
 * too: there a zone of type `native` is a primary that sends no NOTIFY.
 */
import { resolve } from "node:path";
import { nameFromText } from "../../../dns/protocol/names.ts";
import {
  addKey,
  buildImport,
  type Draft,
  type DraftZone,
  folderOf,
  type Imported,
  lostMembers,
  normalizeImportedName,
  note,
  noteZoneLeftOut,
  omitEmptyZoneLists,
  putZone,
  type ReadText,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { resolveNativeZoneFile } from "../powerdns/zone-text.ts";
import { convertSignedZone, type FormerSigner } from "../signing.ts";
import { noteAddedZones, readAddedZones } from "./added-zones.ts";
import { readBlackhole } from "./blackhole.ts";
import { CLIENT_KEYS, convertQueryList, findQueryObstacle, isNo } from "./clients.ts";
import { addForwarded, FORWARDED_TYPES, isResolverOption, noteResolver } from "./forward.ts";
import { fillListen } from "./listen.ts";
import {
  type AccessLists,
  type BindLists,
  convertAccessEntries,
  convertAccessStatement,
  type ListContext,
} from "./lists.ts";
import { GEOIP_FOLDER } from "./places.ts";
import {
  buildNotifyNsOption,
  convertRemoteList,
  notePeers,
  type ServersContext,
  SOURCE_KEYS,
} from "./servers.ts";
import { fillSettings, SETTING_KEYS } from "./settings.ts";
import { readBindSigner, SIGNING_KEYS } from "./signing.ts";
import { blockOf, findStatement, keyword, parseBindFile, type Statement, wordOf } from "./text.ts";
import { readTls } from "./tls.ts";
import { convertUpdatePolicy } from "./update-policy.ts";
import { steerViews } from "./view-zones.ts";
import { chooseBindView, configureSeparateServer, type View } from "./views.ts";
import { findZoneObstacle, NATIVE, noteJournal, readZoneType, SECONDARY } from "./zone-types.ts";

/** `view` is the argument of `--view`. `zonesFolder` is for zone files that have to be changed. */
export function importBind(
  file: string,
  read: ReadText,
  zonesFolder?: string,
  view?: string,
): Imported {
  return buildImport(file, (draft) => fillDraft(draft, file, read, view), zonesFolder);
}

/** The keywords of a named list of servers. */
const SERVER_LISTS = ["primaries", "masters", "remote-servers"];
/** Top-level statements that are handled, and so get no "not mapped" note. */
const HANDLED_STATEMENTS = new Set([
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
/** Options that are handled, and so get no "not mapped" note. */
const HANDLED_OPTIONS = new Set([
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

/** A named.conf, with the view that is converted. */
interface NamedConf {
  readonly statements: readonly Statement[];
  readonly options: readonly Statement[];
  /** The option `directory`, as an absolute path. */
  readonly base: string;
  readonly view: View;
  /** The named lists and global settings that access lists and lists of servers depend on. */
  readonly lists: BindLists;
}

function fillDraft(draft: Draft, file: string, read: ReadText, wantedView?: string): void {
  const conf = readConf(draft, file, read, wantedView);
  const { statements, options, base, view, lists } = conf;
  const scopes = [view.statements, options];
  notePeers(draft, lists.peers);
  noteUnhandled(draft, statements, options, view.statements);
  noteResolver(draft, scopes);

  addKeys(draft, [...statements, ...view.statements]);
  // `apart` is set for a view that only some clients may see. It gets a server of its own, on
  // loopback.
  if (view.apart === undefined) fillListen(draft, options, lists);
  else configureSeparateServer(draft, view.apart);
  fillSettings(draft, scopes, lists);

  const zones = listZones(draft, conf, read);
  for (const zone of zones) addZone(draft, zone, [blockOf(zone), ...scopes], conf);

  const catalogZones = findStatement(scopes, "catalog-zones");
  if (catalogZones !== null) addCatalogs(draft, catalogZones, scopes, lists);

  // Merge the geographic views into the zones. A signed file that this changes must be signed
  // again.
  const viewSigners = steerViews({ draft, lists, options, base, read }, view, zones);
  addSigning(draft, conf, zones, viewSigners);
  noteDefaults(draft, zones, scopes);
}

/** Parses the file, chooses the view, and collects the lists that other statements refer to. */
function readConf(draft: Draft, file: string, read: ReadText, wanted?: string): NamedConf {
  const statements = parseBindFile(file, read);
  const options = filterByKeyword(statements, "options").flatMap(blockOf);
  const readOption = (key: string): string => wordOf(findStatement([options], key)?.parts[1]);
  const common = {
    acls: indexByName(statements, "acl"),
    primaries: indexByName(statements, ...SERVER_LISTS),
    port: readOption("port") || "53",
  };
  const base = resolve(folderOf(file), readOption("directory"));
  const databases = resolve(base, readOption("geoip-directory") || GEOIP_FOLDER);
  const view = chooseBindView(draft, statements, { ...common, peers: [] }, { wanted, databases });

  // If the view has `server` statements, they replace all global ones.
  const viewPeers = filterByKeyword(view.statements, "server");
  const peers = viewPeers.length > 0 ? viewPeers : filterByKeyword(statements, "server");
  const blackhole = readBlackhole(draft, findStatement([options], "blackhole"), {
    ...common,
    peers,
  });
  const tls = readTls(indexByName(statements, "tls"), options, base);
  const lists = { ...common, peers, blackhole, tls, audience: view.audience };
  return { statements, options, base, view, lists };
}

const filterByKeyword = (statements: readonly Statement[], ...keywords: string[]) =>
  statements.filter((statement) => keywords.includes(keyword(statement)));

/** Returns the statements with one of the keywords, by lower-case name. */
function indexByName(statements: readonly Statement[], ...keywords: string[]) {
  const named = filterByKeyword(statements, ...keywords);
  return new Map(named.map((statement) => [wordOf(statement.parts[1]).toLowerCase(), statement]));
}

/**
 * Lists the zones of the view: those in named.conf, and those of `rndc addzone`. Zones that were
 * added to a view that is left out get a note.
 */
function listZones(
  draft: Draft,
  { statements, options, base, view }: NamedConf,
  read: ReadText,
): readonly Statement[] {
  const scopes = [view.statements, options];
  const added = readAddedZones(draft, { view: view.name, scopes, base, read });
  for (const other of view.others ?? [])
    noteAddedZones(draft, { view: other.name, scopes: [other.statements, options], base, read });
  return [...filterByKeyword([...statements, ...view.statements], "zone"), ...added];
}

/** Adds the signing settings to each converted zone that BIND signs. */
function addSigning(
  draft: Draft,
  { statements, options, base, view }: NamedConf,
  zones: readonly Statement[],
  viewSigners: ReadonlyMap<string, FormerSigner>,
): void {
  const signing = { draft, policies: indexByName(statements, "dnssec-policy"), base };
  for (const zone of zones) {
    const apex = normalizeImportedName(wordOf(zone.parts[1]));
    const draftZone = draft.zones.get(apex);
    // Skip zones that were left out or are forwarded. Skip catalog zones too: there, `dnssec` would
    // apply to the members.
    if (draftZone === undefined || draftZone.catalog !== undefined || draftZone.forward) continue;
    const signer =
      readBindSigner(signing, [blockOf(zone), view.statements, options]) ?? viewSigners.get(apex);
    if (signer !== undefined)
      draft.zones.set(apex, convertSignedZone(draft, zone.at, apex, signer, draftZone));
  }
}

/** Adds a note for each global statement, option and statement of the view that is not converted. */
function noteUnhandled(
  draft: Draft,
  statements: readonly Statement[],
  options: readonly Statement[],
  viewStatements: readonly Statement[],
): void {
  for (const statement of statements) {
    if (HANDLED_STATEMENTS.has(keyword(statement))) continue;
    noteUnmapped(draft, statement.at, keyword(statement));
  }

  for (const option of options) {
    if (HANDLED_OPTIONS.has(keyword(option)) || isResolverOption(option)) continue;
    noteUnmapped(draft, option.at, `options: ${keyword(option)}`, keywordWithValue(option));
  }

  for (const statement of viewStatements) {
    const word = keyword(statement);
    if (HANDLED_STATEMENTS.has(word) || HANDLED_OPTIONS.has(word) || isResolverOption(statement))
      continue;
    noteUnmapped(draft, statement.at, `view: ${keyword(statement)}`, keywordWithValue(statement));
  }
}

const keywordWithValue = (statement: Statement): string =>
  `${keyword(statement)} ${wordOf(statement.parts[1])}`;

function addKeys(draft: Draft, statements: readonly Statement[]): void {
  for (const key of filterByKeyword(statements, "key")) {
    const block = blockOf(key);
    const readValue = (name: string) => wordOf(findStatement([block], name)?.parts[1]);
    const [algorithm, secret] = [readValue("algorithm"), readValue("secret")];
    addKey(draft, key.at, { name: wordOf(key.parts[1]), algorithm, secret });
  }
}

/**
 * Adds a note if a zone has no `allow-transfer`: by default BIND allows transfers to every client,
 * and Azimuth to none.
 */
function noteDefaults(
  draft: Draft,
  zones: readonly Statement[],
  outerScopes: readonly (readonly Statement[])[],
): void {
  const served = zones.filter(
    (zone) =>
      draft.zones.has(normalizeImportedName(wordOf(zone.parts[1]))) &&
      ![NATIVE, ...FORWARDED_TYPES].includes(readZoneType(blockOf(zone))),
  );
  const unrestricted = served.find(
    (zone) => findStatement([blockOf(zone), ...outerScopes], "allow-transfer") === null,
  );
  if (unrestricted !== undefined) {
    const text =
      "without allow-transfer BIND allows transfers to everybody, Azimuth to nobody: list your secondaries in allowTransfer";
    note(draft, unrestricted.at, text);
  }
}

/**
 * Returns the option `notifyNs`, for NOTIFY to the servers of the NS records. BIND sends that by
 * default; `notify explicit` limits NOTIFY to the servers of `also-notify`.
 */
function convertNsNotify(
  context: ServersContext,
  isSecondary: boolean,
): Pick<DraftZone, "notifyNs"> {
  const isExplicit = /^explicit$/i.test(wordOf(findStatement(context.scopes, "notify")?.parts[1]));
  if (isExplicit || sendsNoNotify(context.scopes, isSecondary)) return {};
  return { notifyNs: buildNotifyNsOption(context) };
}

/** Whether the zone sends no NOTIFY. `notify primary-only` turns it off for secondary zones. */
function sendsNoNotify(scopes: readonly (readonly Statement[])[], isSecondary: boolean): boolean {
  const word = wordOf(findStatement(scopes, "notify")?.parts[1]);
  return isNo(word) || (isSecondary && /^(?:primary|master)-only$/i.test(word));
}

/**
 * Converts `catalog-zones { zone "c.example" default-primaries { 192.0.2.1; }; };`. Member zones
 * inherit the access lists of the view and the options, and nothing from the catalog zone itself.
 */
function addCatalogs(
  draft: Draft,
  catalogZones: Statement,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): void {
  for (const catalog of blockOf(catalogZones)) {
    const apex = normalizeImportedName(wordOf(catalog.parts[1]));
    const catalogZone = draft.zones.get(apex);
    const what = `catalog ${apex}`;
    const noteLeftOut = (why: string): void =>
      note(draft, catalog.at, `${what} is not mapped: ${why}`, lostMembers(apex));

    if (catalogZone === undefined) {
      noteLeftOut("there is no such zone");
      continue;
    }

    const obstacle = findQueryObstacle(scopes, lists);
    if (obstacle !== null) {
      noteLeftOut(`for its members, ${obstacle}`);
      continue;
    }

    // The statement is cut at `default-primaries`, so that the rest reads like a `primaries`
    // statement.
    const primariesIndex = catalog.parts.findIndex((part) =>
      /^default-(?:primaries|masters)$/i.test(wordOf(part)),
    );
    const primaries =
      primariesIndex < 0
        ? []
        : convertRemoteList(
            { draft, lists, at: catalog.at, what, scopes },
            { ...catalog, parts: catalog.parts.slice(primariesIndex) },
          );
    if (primaries.length === 0) {
      noteLeftOut("it has no default-primaries, and the primaries of its members are not read");
      continue;
    }

    const convertAccessList = (name: string): AccessLists => {
      const statement = findStatement(scopes, name);
      if (statement === null) return [];
      return convertAccessStatement(
        { draft, lists, at: statement.at, what: `${what}: ${name}` },
        statement,
      );
    };

    // Members are secondary zones, hence `true` here and for `convertNsNotify`.
    const alsoNotify = sendsNoNotify(scopes, true) ? null : findStatement(scopes, "also-notify");
    const notify =
      alsoNotify === null
        ? []
        : convertRemoteList({ draft, lists, at: alsoNotify.at, what: apex, scopes }, alsoNotify);
    const members = {
      primaries,
      notify,
      // Otherwise the members would inherit `notifyNs` from the catalog zone.
      ...(catalogZone.notifyNs === undefined ? {} : { notifyNs: false }),
      ...convertNsNotify({ draft, lists, at: catalog.at, what, scopes }, true),
      ...convertQueryList({ draft, lists, what }, scopes),
      allowTransfer: convertAccessList("allow-transfer"),
      allowNotify: convertAccessList("allow-notify"),
      ...omitEmptyZoneLists({
        allowUpdateForwarding: convertAccessList("allow-update-forwarding"),
      }),
    };
    putZone(draft, catalog.at, apex, { ...catalogZone, catalog: { members } });
  }
}

/** Statements in a zone's block that are handled, and so get no "not mapped" note. */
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

/**
 * Converts one `zone` statement, or notes why it is left out. `scopes` are the zone's block, the
 * view and the options.
 */
function addZone(
  draft: Draft,
  zone: Statement,
  scopes: readonly (readonly Statement[])[],
  { lists, base }: NamedConf,
): void {
  const apex = normalizeImportedName(wordOf(zone.parts[1]));
  const context = { draft, lists, at: zone.at, what: apex, scopes };
  const zoneBlock = scopes[0]!;
  const type = readZoneType(zoneBlock);

  // These only serve BIND's resolver, so no authoritative answer changes.
  if (type === "hint" || (apex === "." && type === "mirror")) {
    note(draft, zone.at, `zone ${apex} is left out: type ${type}`, { kind: "none" });
    return;
  }

  if (FORWARDED_TYPES.includes(type) && nameFromText(apex) !== null) {
    addForwarded({ draft, lists, at: zone.at, what: apex }, type, scopes);
    return;
  }

  const refusal = findZoneObstacle(zone, scopes, lists);
  if (refusal !== null) {
    noteZoneLeftOut(draft, zone.at, apex, refusal);
    return;
  }

  for (const statement of zoneBlock) {
    if (ZONE_KEYS.has(keyword(statement))) continue;
    noteUnmapped(draft, statement.at, `zone ${apex}: ${keyword(statement)}`);
  }

  const rules = convertZoneRules(context, type);
  const zoneOrReason = SECONDARY.has(type)
    ? convertSecondary(context, rules)
    : convertPrimary(context, zone, base, rules);
  if (typeof zoneOrReason === "string") noteZoneLeftOut(draft, zone.at, apex, zoneOrReason);
  else putZone(draft, zone.at, apex, zoneOrReason);
}

/** The context of a `zone` statement: `what` is the apex, and the first scope is its block. */
type ZoneContext = ServersContext;

/** Converts the rules for queries, transfers and NOTIFY. */
function convertZoneRules(context: ZoneContext, type: string): DraftZone {
  const { draft, lists, what: apex, scopes } = context;
  const isSecondary = SECONDARY.has(type);
  const isSilent = type === NATIVE || sendsNoNotify(scopes, isSecondary);
  const notify = isSilent ? [] : convertServerList(context, findStatement(scopes, "also-notify"));
  const allowTransfer = convertZoneAccess(context, "allow-transfer");
  const allowNotify = isSecondary ? convertZoneAccess(context, "allow-notify") : [];
  const nsNotify = type === NATIVE ? {} : convertNsNotify(context, isSecondary);
  const clients = convertQueryList({ draft, lists, what: `zone ${apex}` }, scopes);
  return { ...clients, ...omitEmptyZoneLists({ notify, allowTransfer, allowNotify }), ...nsNotify };
}

function convertServerList(context: ZoneContext, list: Statement | null): readonly string[] {
  return list === null ? [] : convertRemoteList({ ...context, at: list.at }, list);
}

function convertZoneAccess(
  { draft, lists, what: apex, scopes }: ZoneContext,
  name: string,
): AccessLists {
  const statement = findStatement(scopes, name);
  if (statement === null) return [];
  return convertAccessStatement(
    { draft, lists, at: statement.at, what: `zone ${apex}: ${name}` },
    statement,
  );
}

/** Returns the settings of a secondary zone, or the reason why it is left out. */
function convertSecondary(context: ZoneContext, rules: DraftZone): DraftZone | string {
  const zoneBlock = context.scopes[0]!;
  const primaries = convertServerList(context, findStatement([zoneBlock], "primaries", "masters"));
  if (primaries.length === 0) return "none of its primaries could be converted";

  const allowUpdateForwarding = convertZoneAccess(context, "allow-update-forwarding");
  return { primaries, ...rules, ...omitEmptyZoneLists({ allowUpdateForwarding }) };
}

/** Returns the settings of a primary zone, or the reason why it is left out. */
function convertPrimary(
  context: ZoneContext,
  zone: Statement,
  base: string,
  rules: DraftZone,
): DraftZone | string {
  const { draft, lists, what: apex, scopes } = context;
  const zoneBlock = scopes[0]!;
  const file = wordOf(findStatement([zoneBlock], "file")?.parts[1]);
  if (file === "") return "it has no file";
  const path = resolve(base, file);

  // A zone with an `update-policy` ignores `allow-update`.
  const policy = findStatement([zoneBlock], "update-policy");
  const allowUpdate =
    policy === null
      ? convertAllowUpdate(context)
      : convertPolicyToAccess({ draft, lists, at: policy.at, what: apex }, policy);
  const isDynamic = (policy ?? findStatement(scopes, "allow-update")) !== null;
  if (isDynamic) noteJournal(draft, base, zone, `zone ${apex}`);

  return {
    file:
      readZoneType(zoneBlock) === NATIVE ? resolveNativeZoneFile(draft, apex, path, base) : path,
    ...rules,
    ...omitEmptyZoneLists({ allowUpdate }),
  };
}

/** Converts the rules of `allow-update` that require a key, and notes the others. */
function convertAllowUpdate(context: ZoneContext): AccessLists {
  const { draft, what: apex, scopes } = context;
  const update = findStatement(scopes, "allow-update");
  if (update === null) return [];

  return convertZoneAccess(context, "allow-update").filter((rule) => {
    if (typeof rule !== "string" && rule.key !== undefined) return true;
    note(draft, update.at, `zone ${apex}: allow-update: a rule without a key is left out`);
    return false;
  });
}

/**
 * Converts an `update-policy` to access rules that admit its keys from any address outside the
 * blackhole. `context.what` is the apex.
 */
function convertPolicyToAccess(context: ListContext, policy: Statement): AccessLists {
  const { draft, what: apex } = context;
  const rules = convertUpdatePolicy(draft, apex, policy);
  draft.updateRules.set(apex, rules);

  // Write the keys that have rules as the access list `{ key a; key b; }`, and convert that.
  const names = [...draft.keys].filter(([, { id }]) => rules.has(id)).map(([name]) => name);
  const list = names.map((name) => ({ at: policy.at, parts: ["key", name] }));
  // `false`: the rules do not require TLS.
  return convertAccessEntries(context, list, false);
}
