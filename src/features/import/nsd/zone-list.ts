// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the zones that were added with `nsd-control addzone`. NSD keeps them in its zonelistfile,
 * not in nsd.conf.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { type Draft, note, type Place, type ReadText } from "../draft.ts";
import { readIncluded } from "../includes.ts";
import type { Attribute } from "./settings.ts";

/** The default paths: that of Debian, and that of NSD's own build. */
const USUAL_FILES = ["/var/lib/nsd/zone.list", "/var/db/nsd/zone.list"];

/** `add NAME PATTERN`, or `cat NAME PATTERN ID` for a member of a catalog. A name may have spaces. */
const ENTRY = /^(?:add (.+) (\S+)|cat (.+) (\S+) \S+)$/;

/**
 * Returns each zone with the attributes that it would have in nsd.conf. `folder` is the working
 * folder of NSD.
 */
export function readNsdZoneList(
  draft: Draft,
  server: readonly Attribute[],
  folder: string,
  read: ReadText,
): readonly { readonly at: Place; readonly attributes: readonly Attribute[] }[] {
  const written = server.findLast(({ key }) => key === "zonelistfile");
  const file = written ? resolve(folder, written.values[0] ?? "") : USUAL_FILES.find(existsSync);
  if (file === undefined || written?.values[0] === "") return [];
  if (written && !existsSync(file)) {
    note(draft, written.at, `${file} is not found: any zones added with nsd-control are missing`);
    return [];
  }

  const lines = readIncluded(file, read, 0, written?.at ?? { file, line: 0 }).split("\n");
  return lines.flatMap((text, i) => {
    const at = { file, line: i + 1 };
    const [name, pattern] = ENTRY.exec(text.trim())?.slice(1).filter(Boolean) ?? [];
    if (name === undefined || pattern === undefined) {
      if (!/^\s*(?:#|del |$)/.test(text))
        note(draft, at, "this line is left out: it names no zone and pattern");
      return [];
    }

    const attributes = [
      { at, key: "name", values: [name] },
      { at, key: "include-pattern", values: [pattern] },
    ];
    return [{ at, attributes }];
  });
}
