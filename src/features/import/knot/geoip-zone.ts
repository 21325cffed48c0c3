// SPDX-License-Identifier: Apache-2.0
/** The records of a zone that mod-geoip falls back on, and the zone's file without those that are steered. */
import { dirname, join, resolve } from "node:path";
import { errorsOf, fault } from "../../../base/faults.ts";
import { typeText } from "../../../dns/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/names.ts";
import { rdataToText } from "../../../dns/rdata.ts";
import { zoneFileName } from "../../../keys/key-folder.ts";
import { readRegular } from "../../../system/file.ts";
import { recordOwner, recordRdata, recordTtl, recordType } from "../../../zone/records.ts";
import { scanZone } from "../../../zone/scan.ts";
import type { Draft } from "../draft.ts";
import type { SteeredName } from "../steering/form.ts";

/** By type. */
export type OwnRecords = ReadonlyMap<string, { readonly ttl: number; readonly data: string[] }>;

/** Names are absolute, in lower case. */
export interface ZoneRecords {
  /** Its own, or those of the wildcard that answers for it. */
  recordsOf(owner: string): OwnRecords;
  isDelegated(owner: string): boolean;
  /** Whether it is a wildcard, and the zone has other names that it matches. */
  isCovering(owner: string): boolean;
  /** The path of a file for the zone; a new one if records have to go. */
  fileWithout(names: readonly SteeredName[]): string;
}

/** `www.example.`, `example.` and `.`. */
export function suffixesOf(owner: string): readonly string[] {
  const labels = owner.match(/(?:\\.|[^.\\])+\./g) ?? [];
  return [...labels.map((_, i) => labels.slice(i).join("")), "."];
}

/** A text says why the records are not known. */
export function readZone(draft: Draft, apex: string, file?: string): ZoneRecords | string {
  if (file === undefined) return "the zone is a secondary, so its records cannot give way to them";
  // A signed zone has just got a copy without its signatures.
  const copy = draft.files.at(-1)?.path === file ? draft.files.at(-1) : undefined;
  const octets = copy ? Buffer.from(copy.text) : readRegular(file);
  if (typeof octets === "string") return `${file}: ${octets}`;
  const { value: zone, faults } = scanZone(octets, { apex: nameFromText(apex)!, file, open });
  if (errorsOf(faults).length > 0) return `${file} has errors`;
  const nodes = new Map<string, Map<string, { ttl: number; data: string[] }>>();
  for (let i = 0; i < zone.recordCount; i += 1) {
    const [owner, type] = [nameToText(lowerName(recordOwner(zone, i))), recordType(zone, i)];
    const node = nodes.get(owner) ?? new Map();
    const set = node.get(typeText(type)) ?? { ttl: recordTtl(zone, i), data: [] };
    set.data.push(rdataToText(type, recordRdata(zone, i)));
    nodes.set(owner, node.set(typeText(type), set));
  }
  const existing = new Set([...nodes.keys()].flatMap(suffixesOf));
  const recordsOf = (owner: string): OwnRecords => {
    const closest = suffixesOf(owner).find((one) => existing.has(one));
    return nodes.get(closest === owner ? owner : `*.${closest}`) ?? new Map();
  };
  return {
    recordsOf,
    isDelegated: (owner) =>
      suffixesOf(owner).some((one) => one !== apex && nodes.get(one)?.has("NS")),
    isCovering: (owner) =>
      owner.startsWith("*.") &&
      [...nodes.keys()].some((one) => one !== owner && one.endsWith(owner.slice(1))),
    fileWithout(names) {
      if (names.every(({ owner }) => recordsOf(owner).size === 0)) return file;
      const changed = new Map(names.map(({ owner }) => [owner, new Map(recordsOf(owner))]));
      for (const { owner, types } of names) {
        for (const type of [...types, "CNAME"]) changed.get(owner)!.delete(type);
      }
      const lines = [...new Map([...nodes, ...changed])].flatMap(([owner, node]) =>
        [...node].flatMap(([type, { ttl, data }]) =>
          data.map((one) => `${owner} ${ttl} IN ${type} ${one}\n`),
        ),
      );
      const path = join(draft.zonesFolder, `${zoneFileName(apex)}.zone`);
      if (copy) draft.files.pop();
      draft.files.push({ path, text: `; From ${JSON.stringify(file)}.\n${lines.join("")}` });
      return path;
    },
  };
}

function open(path: string, from: string) {
  const name = resolve(dirname(from), path);
  const octets = readRegular(name);
  const place = { file: name, line: 0, column: 0 };
  return typeof octets === "string" ? fault("FILE_UNREADABLE", place, octets) : { name, octets };
}
