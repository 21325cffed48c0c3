// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the zones that were added with `rndc addzone`. BIND does not keep them in named.conf, but
 * in one file for each view: either text (.nzf) or a database (.nzd). Only the text form can be
 * read here.
 */
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { type Draft, normalizeImportedName, note, type ReadText } from "../draft.ts";
import { isNo } from "./clients.ts";
import { findStatement, keyword, parseBindFile, type Statement, wordOf } from "./text.ts";

export interface AddedZonesSource {
  readonly view: string;
  /** The statements of the view, then the options. */
  readonly scopes: readonly (readonly Statement[])[];
  /** The working folder of BIND. */
  readonly base: string;
  readonly read: ReadText;
}

/**
 * Returns the `zone` statements of a view's .nzf file. If the file is missing or older than the
 * database, it adds a note and returns none.
 */
export function readAddedZones(draft: Draft, source: AddedZonesSource): readonly Statement[] {
  const { view, scopes, base, read } = source;
  const allowNewZones = findStatement(scopes, "allow-new-zones");
  if (allowNewZones === null || isNo(wordOf(allowNewZones.parts[1]))) return [];

  const stem = findFileStem(view, [
    resolve(base, wordOf(findStatement(scopes, "new-zones-directory")?.parts[1])),
    base,
  ]);
  const [textFile, databaseFile] = [`${stem}.nzf`, `${stem}.nzd`];
  const [textModifiedMs, databaseModifiedMs] = [textFile, databaseFile].map(
    (file) => statSync(file, { throwIfNoEntry: false })?.mtimeMs,
  );

  if (
    databaseModifiedMs !== undefined &&
    (textModifiedMs === undefined || textModifiedMs < databaseModifiedMs)
  ) {
    const why =
      textModifiedMs === undefined ? "" : `, since ${textFile} is older than the database`;
    const remedy = `run named-nzd2nzf ${databaseFile} > ${textFile} first`;
    note(draft, allowNewZones.at, `zones added with rndc addzone are left out${why}: ${remedy}`, {
      kind: "lost",
      zone: `those of ${databaseFile}`,
    });
    return [];
  }

  if (textModifiedMs !== undefined)
    return parseBindFile(textFile, read).filter((statement) => keyword(statement) === "zone");

  note(
    draft,
    allowNewZones.at,
    `${textFile} is not found: any zones added with rndc addzone are missing`,
  );
  return [];
}

/**
 * Notes each added zone of a view that is not converted as lost, like the other zones of that view.
 */
export function noteAddedZones(draft: Draft, source: AddedZonesSource): void {
  for (const { at, parts } of readAddedZones(draft, source)) {
    const zone = `${normalizeImportedName(wordOf(parts[1]))} of the view ${source.view}`;
    note(draft, at, `zone ${zone} is left out`, { kind: "lost", zone });
  }
}

/**
 * The path of a view's file, without its extension. BIND hashes a name with capitals or slashes, and
 * keeps using a file that has an older name or place.
 */
function findFileStem(view: string, folders: readonly string[]): string {
  const hash = createHash("sha256").update(view).digest("hex");
  const usual = /[A-Z/\\]/.test(view) ? hash.slice(0, 16) : view;
  const stems = folders.flatMap((folder) =>
    [hash, hash.slice(0, 16), usual].map((name) => resolve(folder, name)),
  );

  const isUsed = (stem: string) => existsSync(`${stem}.nzf`) || existsSync(`${stem}.nzd`);
  return stems.find(isUsed) ?? resolve(folders[0]!, usual);
}
