// SPDX-License-Identifier: Apache-2.0
/**
 * Copies zone files together with the files that they include. A copy keeps all text but the paths
 * of $INCLUDE, and its path repeats that of the original: /etc/bind/spf.inc becomes
 * azimuth-zones/etc/bind/spf.inc. So zones that share a file share its copy too.
 */

import { dirname, join, relative, resolve } from "node:path";
import { type Draft, type ImportedFile, note, type ZoneSyntax } from "./draft.ts";
import { removeMark } from "./files.ts";
import { readZoneOctets } from "./read.ts";
import { removeByteOrderMark, scanZoneFile, withTtl } from "./zone-records.ts";

/** The text of a file, with one character for each octet. */
type SourceText = string;

/** The files of one zone by their paths, its own first. */
export type FileTree = ReadonlyMap<string, SourceText>;

/** The groups are the directive, and its path with or without quotes. */
const INCLUDE = /^(\$INCLUDE[ \t]+)(?:"([^"\n]*)"|([^ \t\r\n;]+))/gim;
/** Matches a text that has only comments and $ORIGIN before its $TTL. */
const BEGINS_WITH_TTL = /^(?:(?:[ \t\r]*(?:;.*)?|\$ORIGIN.*)\r?\n){0,1000}\$TTL/i;

/** Gives each zone a copy of its file, if Azimuth would not read the original as the other server does. */
export function correctZoneFiles(draft: Draft): void {
  const { zoneSyntax: syntax, zonesFolder } = draft;
  if (syntax.folder === undefined && syntax.ttlSecs === undefined) return;

  const written = new Set(draft.files.map(({ path }) => path));
  for (const [apex, zone] of draft.zones) {
    const { file } = zone;
    const tree = file === undefined || written.has(file) ? null : readFileTree(file, syntax.folder);
    if (file === undefined || tree === null) continue;

    const includedTexts = [...tree.values()].slice(1);
    if (syntax.hasLocalTtl && includedTexts.some((text) => /^\$TTL/im.test(text))) {
      const text = `zone ${apex}: the $TTL of an included file now applies after that file too`;
      note(draft, { file, line: 0 }, text, { kind: "approximated", zone: apex });
    }

    const needsTtl = lacksTtl(apex, file, tree.get(file)!, syntax);
    const isMisread = listIncludes(tree).some(
      ({ from, path }) =>
        resolve(syntax.folder ?? dirname(from), path) !== resolve(dirname(from), path),
    );
    if (!needsTtl && !isMisread) continue;

    const [plain, ...included] = copyFileTree(tree, zonesFolder, syntax.folder);
    // It gets a name of its own, because another zone may include the file as it is.
    const own = needsTtl
      ? { path: `${plain!.path}.ttl`, text: withTtl(Buffer.from(plain!.text), syntax.ttlSecs!) }
      : plain!;
    for (const copy of [own, ...included]) {
      if (!written.has(copy.path)) draft.files.push(copy);
      written.add(copy.path);
    }

    draft.zones.set(apex, { ...zone, file: own.path });
    const change = needsTtl ? `$TTL ${syntax.ttlSecs}` : "other paths for $INCLUDE";
    const text = `zone ${apex}: ${own.path} takes the place of this file, with ${change}`;
    note(draft, { file, line: 0 }, text, { kind: "none" });
  }
}

/** Whether a record gets the default TTL of the other server. */
function lacksTtl(
  apex: string,
  file: string,
  text: SourceText,
  { ttlSecs, ...syntax }: ZoneSyntax,
) {
  if (ttlSecs === undefined || BEGINS_WITH_TTL.test(text)) return false;
  const { faults } = scanZoneFile({ apex, file, ...syntax }, Buffer.from(text, "latin1"));
  return faults.some(({ key }) => key === "ZONE_TTL_UNSET" || key === "ZONE_NO_TTL");
}

/** A string cannot be much longer. A larger file stays where it is. */
const COPY_SIZE_MAX = 256 * 1024 * 1024;

/** Returns null if a file cannot be read, which the check of the result reports. `folder` is that of `ZoneSyntax`. */
export function readFileTree(file: string, folder?: string): FileTree | null {
  const tree = new Map<string, SourceText>();
  // The loop also visits the files that it adds.
  const files = new Set([file]);
  for (const from of files) {
    const octets = readZoneOctets(from, COPY_SIZE_MAX);
    if (typeof octets === "string") return null;

    const text = Buffer.from(removeByteOrderMark(removeMark(octets))).toString("latin1");
    tree.set(from, text);
    for (const { path } of listIncludes(new Map([[from, text]])))
      files.add(resolve(folder ?? dirname(from), path));
  }
  return tree;
}

/** Lists each $INCLUDE, with its path as it is written. */
export function listIncludes(tree: FileTree): readonly { from: string; path: string }[] {
  return [...tree].flatMap(([from, text]) =>
    Array.from(text.matchAll(INCLUDE), ([, , quoted, bare]) => ({
      from,
      path: decodePath(quoted ?? bare!),
    })),
  );
}

const decodePath = (text: SourceText): string => Buffer.from(text, "latin1").toString();

/** Returns the copies, in the order of the tree. Their includes lead to each other by relative paths. */
export function copyFileTree(
  tree: FileTree,
  zonesFolder: string,
  folder?: string,
): readonly ImportedFile[] {
  return Array.from(tree, ([from, text]) => {
    const copy = text.replace(INCLUDE, (_, directive: string, quoted?: string, bare?: string) => {
      const included = resolve(folder ?? dirname(from), decodePath(quoted ?? bare!));
      const path = Buffer.from(relative(dirname(from), included)).toString("latin1");
      return /[ \t;()]/.test(path) ? `${directive}"${path}"` : `${directive}${path}`;
    });
    return { path: join(zonesFolder, from), text: Buffer.from(copy, "latin1") };
  });
}
