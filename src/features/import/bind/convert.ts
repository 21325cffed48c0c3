// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth import bind`: converts a named.conf to azimuth.yaml (the statements of BIND 9.18).
 *
 * A scope is a list of statements. An option is looked up first in the zone, then in the view, then
 * in the global options, as in BIND; `scopes` lists them in that order. In a statement, `parts[0]`
 * is the keyword and `parts[1]` its name or value. The files of PowerDNS's BIND backend are read
 * too: there a zone of type `native` is a primary that sends no NOTIFY.
 */

import { buildImport } from "../build-import.ts";
import {
  addKey,
  type Draft,
  type Imported,
  normalizeImportedName,
  note,
  type ReadText,
} from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { convertSignedZone, type FormerSigner } from "../signing.ts";
import { addCatalogs } from "./catalogs.ts";
import { CLIENT_KEYS } from "./clients.ts";
import { FORWARDED_TYPES, isResolverOption, noteResolver } from "./forward.ts";
import { fillListen } from "./listen.ts";
import {
  filterByKeyword,
  indexByName,
  listZones,
  type NamedConf,
  readConf,
  SERVER_LISTS,
} from "./named-conf.ts";
import { notePeers, SOURCE_KEYS } from "./servers.ts";
import { fillSettings, SETTING_KEYS } from "./settings.ts";
import { readBindSigner, SIGNING_KEYS } from "./signing.ts";
import { blockOf, findStatement, keyword, type Statement, wordOf } from "./text.ts";
import { steerViews } from "./view-zones.ts";
import { configureSeparateServer } from "./views.ts";
import { NATIVE, readZoneType } from "./zone-types.ts";
import { addZone } from "./zones.ts";

/** `view` is the argument of `--view`. `zonesFolder` is for zone files that have to be changed. */
export function importBind(
  file: string,
  read: ReadText,
  zonesFolder?: string,
  view?: string,
): Imported {
  return buildImport(file, (draft) => fillDraft(draft, file, read, view), zonesFolder);
}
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
  const conf = readConf(draft, file, read, wantedView);
  const { statements, options, base, view, lists } = conf;
  const scopes = [view.statements, options];
  draft.zoneSyntax = { folder: base };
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
