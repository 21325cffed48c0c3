// SPDX-License-Identifier: Apache-2.0
/**
 * Lets overlapping reloads share their warnings: each gets all that were reported while it waited.
 * Such reloads wait for the same work. Without this, the first to finish would take the warnings of
 * both, and the other would report a harmful edit as harmless.
 */

/**
 * The reports form a linked list from old to new, so the garbage collector frees those that no
 * reload refers to.
 */
interface ReportLink {
  readonly lines: readonly string[];
  next: ReportLink | null;
}

/**
 * Returns the warnings of a reload. Call it once the files are served. `more` are further warnings
 * to share with overlapping reloads.
 */
export type FinishReport = (more?: readonly string[]) => Promise<readonly string[]>;

/** Returns a function to call when a reload begins. `take` must return each warning only once. */
export function shareReport(take: () => Promise<readonly string[]>): () => FinishReport {
  let last: ReportLink = { lines: [], next: null };

  return () => {
    const lastAtStart = last;
    return async (more = []) => {
      const taken: ReportLink = { lines: [...(await take()), ...more], next: null };
      last.next = taken;
      last = taken;

      const reports: (readonly string[])[] = [];
      for (let link = lastAtStart.next; link !== null; link = link.next) reports.push(link.lines);
      return reports.length === 1 ? taken.lines : [...new Set(reports.flat())];
    };
  };
}
