// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the $INCLUDE lines of a zone that is written anew, so that a later edit of a shared file
 * still reaches it. A line is kept if the zone still has every record that it yields. That is found
 * by scanning the lines at their new place, directly after the SOA.
 */
import { dirname, isAbsolute, join, relative } from "node:path";
import { fault, hasError } from "../../base/common/faults.ts";
import { textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { rrsetToLines } from "../../dns/zone/master.ts";
import { indexZone, iterateRRsets } from "../../dns/zone/owner-index.ts";
import { type RRset, rrsetKey } from "../../dns/zone/records.ts";
import { scanZone } from "../../dns/zone/scan.ts";
import { isSafeRelativePath } from "../../state/revision/revision.ts";

const DIRECTIVE = /^\$(?:ORIGIN|TTL|INCLUDE)[ \t].*/gim;
/** Captures the path with or without quotes, and the rest of the line. */
const INCLUDE = /^\$INCLUDE[ \t]+(?:"([^"]*)"|([^\s;]+))(.*)/i;

type Texts = ReadonlyMap<string, Uint8Array>;

export interface ZonePlace {
  /** The folder of the configuration. The other paths are relative to it. */
  readonly folder: string;
  readonly path: string;
  readonly exportPath: string;
  /** Whether the export may write this file anew, as that of a zone. */
  readonly isZoneFile: (path: string) => boolean;
}

export interface KeptIncludes {
  /** The lines that follow the SOA. */
  readonly directives: string;
  /** The records that no kept file has. */
  readonly rrsets: readonly RRset[];
  readonly texts: Texts;
  /** The files whose records are written into the zone's file instead. */
  readonly inlined: readonly string[];
}

interface Directive {
  readonly line: string;
  /** For $INCLUDE: its file, and that with all files that it includes; null if they cannot be copied. */
  readonly included?: { readonly path: string; readonly texts: Texts | null };
}

export function keepIncludes(place: ZonePlace, soa: RRset, rrsets: readonly RRset[]): KeptIncludes {
  const directives = readDirectives(place);
  const includes = directives.filter(({ included }) => included !== undefined);
  if (includes.length === 0) return { directives: "", rrsets, texts: new Map(), inlined: [] };

  const served = new Map(rrsets.map((rrset) => [rrsetKey(rrset), rrset]));
  const keep = (kept: readonly Directive[]): KeptIncludes | null => {
    const lines = directives
      .slice(0, directives.indexOf(kept.at(-1)!) + 1)
      .filter((directive) => directive.included === undefined || kept.includes(directive))
      .map(({ line }) => `${line}\n`)
      .join("");
    const texts = new Map(kept.flatMap(({ included }) => [...included!.texts!]));
    const rests = subtractIncluded(served, scanAfterSoa(soa, lines, place.exportPath, texts));
    if (rests === null) return null;

    return {
      directives: lines === "" ? "" : `${lines}$ORIGIN ${nameToText(soa.owner)}\n`,
      rrsets: rrsets.map((rrset) => rests.get(rrset) ?? rrset),
      texts,
      inlined: includes
        .filter((include) => !kept.includes(include))
        .map(({ included }) => included!.path),
    };
  };

  const copyable = includes.filter(({ included }) => included!.texts !== null);
  // The last case is for files that fit alone, but not together: a $TTL outlasts its file.
  return (
    keep(copyable) ?? keep(copyable.filter((include) => keep([include]) !== null)) ?? keep([])!
  );
}

function readDirectives({ folder, path, exportPath, isZoneFile }: ZonePlace): Directive[] {
  const octets = readRegular(join(folder, path));
  const lines = typeof octets === "string" ? [] : (textOf(octets).match(DIRECTIVE) ?? []);
  return lines.map((line) => {
    const [, quoted, plain, rest] = INCLUDE.exec(line) ?? [];
    const written = quoted ?? plain;
    if (written === undefined) return { line };

    const file = isAbsolute(written) ? relative(folder, written) : join(dirname(path), written);
    const texts = readWithIncludes(folder, file);
    const moved = relative(dirname(exportPath), file);
    return {
      line: moved === written ? line : `$INCLUDE "${moved}"${rest}`,
      included: { path: written, texts: texts?.keys().some(isZoneFile) ? null : texts },
    };
  });
}

/** Returns the RRsets that the lines add to the SOA; null if they have errors. */
function scanAfterSoa(soa: RRset, lines: string, file: string, texts: Texts): RRset[] | null {
  const open = (path: string, from: string) => {
    const name = join(dirname(from), path);
    const octets = texts.get(name);
    return octets ? { name, octets } : fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, name);
  };
  const text = Buffer.from(rrsetToLines(soa) + lines);
  const { value, faults } = scanZone(text, { apex: soa.owner, file, open });
  if (hasError(faults)) return null;

  const all = [...iterateRRsets(value, indexZone(value))];
  return all.filter((rrset) => rrsetToLines(rrset) !== rrsetToLines(soa));
}

/** Returns what remains of each served RRset that files add to; null if they add what is not served. */
function subtractIncluded(
  served: ReadonlyMap<string, RRset>,
  included: readonly RRset[] | null,
): Map<RRset, RRset> | null {
  if (included === null) return null;

  const toHex = (rdata: Uint8Array): string => Buffer.from(rdata).toString("hex");
  const rests = new Map<RRset, RRset>();
  for (const rrset of included) {
    const whole = served.get(rrsetKey(rrset));
    if (whole?.ttl !== rrset.ttl) return null;

    const taken = new Set(rrset.rdatas.map(toHex));
    const rdatas = whole.rdatas.filter((rdata) => !taken.has(toHex(rdata)));
    if (rdatas.length + taken.size !== whole.rdatas.length) return null;
    rests.set(whole, { ...whole, rdatas });
  }
  return rests;
}

/**
 * Reads a zone file and all files that it includes, by path. Returns null unless all of them can be
 * read below the folder.
 */
export function readWithIncludes(folder: string, firstPath: string): Texts | null {
  const texts = new Map<string, Uint8Array>();
  // The set grows during the loop by the included files.
  const paths = new Set([firstPath]);
  for (const path of paths) {
    // A string stands for a path outside the folder, or a file that cannot be read.
    const octets = isSafeRelativePath(path) ? readRegular(join(folder, path)) : "";
    if (typeof octets === "string") return null;
    texts.set(path, octets);
    // The estimate is not used. Its callback is a way to get the path of each $INCLUDE.
    estimateDirectiveOutput(octets, (included) => {
      paths.add(isAbsolute(included) ? included : join(dirname(path), included));
      return 0;
    });
  }
  return texts;
}
