// SPDX-License-Identifier: Apache-2.0
/** The records of a zone that mod-geoip falls back on, and the zone's file without those that are steered. */
import { readRegular } from "../../../base/system/file.ts";
import type { SteeredName } from "../../../steering/translate/form.ts";
import type { Draft } from "../draft.ts";
import {
  createLookup,
  locateCopy,
  type OwnRecords,
  printNodes,
  scanNodes,
} from "../zone-records.ts";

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

/** A text says why the records are not known. */
export function readZone(draft: Draft, apex: string, file?: string): ZoneRecords | string {
  if (file === undefined) return "the zone is a secondary, so views cannot replace its records";
  // A signed zone has just got a copy without its signatures.
  const copy = draft.files.at(-1)?.path === file ? draft.files.at(-1) : undefined;
  const octets = copy ? Buffer.from(copy.text) : readRegular(file);
  if (typeof octets === "string") return `${file}: ${octets}`;
  const { nodes, errors } = scanNodes({ apex, file }, octets);
  if (errors.length > 0) return `${file} has errors`;
  const { find: recordsOf, findCover } = createLookup(apex, nodes);
  return {
    recordsOf,
    isDelegated: (owner) => nodes.get(findCover(owner) ?? "")?.has("NS") === true,
    isCovering: (owner) =>
      owner.startsWith("*.") &&
      [...nodes.keys()].some((one) => one !== owner && one.endsWith(owner.slice(1))),
    fileWithout(names) {
      if (names.every(({ owner }) => recordsOf(owner).size === 0)) return file;
      const changed = new Map(names.map(({ owner }) => [owner, new Map(recordsOf(owner))]));
      for (const { owner, types } of names) {
        for (const type of [...types, "CNAME"]) changed.get(owner)!.delete(type);
      }
      const text = printNodes(new Map([...nodes, ...changed]));
      const path = locateCopy(draft.zonesFolder, apex);
      if (copy) draft.files.pop();
      draft.files.push({ path, text: `; From ${JSON.stringify(file)}.\n${text}` });
      return path;
    },
  };
}
