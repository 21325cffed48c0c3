// SPDX-License-Identifier: Apache-2.0
/** The zones that were added with `rndc addzone`. BIND keeps them in a file of their view, not in named.conf. */
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { type Draft, note, type ReadText, wireName } from "../draft.ts";
import { isNo } from "./clients.ts";
import { bindStatements, find, keyword, type Statement, wordOf } from "./text.ts";

export interface AddedZonesSource {
  readonly view: string;
  /** The statements of the view, then the options. */
  readonly scopes: readonly (readonly Statement[])[];
  /** The working folder of BIND. */
  readonly base: string;
  readonly read: ReadText;
}

export function addedZones(draft: Draft, source: AddedZonesSource): readonly Statement[] {
  const { view, scopes, base, read } = source;
  const allowed = find(scopes, "allow-new-zones");
  if (allowed === null || isNo(wordOf(allowed.parts[1]))) return [];
  const stem = stemOf(view, [
    resolve(base, wordOf(find(scopes, "new-zones-directory")?.parts[1])),
    base,
  ]);
  const [text, database] = [`${stem}.nzf`, `${stem}.nzd`];
  const [textAt, databaseAt] = [text, database].map(
    (file) => statSync(file, { throwIfNoEntry: false })?.mtimeMs,
  );
  if (databaseAt !== undefined && (textAt === undefined || textAt < databaseAt)) {
    const why = textAt === undefined ? "" : `, since ${text} is older than the database`;
    const remedy = `run named-nzd2nzf ${database} > ${text} first`;
    note(draft, allowed.at, `zones added with rndc addzone are left out${why}: ${remedy}`, {
      kind: "lost",
      zone: `those of ${database}`,
    });
    return [];
  }
  if (textAt !== undefined)
    return bindStatements(text, read).filter((one) => keyword(one) === "zone");
  note(draft, allowed.at, `${text} is not found: any zones added with rndc addzone are missing`);
  return [];
}

/** The added zones of a view that is not converted are lost like its other zones. */
export function noteAddedZones(draft: Draft, source: AddedZonesSource): void {
  for (const { at, parts } of addedZones(draft, source)) {
    const zone = `${wireName(wordOf(parts[1]))} of the view ${source.view}`;
    note(draft, at, `zone ${zone} is left out`, { kind: "lost", zone });
  }
}

/**
 * The path of a view's file, without its extension. BIND hashes a name with capitals or slashes, and
 * keeps using a file that has an older name or place.
 */
function stemOf(view: string, folders: readonly string[]): string {
  const hash = createHash("sha256").update(view).digest("hex");
  const usual = /[A-Z/\\]/.test(view) ? hash.slice(0, 16) : view;
  const stems = folders.flatMap((folder) =>
    [hash, hash.slice(0, 16), usual].map((name) => resolve(folder, name)),
  );
  const isUsed = (stem: string) => existsSync(`${stem}.nzf`) || existsSync(`${stem}.nzd`);
  return stems.find(isUsed) ?? resolve(folders[0]!, usual);
}
