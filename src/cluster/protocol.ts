// SPDX-License-Identifier: Apache-2.0
/**
 * The number of the protocol. Servers with different numbers do not talk, because they would misread
 * each other's messages and rows. Each notes the callers that it has refused for that reason, so that
 * the operator sees which servers an upgrade has left.
 */

/** Raise it with each release that changes a message or a row. Data in etcd then needs a move. */
export const PROTOCOL = 2;

/** A refused follower tries its other servers first, and gives each up to 48 s. */
const REMEMBERED_MS = 120_000;
const CALLERS_MAX = 1000;

export interface OtherVersion {
  readonly name: string;
  readonly protocol: number;
}

/** Explains why a server that lacks a majority accepts no changes. */
export function describeSplit(others: readonly OtherVersion[]): string {
  const names = others.map(({ name }) => name);
  return `changes need a majority of one version, and another version runs on ${names.join(", ")}: upgrade the remaining servers`;
}

/** Joins the lists of several servers. A server that is connected has been upgraded since. */
export function mergeOtherVersions(
  others: readonly OtherVersion[],
  isConnected: (name: string) => boolean,
): OtherVersion[] {
  const byName = new Map(others.map((other) => [other.name, other]));
  return [...byName.values()]
    .filter(({ name }) => !isConnected(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export type OtherVersions = ReturnType<typeof createOtherVersions>;

export function createOtherVersions() {
  const callers = new Map<string, { readonly protocol: number; readonly atMs: number }>();
  return {
    /** Takes the greeting of any caller that has a certificate for its name. */
    greeted({ name, protocol }: OtherVersion): void {
      callers.delete(name);
      if (protocol !== PROTOCOL && callers.size < CALLERS_MAX)
        callers.set(name, { protocol, atMs: performance.now() });
    },
    list(): OtherVersion[] {
      for (const [name, { atMs }] of callers)
        if (performance.now() - atMs > REMEMBERED_MS) callers.delete(name);
      return Array.from(callers, ([name, { protocol }]) => ({ name, protocol }));
    },
  };
}
