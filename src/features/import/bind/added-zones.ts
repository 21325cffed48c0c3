// SPDX-License-Identifier: Apache-2.0
/** The zones that were added with `rndc addzone`. BIND keeps them in a file of their view, not in named.conf. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { type Draft, note, type ReadText } from "../draft.ts";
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
  const stem = resolve(base, wordOf(find(scopes, "new-zones-directory")?.parts[1]), view);
  const [text, database] = [`${stem}.nzf`, `${stem}.nzd`];
  if (existsSync(text)) return bindStatements(text, read).filter((one) => keyword(one) === "zone");
  if (existsSync(database)) {
    const zone = `those of ${database}`;
    const remedy = `run named-nzd2nzf ${database} > ${text} first`;
    note(draft, allowed.at, `zones of rndc addzone are left out: ${remedy}`, {
      kind: "lost",
      zone,
    });
  } else note(draft, allowed.at, `${text} is not found: zones of rndc addzone would be missing`);
  return [];
}
