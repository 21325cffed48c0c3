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
  return imported(file, (draft) => fillDraft(draft, file, read, view), zonesFolder);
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

function fillDraft(draft: Draft, file: string, read: ReadText, wantedView?: string): void {
  const [statements, folder] = [bindStatements(file, read), folderOf(file)];
  const indexByName = (...names: string[]) =>
    new Map(
      statements
        .filter((statement) => names.includes(keyword(statement)))
        .map((statement) => [wordOf(statement.parts[1]).toLowerCase(), statement] as const),
    );
  const options = statements
    .filter((statement) => keyword(statement) === "options")
    .flatMap(blockOf);
  const port = wordOf(find([options], "port")?.parts[1]) || "53";
  const common = { acls: indexByName("acl"), primaries: indexByName(...SERVER_LISTS), port };
  const base = resolve(folder, wordOf(find([options], "directory")?.parts[1]));
  const databases = resolve(
    base,
    wordOf(find([options], "geoip-directory")?.parts[1]) || GEOIP_FOLDER,
  );

  const view = viewOf(
    draft,
    statements,
    { ...common, peers: [] },
    { wanted: wantedView, databases },
  );
  const viewStatements = view.statements;

  // If the view has `server` statements, they replace all global ones.
  const listPeers = (block: readonly Statement[]) =>
    block.filter((statement) => keyword(statement) === "server");
  const peers = [viewStatements, statements].map(listPeers).find((block) => block.length > 0) ?? [];
  const blackhole = blackholeOf(draft, find([options], "blackhole"), { ...common, peers });
  const tls = readTls(indexByName("tls"), options, base);
  const lists: BindLists = { ...common, peers, blackhole, tls, audience: view.audience };
  notePeers(draft, peers);

  noteUnhandled(draft, statements, options, viewStatements);
  noteResolver(draft, [viewStatements, options]);

  const allStatements = [...statements, ...viewStatements];
  addKeys(draft, allStatements);
  if (view.apart === undefined) fillListen(draft, options, lists);
  else setApart(draft, view.apart);
  fillSettings(draft, [viewStatements, options], lists);

  const added = addedZones(draft, {
    view: view.name,
    scopes: [viewStatements, options],
    base,
    read,
  });
  for (const other of view.others ?? [])
    noteAddedZones(draft, { view: other.name, scopes: [other.statements, options], base, read });
  const zones = [...allStatements.filter((statement) => keyword(statement) === "zone"), ...added];
  for (const zone of zones)
    addZone(draft, zone, [blockOf(zone), viewStatements, options], { lists, base });

  const catalogZones = find([viewStatements, options], "catalog-zones");
  if (catalogZones !== null) addCatalogs(draft, catalogZones, [viewStatements, options], lists);

  const signers = steerViews({ draft, lists, options, base, read }, view, zones);
  const signing = { draft, policies: indexByName("dnssec-policy"), base };
  for (const zone of zones) {
    const apex = wireName(wordOf(zone.parts[1]));
    const draftZone = draft.zones.get(apex);
    // On a catalog zone, `dnssec` would apply to its members.
    if (draftZone === undefined || draftZone.catalog !== undefined || draftZone.forward) continue;
    const signer = signerOf(signing, [blockOf(zone), viewStatements, options]) ?? signers.get(apex);
    if (signer !== undefined)
      draft.zones.set(apex, signedZone(draft, zone.at, apex, signer, draftZone));
  }

  noteDefaults(draft, zones, [viewStatements, options]);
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
    if (HANDLED_OPTIONS.has(keyword(option)) || isOfResolver(option)) continue;
    noteUnmapped(draft, option.at, `options: ${keyword(option)}`, keywordWithValue(option));
  }

  for (const statement of viewStatements) {
    const word = keyword(statement);
    if (HANDLED_STATEMENTS.has(word) || HANDLED_OPTIONS.has(word) || isOfResolver(statement))
      continue;
    noteUnmapped(draft, statement.at, `view: ${keyword(statement)}`, keywordWithValue(statement));
  }
}

