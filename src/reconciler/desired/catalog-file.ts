// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the state of catalog zones (RFC 9432) in `catalogs.json`, so that it survives a restart:
 * the members of each catalog when it was last valid, and which of them it owns.
 *
 * The table that answers queries cannot replace this file. It holds a broken catalog in its broken
 * form, while the members must still be served (RFC 9432 §5.1). And if two catalogs list a zone, or
 * its label has changed, the result depends on the previous owner (§5.2, §5.4).
 *
 * Invariants
 *   M1  If the file is missing or unusable, the state is taken from the table alone.
 */

import type { CatalogMember, Membership } from "../../serving/transfer/catalog.ts";
import {
  defineStateFile,
  logReadProblem,
  type Parsed,
  type StateLog,
} from "../../state/files/state-file.ts";

/** The last good version of a catalog. */
export interface CatalogList {
  readonly serial: number;
  readonly members: readonly CatalogMember[];
}

export interface CatalogMemory {
  /** By catalog. */
  readonly lists: ReadonlyMap<string, CatalogList>;
  /** Each member zone with the catalog that owns it, sorted by zone. */
  readonly memberships: readonly Membership[];
}

const FILE_NAME = "catalogs.json";
/** The version of the file format. */
const FORMAT = 1;
/** A file with a million members has about a tenth of this size. */
const SIZE_MAX = 1024 * 1024 * 1024;

/** A member, and whether this catalog owns it. */
type Row = CatalogMember & { readonly owned: boolean };

const file = defineStateFile(FILE_NAME, { sizeMax: SIZE_MAX, parse });

/** The entry of one catalog in the file. */
interface Entry {
  readonly serial: number;
  readonly members: readonly Row[];
}

/** Throws errors of the file system. */
export function writeCatalogs(stateFolder: string, { lists, memberships }: CatalogMemory): void {
  const owners = new Map(memberships.map(({ zone, catalog }) => [zone, catalog]));
  const entries = [...lists].map(([catalog, { serial, members }]): [string, Entry] => {
    const rows = members.map(
      (member): Row => ({ ...member, owned: owners.get(member.zone) === catalog }),
    );
    return [catalog, { serial, members: rows }];
  });
  file.write(stateFolder, { format: FORMAT, catalogs: Object.fromEntries(entries) });
}

/** Returns an empty state if the file is missing or unusable (M1). */
export function readCatalogs(stateFolder: string, log: StateLog): CatalogMemory {
  const { value, ...status } = file.read(stateFolder);
  logReadProblem(log, FILE_NAME, status);

  const lists = new Map<string, CatalogList>();
  const memberships = new Map<string, Membership>();
  for (const [catalog, { serial, members }] of Object.entries(value ?? {})) {
    lists.set(catalog, { serial, members: members.map(({ owned: _owned, ...member }) => member) });
    for (const { owned, ...member } of members) {
      if (owned) memberships.set(member.zone, { ...member, catalog });
    }
  }

  const sorted = [...memberships.values()].sort((a, b) => (a.zone < b.zone ? -1 : 1));
  return { lists, memberships: sorted };
}

function parse(document: unknown): Parsed<Readonly<Record<string, Entry>>> {
  const { format, catalogs } = (document ?? {}) as Record<string, unknown>;
  const isMap = typeof catalogs === "object" && catalogs !== null;
  return format === FORMAT && isMap && Object.values(catalogs).every(isEntry)
    ? { value: catalogs as Record<string, Entry>, problem: null }
    : { value: null, problem: "it has an unknown format" };
}

function isEntry(entry: Partial<Entry> | null): boolean {
  const { serial, members } = entry ?? {};
  return Number.isSafeInteger(serial) && Array.isArray(members) && members.every(isRow);
}

/**
 * `label` is the member's unique label in the catalog. `coo` is its "change of ownership" property:
 * the catalog that may take it over.
 */
function isRow(row: Partial<Row> | null): boolean {
  return (
    typeof row?.zone === "string" &&
    typeof row.label === "string" &&
    typeof row.owned === "boolean" &&
    (row.coo === null || typeof row.coo === "string") &&
    Array.isArray(row.groups) &&
    row.groups.every((group) => typeof group === "string")
  );
}
