// SPDX-License-Identifier: Apache-2.0
/**
 * The `file` of a secondary zone names its row in the file of all saved zones
 * (src/state/store/saved-zones.ts): `/var/lib/azimuth/zones/secondary.db#example.org.`.
 */

export const SAVED_ZONES_FILE = "secondary.db";
const MARK = `/${SAVED_ZONES_FILE}#`;

/**
 * `copy` is given for a zone of the API. It is random, and new when the zone is created again. It has
 * no final dot, so the name differs from every apex.
 */
export function buildSavedZonePath(folder: string, apex: string, copy = ""): string {
  return [folder, MARK, apex, copy].join("");
}

export const isSavedZonePath = (file: string): boolean => file.includes(MARK);

export function splitSavedZonePath(file: string): { folder: string; name: string } {
  const at = file.indexOf(MARK);
  return { folder: file.slice(0, at), name: file.slice(at + MARK.length) };
}
