// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks how far a server has got in serving the changes in the store, so that the API can wait
 * until a change is served. Delays are reported by scope, so that a zone that takes long to compile
 * delays no change of another one.
 */

import { STEERING_SCOPE } from "./steering-rows.ts";

export interface Progress {
  /** All changes up to this version are served, except those in `lagging`. */
  readonly version: number;
  readonly lagging: readonly Lag[];
}

/** Changes of a scope that are stored and not served. */
export interface Lag {
  readonly scope: string;
  /** The version of the first of these changes. */
  readonly since: number;
  /** Why they cannot be served; absent if they are only late. */
  readonly reason?: string;
  /** The reason is the disk of that server, not the change. */
  readonly isOfDisk?: boolean;
}

export interface StoredChange {
  readonly version: number;
  /** The scopes that it has written. */
  readonly scopes: readonly string[];
}

export const NO_PROGRESS: Progress = { version: 0, lagging: [] };

/**
 * How long a server gets for a change of the steering. The change may need a new map, which takes
 * seconds of processor time at the lowest priority, and many times as long on a busy machine.
 */
export const STEERING_WAIT_MS = 120_000;

/** Returns how long a server gets to compile a change. */
export const compileMsOf = ({ scopes }: StoredChange): number =>
  scopes.includes(STEERING_SCOPE) ? STEERING_WAIT_MS : 30_000;

/** The prefix of the scope in a lag of a single change. No scope of a row begins with it. */
const ONE_CHANGE = "@";

const scopeOfOneChange = (scope: string, version: number): string =>
  `${ONE_CHANGE}${version} ${scope}`;

/**
 * Returns a lag that applies to this change, and to no later one. It has a scope of its own, because
 * the lags of followers are merged by scope.
 */
export function failureOfOneChange(scope: string, version: number, reason: string): Lag {
  return { scope: scopeOfOneChange(scope, version), since: version, reason };
}

/**
 * Returns true if the change is served, false if it is not yet, or the reason why it will not be.
 */
export function checkChangeServed(progress: Progress, change: StoredChange): boolean | string {
  if (progress.version < change.version) return false;
  const lags = listLagsOfChange(progress, change);
  return lags.find(({ reason }) => reason !== undefined)?.reason ?? lags.length === 0;
}

/**
 * Returns the last version that is served completely, apart from failed changes that later ones
 * have superseded.
 */
export function servedUpTo({ version, lagging }: Progress): number {
  return lagging
    .filter(({ scope }) => !scope.startsWith(ONE_CHANGE))
    .reduce((least, { since }) => Math.min(least, since - 1), version);
}

/**
 * Whether the server's disk is the only reason why the change fails. Such a server counts as
 * absent.
 */
export function failsOnlyByDisk(progress: Progress, change: StoredChange): boolean {
  return listLagsOfChange(progress, change).every(
    ({ reason, isOfDisk }) => reason === undefined || isOfDisk,
  );
}

function listLagsOfChange(
  { lagging }: Progress,
  { version, scopes }: StoredChange,
): readonly Lag[] {
  const singleChangeScopes = scopes.map((scope) => scopeOfOneChange(scope, version));
  return lagging.filter(
    ({ scope, since }) =>
      singleChangeScopes.includes(scope) || (since <= version && scopes.includes(scope)),
  );
}

/** A server or follower that does not serve a change, after the wait for all reachable ones. */
export interface Unserved {
  readonly name: string;
  readonly reason: string;
  /** It cannot be reached, or cannot use its disk. That is not a failure of the change. */
  readonly isAbsent: boolean;
  /** Set for an absent server that is connected, and only slow. */
  readonly isLate?: true;
}
