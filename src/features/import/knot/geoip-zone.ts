// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the zone file behind names that Knot's mod-geoip answers. It provides the records that the
 * module falls back on, and a copy of the file without the records that become steered.
 */
import type { SteeredName } from "../../../steering/translate/form.ts";
import type { Draft } from "../draft.ts";
import { readZoneOctets } from "../read.ts";
import {
  createLookup,
  locateCopy,
  type OwnRecords,
  printNodes,
  scanNodes,
} from "../zone-records.ts";

/** Names are absolute, in lower case. */
export interface ZoneRecords {
  /** Returns the name's own records, or those of the wildcard that answers for it. */
  recordsOf(owner: string): OwnRecords;
  isDelegated(owner: string): boolean;
  /** Whether it is a wildcard, and the zone has other names that it matches. */
  isCovering(owner: string): boolean;
  /**
   * Returns the path of a zone file without these names' records. A copy is made only if records
   * must be removed.
   */
  fileWithout(names: readonly SteeredName[]): string;
}

/**
 * Returns the reason as a string if the records cannot be read. `file` is undefined for a secondary
 * zone.
 */
export function readGeoipZone(draft: Draft, apex: string, file?: string): ZoneRecords | string {
  if (file === undefined) return "the zone is a secondary, so views cannot replace its records";

  // If the zone is signed, a copy without its signatures has just been added to the draft. Use that
  // one.
  const copy = draft.files.at(-1)?.path === file ? draft.files.at(-1) : undefined;
  const octets = copy ? Buffer.from(copy.text) : readZoneOctets(file);
  if (typeof octets === "string") return `${file}: ${octets}`;
  const { nodes, errors } = scanNodes({ apex, file, ...draft.zoneSyntax }, octets);
  if (errors.length > 0) return `${file} has errors`;

  const { find: recordsOf, findCover } = createLookup(apex, nodes);
  return {
    recordsOf,
    isDelegated: (owner) => nodes.get(findCover(owner) ?? "")?.has("NS") === true,
    isCovering: (owner) =>
      owner.startsWith("*.") &&
      [...nodes.keys()].some((name) => name !== owner && name.endsWith(owner.slice(1))),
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
