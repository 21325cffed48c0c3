// SPDX-License-Identifier: Apache-2.0
/**
 * Reads, looks up and prints the records of a zone file as text, for importers that have to change
 * them. Names are absolute, in lower case.
 */
import { dirname, join, resolve } from "node:path";
import { errorsOf, type Fault, fault } from "../../base/common/faults.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { typeText } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { rdataToText } from "../../dns/protocol/rdata.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "../../dns/zone/records.ts";
import { scanZone } from "../../dns/zone/scan.ts";
import { zoneFileName } from "../../runtime/keys/key-folder.ts";
import type { ZoneSyntax } from "./draft.ts";
import { readZoneOctets } from "./read.ts";

export interface TextSet {
  readonly ttl: number;
  readonly data: readonly string[];
}

/** The record sets of one name, by type. */
export type OwnRecords = ReadonlyMap<string, TextSet>;
/** By owner. */
export type Nodes = Map<string, Map<string, TextSet>>;

export interface ZoneFile extends ZoneSyntax {
  readonly apex: string;
  readonly file: string;
}

/** The records that can be read, and the errors of the others. */
export function scanNodes(
  source: ZoneFile,
  octets: Uint8Array,
): { readonly nodes: Nodes; readonly errors: readonly Fault[] } {
  const { value: zone, faults } = scanZoneFile(source, octets);
  const nodes = new Map<string, Map<string, { ttl: number; data: string[] }>>();
  for (let i = 0; i < zone.recordCount; i += 1) {
    const [owner, type] = [nameToText(lowerName(recordOwner(zone, i))), recordType(zone, i)];
    const node = getOrCompute(nodes, owner, () => new Map());
    const set = getOrCompute(node, typeText(type), () => ({ ttl: recordTtl(zone, i), data: [] }));
    set.data.push(rdataToText(type, recordRdata(zone, i)));
  }
  return { nodes, errors: errorsOf(faults) };
}

export function scanZoneFile({ apex, file, folder, ttlSecs }: ZoneFile, octets: Uint8Array) {
  const open = (path: string, from: string) => {
    const name = resolve(folder ?? dirname(from), path);
    const content = readZoneOctets(name);
    const place = { file: name, line: 0, column: 0 };
    return typeof content === "string"
      ? fault("FILE_UNREADABLE", place, content)
      : { name, octets: content };
  };
  const options = { apex: nameFromText(apex)!, file, open };
  if (ttlSecs === undefined) return scanZone(octets, options);
  return scanZone(withTtl(octets, ttlSecs), { ...options, firstLine: 0 });
}

/** Puts a line with $TTL before the text of a zone file. */
export function withTtl(octets: Uint8Array, ttlSecs: number): Uint8Array {
  return Buffer.concat([Buffer.from(`$TTL ${ttlSecs}\n`), removeByteOrderMark(octets)]);
}

export function removeByteOrderMark(octets: Uint8Array): Uint8Array {
  return octets[0] === 0xef && octets[1] === 0xbb && octets[2] === 0xbf
    ? octets.subarray(3)
    : octets;
}

export function printNodes(nodes: ReadonlyMap<string, OwnRecords>): string {
  const lines = [...nodes].flatMap(([owner, node]) =>
    [...node].flatMap(([type, { ttl, data }]) =>
      data.map((text) => `${owner} ${ttl} IN ${type} ${text}\n`),
    ),
  );
  return lines.join("");
}

/** Adds the final dot to the id of a zone. */
export const makeAbsolute = (zone: string): string => (zone === "." ? zone : `${zone}.`);

export const locateCopy = (zonesFolder: string, apex: string): string =>
  join(zonesFolder, `${zoneFileName(apex)}.zone`);

/** Lists a name and all its ancestors: `www.example.`, `example.` and `.`. */
export function suffixesOf(owner: string): readonly string[] {
  const labels = owner.match(/(?:\\.|[^.\\])+\./g) ?? [];
  return [...labels.map((_, i) => labels.slice(i).join("")), "."];
}

export interface Lookup {
  /** Whether the name has records, or names below it. */
  exists(owner: string): boolean;
  /** Returns the name's own records, or those of the wildcard that answers for it. */
  find(owner: string): OwnRecords;
  /** Returns the delegation at or above the name, or the DNAME above it. */
  findCover(owner: string): string | undefined;
}

export function createLookup(apex: string, nodes: ReadonlyMap<string, OwnRecords>): Lookup {
  const existing = new Set([...nodes.keys()].flatMap(suffixesOf));
  return {
    exists: (owner) => existing.has(owner),
    find(owner) {
      const closest = suffixesOf(owner).find((name) => existing.has(name));
      const wildcard = closest === "." ? "*." : `*.${closest}`;
      return nodes.get(closest === owner ? owner : wildcard) ?? new Map();
    },
    findCover: (owner) =>
      suffixesOf(owner).find((name) => {
        const node = nodes.get(name);
        return (name !== apex && node?.has("NS")) || (name !== owner && node?.has("DNAME"));
      }),
  };
}

/** Returns, for each of `files`, the zones that have it as their file or include it. */
export function findZonesByFile(
  zones: readonly ZoneFile[],
  files: readonly string[],
): ReadonlyMap<string, readonly ZoneFile[]> {
  const byFile = Map.groupBy(zones, ({ file }) => file);
  if (files.every((file) => byFile.has(file))) return byFile;

  for (const zone of zones) {
    const octets = readZoneOctets(zone.file);
    const included =
      typeof octets === "string" ? [] : scanZoneFile(zone, octets).value.files.slice(1);
    for (const file of new Set(included)) getOrCompute(byFile, file, () => []).push(zone);
  }
  return byFile;
}