const keywordWithValue = (statement: Statement): string =>
  `${keyword(statement)} ${wordOf(statement.parts[1])}`;

function addKeys(draft: Draft, statements: readonly Statement[]): void {
  for (const key of statements.filter((statement) => keyword(statement) === "key")) {
    const block = blockOf(key);
    const readValue = (name: string) => wordOf(find([block], name)?.parts[1]);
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
      draft.zones.has(wireName(wordOf(zone.parts[1]))) &&
      ![NATIVE, ...FORWARDED_TYPES].includes(typeOf(blockOf(zone))),
  );
  const unrestricted = served.find(
    (zone) => find([blockOf(zone), ...outerScopes], "allow-transfer") === null,
  );
  if (unrestricted !== undefined) {
    const text =
      "without allow-transfer BIND allows transfers to everybody, Azimuth to nobody: list your secondaries in allowTransfer";
    note(draft, unrestricted.at, text);
  }
}

/**
 * Returns the option `notifyNs`. By default, BIND sends NOTIFY to the servers of the NS records.
 */
function convertNsNotify(
  context: ServersContext,
  isSecondary: boolean,
): Pick<DraftZone, "notifyNs"> {
  const isExplicit = /^explicit$/i.test(wordOf(find(context.scopes, "notify")?.parts[1]));
  if (isExplicit || sendsNoNotify(context.scopes, isSecondary)) return {};
  return { notifyNs: nsNotifyOf(context) };
}

