// SPDX-License-Identifier: Apache-2.0
/**
 * Gives a reload all warnings that were reported while it waited. Overlapping reloads wait for the same work, and the one
 * that ends first takes the warnings of both. The other one would report a harmful edit as harmless.
 */

/** The reports form a chain from old to new, so those that no reload holds are collected as garbage. */
interface Link {
  readonly lines: readonly string[];
  next: Link | null;
}

/** To be called when the files are served. `more` are further warnings that can be taken only once. */
export type FinishReport = (more?: readonly string[]) => Promise<readonly string[]>;

/** The result is to be called when a reload begins. `take` returns each warning once. */
export function shareReport(take: () => Promise<readonly string[]>): () => FinishReport {
  let last: Link = { lines: [], next: null };

  return () => {
    const begin = last;
    return async (more = []) => {
      const taken: Link = { lines: [...(await take()), ...more], next: null };
      last.next = taken;
      last = taken;

      const reports: (readonly string[])[] = [];
      for (let link = begin.next; link !== null; link = link.next) reports.push(link.lines);
      return reports.length === 1 ? taken.lines : [...new Set(reports.flat())];
    };
  };
}
