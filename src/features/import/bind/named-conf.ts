// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a named.conf, chooses the view to convert, and lists its zones. In a statement, `parts[0]`
 * is the keyword and `parts[1]` its name or value.
 */
import { resolve } from "node:path";
import type { Draft, ReadText } from "../draft.ts";
import { folderOf } from "../includes.ts";
import { noteAddedZones, readAddedZones } from "./added-zones.ts";
import { readBlackhole } from "./blackhole.ts";
import type { BindLists } from "./lists.ts";
import { GEOIP_FOLDER } from "./places.ts";
import { blockOf, findStatement, keyword, parseBindFile, type Statement, wordOf } from "./text.ts";
import { readTls } from "./tls.ts";
import { chooseBindView, type View } from "./views.ts";

/** The keywords of a named list of servers. */
export const SERVER_LISTS = ["primaries", "masters", "remote-servers"];

/** A named.conf, with the view that is converted. */
export interface NamedConf {
  readonly statements: readonly Statement[];
  readonly options: readonly Statement[];
  /** The option `directory`, as an absolute path. */
  readonly base: string;
  readonly view: View;
  /** The named lists and global settings that access lists and lists of servers depend on. */
  readonly lists: BindLists;
}

/** Parses the file, chooses the view, and collects the lists that other statements refer to. */
export function readConf(draft: Draft, file: string, read: ReadText, wanted?: string): NamedConf {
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

export const filterByKeyword = (statements: readonly Statement[], ...keywords: string[]) =>
  statements.filter((statement) => keywords.includes(keyword(statement)));

/** Returns the statements with one of the keywords, by lower-case name. */
export function indexByName(statements: readonly Statement[], ...keywords: string[]) {
  const named = filterByKeyword(statements, ...keywords);
  return new Map(named.map((statement) => [wordOf(statement.parts[1]).toLowerCase(), statement]));
}

/**
 * Lists the zones of the view: those in named.conf, and those of `rndc addzone`. Zones that were
 * added to a view that is left out get a note.
 */
export function listZones(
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
