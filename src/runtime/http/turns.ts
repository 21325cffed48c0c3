// SPDX-License-Identifier: Apache-2.0
/**
 * Creates a function that runs operations on the same resource one after the other, so that each
 * sees the results of those before it.
 */
export function createTurns() {
  const lastByResource = new Map<string, Promise<unknown>>();
  return <T>(resource: string, work: () => Promise<T>): Promise<T> => {
    const turn = (lastByResource.get(resource) ?? Promise.resolve()).then(work);
    const ended = turn
      .catch(() => {})
      .then(() => {
        if (lastByResource.get(resource) === ended) lastByResource.delete(resource);
      });
    lastByResource.set(resource, ended);
    return turn;
  };
}