/** Whether the zone sends no NOTIFY. `notify primary-only` turns it off for secondary zones. */
function sendsNoNotify(scopes: readonly (readonly Statement[])[], isSecondary: boolean): boolean {
  const word = wordOf(find(scopes, "notify")?.parts[1]);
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
    const apex = wireName(wordOf(catalog.parts[1]));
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

    const primariesIndex = catalog.parts.findIndex((part) =>
      /^default-(?:primaries|masters)$/i.test(wordOf(part)),
    );
    const primaries =
      primariesIndex < 0
        ? []
        : serversOf(
            { draft, lists, at: catalog.at, what, scopes },
            { ...catalog, parts: catalog.parts.slice(primariesIndex) },
          );
    if (primaries.length === 0) {
      noteLeftOut("it has no default-primaries, and the primaries of its members are not read");
      continue;
    }

    const convertAccessList = (name: string): AccessLists => {
      const statement = find(scopes, name);
      if (statement === null) return [];
      return accessOf({ draft, lists, at: statement.at, what: `${what}: ${name}` }, statement);
    };

    const alsoNotify = sendsNoNotify(scopes, true) ? null : find(scopes, "also-notify");
    const notify =
      alsoNotify === null
        ? []
        : serversOf({ draft, lists, at: alsoNotify.at, what: apex, scopes }, alsoNotify);
    const members = {
      primaries,
      notify,
      // Otherwise the members would inherit `notifyNs` from the catalog zone.
      ...(catalogZone.notifyNs === undefined ? {} : { notifyNs: false }),
      ...convertNsNotify({ draft, lists, at: catalog.at, what, scopes }, true),
      ...convertQueryList({ draft, lists, what }, scopes),
      allowTransfer: convertAccessList("allow-transfer"),
      allowNotify: convertAccessList("allow-notify"),
      ...zoneRules({ allowUpdateForwarding: convertAccessList("allow-update-forwarding") }),
    };
    putZone(draft, catalog.at, apex, { ...catalogZone, catalog: { members } });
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

/**
 * Converts one `zone` statement, or notes why it is left out. `scopes` are the zone's block, the
 * view and the options.
 */
function addZone(
  draft: Draft,
  zone: Statement,
  scopes: readonly (readonly Statement[])[],
  { lists, base }: { readonly lists: BindLists; readonly base: string },
): void {
  const apex = wireName(wordOf(zone.parts[1]));
  const leaveOut = (why: string): void => leaveZone(draft, zone.at, apex, why);
  const zoneBlock = scopes[0]!;
  const type = typeOf(zoneBlock);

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
    leaveOut(refusal);
    return;
  }

  for (const statement of zoneBlock) {
    if (ZONE_KEYS.has(keyword(statement))) continue;
    noteUnmapped(draft, statement.at, `zone ${apex}: ${keyword(statement)}`);
  }

  const convertAccessList = (name: string): AccessLists | null => {
    const statement = find(scopes, name);
    if (statement === null) return null;
    return accessOf({ draft, lists, at: statement.at, what: `zone ${apex}: ${name}` }, statement);
  };

  const alsoNotify =
    type === NATIVE || sendsNoNotify(scopes, SECONDARY.has(type))
      ? null
      : find(scopes, "also-notify");
  const notify =
    alsoNotify === null
      ? []
      : serversOf({ draft, lists, at: alsoNotify.at, what: apex, scopes }, alsoNotify);
  const allowTransfer = convertAccessList("allow-transfer") ?? [];
  const allowNotify = SECONDARY.has(type) ? (convertAccessList("allow-notify") ?? []) : [];
  const servers = { draft, lists, at: zone.at, what: apex, scopes };
  const nsNotify = type === NATIVE ? {} : convertNsNotify(servers, SECONDARY.has(type));
  const clients = convertQueryList({ draft, lists, what: `zone ${apex}` }, scopes);
  const rules = { ...clients, ...zoneRules({ notify, allowTransfer, allowNotify }), ...nsNotify };

  if (SECONDARY.has(type)) {
    const primariesList = find([zoneBlock], "primaries", "masters");
    const primaries =
      primariesList === null
        ? []
        : serversOf({ draft, lists, at: primariesList.at, what: apex, scopes }, primariesList);
    if (primaries.length === 0) {
      leaveOut("none of its primaries could be converted");
      return;
    }

    const allowUpdateForwarding = convertAccessList("allow-update-forwarding") ?? [];
    putZone(draft, zone.at, apex, { primaries, ...rules, ...zoneRules({ allowUpdateForwarding }) });
    return;
  }

  const file = wordOf(find([zoneBlock], "file")?.parts[1]);
  if (file === "") {
    leaveOut("it has no file");
    return;
  }
  const path = resolve(base, file);

  const policy = find([zoneBlock], "update-policy");
  // A zone with an `update-policy` ignores `allow-update`.
  const update = policy === null ? find(scopes, "allow-update") : null;
  const rulesWithKey = (update === null ? [] : (convertAccessList("allow-update") ?? [])).filter(
    (row) => {
      if (typeof row !== "string" && row.key !== undefined) return true;
      note(draft, update!.at, `zone ${apex}: allow-update: a rule without a key is left out`);
      return false;
    },
  );
  const allowUpdate =
    policy === null
      ? rulesWithKey
      : convertPolicyToAccess({ draft, lists, at: policy.at, what: apex }, policy);
  if ((policy ?? update) !== null) noteJournal(draft, base, zone, `zone ${apex}`);

  putZone(draft, zone.at, apex, {
    file: type === NATIVE ? nativeFile(draft, apex, path, base) : path,
    ...rules,
    ...zoneRules({ allowUpdate }),
  });
}

/**
 * Converts an `update-policy` to access rules that admit its keys from any address outside the
 * blackhole. `context.what` is the apex.
 */
function convertPolicyToAccess(context: ListContext, policy: Statement): AccessLists {
  const { draft, what: apex } = context;
  const rules = policyOf(draft, apex, policy);
  draft.updateRules.set(apex, rules);

  const names = [...draft.keys].filter(([, { id }]) => rules.has(id)).map(([name]) => name);
  const list = names.map((name) => ({ at: policy.at, parts: ["key", name] }));
  return accessRows(context, list, false);
}
