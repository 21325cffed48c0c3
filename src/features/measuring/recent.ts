// SPDX-License-Identifier: Apache-2.0
/**
 * Distinguishes a wrong setup from stray requests. Anybody can send a bad request, so a flaw counts
 * only if a large enough fraction of the latest requests has it. Only a fixed number of requests is
 * kept.
 */

/** How frequent a flaw must be. */
export interface Threshold {
  readonly countMin: number;
  readonly ratioMin: number;
}

export interface Flaw extends Threshold {
  /** Flaws with the same key are counted together. */
  readonly key: string;
  /** The text of the latest request is the one shown. */
  readonly text: string;
}

const REQUESTS_MAX = 100;
const AGE_MAX_MS = 600_000;
/** A flaw is over when it has been missing for so many of its usual intervals. */
const MISSED_INTERVALS = 10;

interface Tally {
  readonly flaw: Flaw;
  readonly count: number;
  /** Positions of the first and the last request with the flaw. */
  readonly first: number;
  readonly last: number;
}

export class RecentRequests {
  readonly #requests: { readonly at: number; readonly flaws: readonly Flaw[] }[] = [];

  add(at: number, flaws: readonly Flaw[]): void {
    this.#requests.push({ at, flaws });
    if (this.#requests.length > REQUESTS_MAX) this.#requests.shift();
  }

  /** Lists the flaws that are frequent and still occur, the most frequent first. */
  listLastingFlaws(now: number): readonly Flaw[] {
    const requests = this.#requests.filter(({ at }) => at > now - AGE_MAX_MS);
    const tallies = new Map<string, Tally>();
    for (const [position, { flaws }] of requests.entries()) {
      for (const flaw of flaws) {
        const { count = 0, first = position } = tallies.get(flaw.key) ?? {};
        tallies.set(flaw.key, { flaw, count: count + 1, first, last: position });
      }
    }

    return [...tallies.values()]
      .filter((tally) => isLasting(tally, requests.length))
      .sort((a, b) => b.count - a.count)
      .map(({ flaw }) => flaw);
  }
}

/**
 * Whether a flaw is frequent enough and not over. If every request had it, ten good ones end it. If
 * every third had it, thirty do.
 */
function isLasting({ flaw, count, first, last }: Tally, total: number): boolean {
  if (count < flaw.countMin || count < flaw.ratioMin * total) return false;

  const usualInterval = (last - first + 1) / count;
  const goodSince = total - 1 - last;
  return goodSince < MISSED_INTERVALS * usualInterval;
}
