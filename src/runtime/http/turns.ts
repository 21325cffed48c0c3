// SPDX-License-Identifier: Apache-2.0
/**
 * Runs operations on the same resource one after the other, so that each sees the results of those
 * before it.
 */
export function createTurns() {
  const last = new Map<string, Promise<unknown>>();
  return <T>(thing: string, work: () => Promise<T>): Promise<T> => {
    const turn = (last.get(thing) ?? Promise.resolve()).then(work);
    const ended = turn
      .catch(() => {})
      .then(() => {
        if (last.get(thing) === ended) last.delete(thing);
      });
    last.set(thing, ended);
    return turn;
  };
}
