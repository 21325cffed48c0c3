// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the state of catalogs over a restart: the members of each catalog when it was last valid,
 * and which of them it owns.
 *
 * The table does not have this state. It holds a broken catalog in its broken form, while the
 * members must still be served (RFC 9432 §5.1). And if two catalogs list a zone, or its label has
 * changed, the result depends on the previous owner (§5.2, §5.4).
 *
 * Invariants
 *   M1  Without a file that can be used, only the table is used.
 */

import type { CatalogMember, Membership } from "../../serving/transfer/catalog.ts";
import { logProblem, type Parsed, type StateLog, stateFile } from "../../state/files/state-file.ts";

/** The last good version of a catalog. */
export interface CatalogList {
  readonly serial: number;
  readonly members: readonly CatalogMember[];
}

export interface CatalogMemory {
  /** By catalog. */
  readonly lists: ReadonlyMap<string, CatalogList>;
  /** Sorted by zone. */
  readonly memberships: readonly Membership[];
}

const FILE_NAME = "catalogs.json";
/** Form of the file. */
const FORMAT = 1;
/** A million members have about a tenth of it. */
const SIZE_MAX = 1024 * 1024 * 1024;

/** A member, and whether its catalog is the one that has it. */
type Row = CatalogMember & { readonly owned: boolean };

const file = stateFile(FILE_NAME, { sizeMax: SIZE_MAX, parse });

/** What the file has of a catalog. */
interface Entry {
  readonly serial: number;
  readonly members: readonly Row[];
}

/** Throws errors of the file system. */
export function writeCatalogs(stateFolder: string, { lists, memberships }: CatalogMemory): void {
  const owners = new Map(memberships.map(({ zone, catalog }) => [zone, catalog]));
  const entries = [...lists].map(([catalog, { serial, members }]): [string, Entry] => {
    const rows = members.map((one): Row => ({ ...one, owned: owners.get(one.zone) === catalog }));
    return [catalog, { serial, members: rows }];
  });
  file.write(stateFolder, { format: FORMAT, catalogs: Object.fromEntries(entries) });
}

/** Empty if there is no file that can be used (M1). */
export function readCatalogs(stateFolder: string, log: StateLog): CatalogMemory {
  const { value, ...status } = file.read(stateFolder);
  logProblem(log, FILE_NAME, status);
  const lists = new Map<string, CatalogList>();
  const memberships = new Map<string, Membership>();
  for (const [catalog, { serial, members }] of Object.entries(value ?? {})) {
    lists.set(catalog, { serial, members: members.map(({ owned: _owned, ...one }) => one) });
    for (const { owned, ...one } of members) {
      if (owned) memberships.set(one.zone, { ...one, catalog });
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

function isRow(row: Partial<Row> | null): boolean {
  return (
    typeof row?.zone === "string" &&
    typeof row.label === "string" &&
    typeof row.owned === "boolean" &&
    (row.coo === null || typeof row.coo === "string") &&
    Array.isArray(row.groups) &&
    row.groups.every((one) => typeof one === "string")
  );
}
