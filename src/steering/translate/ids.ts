// SPDX-License-Identifier: Apache-2.0
/** Ids of the rows that steer clients. Equal rows are written once, under the first name. */

/** The sections of azimuth.yaml that steer clients, in the order in which they are written. */
export const STEERING_SECTIONS = ["pops", "probes", "pools", "maps", "policies"] as const;

/** Rows by id. */
export type Sections = Readonly<Record<(typeof STEERING_SECTIONS)[number], Map<string, object>>>;

/** Writes a row under one of the wanted ids, and returns the id. */
export type PutRow = (section: keyof Sections, wanted: readonly string[], fields: object) => string;

/** Ids by section and content. */
const written = new WeakMap<Sections, Map<string, string>>();

export function rowWriter(sections: Sections): PutRow {
  const ids = written.get(sections) ?? new Map<string, string>();
  written.set(sections, ids);
  return (section, wanted, fields) => {
    // POPs without coordinates differ only in their names.
    const key = JSON.stringify([section, section === "pops" ? wanted : null, fields]);
    const rows = sections[section];
    const id = ids.get(key) ?? freeId(wanted.find((one) => !rows.has(one)) ?? wanted.at(-1)!, rows);
    if (!ids.has(key)) rows.set(id, fields);
    ids.set(key, id);
    return id;
  };
}

/** The id of the POP for a site that had no coordinates, if it was written. */
export function writtenPop(sections: Sections, name: string): string | undefined {
  return written.get(sections)?.get(JSON.stringify(["pops", [popName(name)], NOWHERE]));
}

/** Endpoints need a POP, whose place has no effect unless the nearest one serves. */
export const NOWHERE = { latitude: 0, longitude: 0 } as const;

/** An id such as `EU` would read as a location. */
export const popName = (name: string): string =>
  /^(?:AF|AN|AS|EU|NA|OC|SA)$/.test(name) ? name.toLowerCase() : name;

/** `wanted` as an id that is not taken: letters, digits, dot, hyphen and underscore. */
export function freeId(wanted: string, taken: { has(id: string): boolean }): string {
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

/** The fields that have a value, and another one than in `defaults`. */
export function without(defaults: Readonly<Record<string, unknown>>, fields: object): object {
  const isNeeded = ([key, value]: [string, unknown]): boolean =>
    value !== undefined && JSON.stringify(value) !== JSON.stringify(defaults[key]);
  return Object.fromEntries(Object.entries(fields).filter(isNeeded));
}
