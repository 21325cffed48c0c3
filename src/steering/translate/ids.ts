// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the rows that an importer generates (POPs, probes, pools, maps, policies) to the sections of
 * a new configuration, and chooses their ids. Rows with equal content are written once, under the
 * first id.
 */

/** The sections of azimuth.yaml that steer clients, in the order in which they are written. */
export const STEERING_SECTIONS = ["pops", "probes", "pools", "maps", "policies"] as const;

/** Rows by id. */
export type Sections = Readonly<Record<(typeof STEERING_SECTIONS)[number], Map<string, object>>>;

/** Writes a row under the first free id of `wanted`, or finds an equal row, and returns the id. */
export type PutRow = (section: keyof Sections, wanted: readonly string[], fields: object) => string;

/** The ids of the rows written so far, by section and content. */
const writtenIds = new WeakMap<Sections, Map<string, string>>();

export function createRowWriter(sections: Sections): PutRow {
  const ids = writtenIds.get(sections) ?? new Map<string, string>();
  writtenIds.set(sections, ids);

  return (section, wanted, fields) => {
    // POPs without coordinates differ only in their names, so the name is part of their content.
    const key = JSON.stringify([section, section === "pops" ? wanted : null, fields]);
    const rows = sections[section];
    const id =
      ids.get(key) ??
      chooseFreeId(wanted.find((candidate) => !rows.has(candidate)) ?? wanted.at(-1)!, rows);

    if (!ids.has(key)) rows.set(id, fields);
    ids.set(key, id);
    return id;
  };
}

/** Returns the id of the POP that was written for a site without coordinates, if there is one. */
export function findWrittenPop(sections: Sections, name: string): string | undefined {
  return writtenIds.get(sections)?.get(JSON.stringify(["pops", [popName(name)], NOWHERE]));
}

/**
 * Placeholder coordinates. Every endpoint needs a POP, but its place matters only if the nearest
 * one serves.
 */
export const NOWHERE = { latitude: 0, longitude: 0 } as const;

/** The POP of endpoints without a site. */
export const UNPLACED_POP = "anywhere";

/**
 * Converts a continent's code to lower case, because an id such as `EU` would be read as a
 * location.
 */
export const popName = (name: string): string =>
  /^(?:AF|AN|AS|EU|NA|OC|SA)$/.test(name) ? name.toLowerCase() : name;

/**
 * Turns `wanted` into a valid id (letters, digits, dot, hyphen, underscore), and adds a number if
 * it is taken.
 */
export function chooseFreeId(wanted: string, taken: { has(id: string): boolean }): string {
  const plain = wanted
    .replace(/[^A-Za-z0-9._-]+/g, "-")
    .replace(/^[._-]+|-+$/g, "")
    .slice(0, 56);
  const base = plain === "" ? "unnamed" : plain;

  if (!taken.has(base)) return base;
  for (let number = 2; ; number += 1) {
    if (!taken.has(`${base}-${number}`)) return `${base}-${number}`;
  }
}

/** Removes the fields that are undefined or equal to their default. */
export function omitDefaults(defaults: Readonly<Record<string, unknown>>, fields: object): object {
  const isNeeded = ([key, value]: [string, unknown]): boolean =>
    value !== undefined && JSON.stringify(value) !== JSON.stringify(defaults[key]);
  return Object.fromEntries(Object.entries(fields).filter(isNeeded));
}
