// SPDX-License-Identifier: Apache-2.0
/**
 * How much of the store a server serves. It is reported by scope, so that a zone that takes long to
 * compile delays no change of another one.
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
  /** The first of these changes. */
  readonly since: number;
  /** Why they cannot be served; not given while they are only late. */
  readonly reason?: string;
  /** The reason is the disk of that server, not the change. */
  readonly isOfDisk?: boolean;
}

/** A change that was made. */
export interface Made {
  readonly version: number;
  /** The scopes that it has written. */
  readonly scopes: readonly string[];
}

export const NO_PROGRESS: Progress = { version: 0, lagging: [] };

/**
 * How long a server gets for a change of the steering. It may bring a map, which takes seconds of processor time at
 * the lowest priority, and many times as long on a machine that is busy. Milliseconds.
 */
export const STEERING_WAIT_MS = 120_000;

/** How long a server gets to compile a change. Milliseconds. */
export const compileMsOf = ({ scopes }: Made): number =>
  scopes.includes(STEERING_SCOPE) ? STEERING_WAIT_MS : 30_000;

/** No scope of a row begins so. */
const ONE_CHANGE = "@";

const scopeOfOneChange = (scope: string, version: number): string =>
  `${ONE_CHANGE}${version} ${scope}`;

/**
 * A lag that holds for this change, and for no later one. It has a scope of its own instead of a last version, because
 * 0.4.0 would drop that field and blame all later changes. An unknown scope is relayed, and otherwise ignored.
 */
export function failureOfOneChange(scope: string, version: number, reason: string): Lag {
  return { scope: scopeOfOneChange(scope, version), since: version, reason };
}

/** True if the change is served, false if it is not yet, or the reason why it will not be. */
export function servingOf(progress: Progress, change: Made): boolean | string {
  if (progress.version < change.version) return false;
  const lags = lagsOf(progress, change);
  return lags.find(({ reason }) => reason !== undefined)?.reason ?? lags.length === 0;
}

/** The last version that is served whole, apart from failed changes that later ones have overtaken. */
export function servedUpTo({ version, lagging }: Progress): number {
  return lagging
    .filter(({ scope }) => !scope.startsWith(ONE_CHANGE))
    .reduce((least, { since }) => Math.min(least, since - 1), version);
}

/** A change that is not served fails only because of the disk, so that server counts as absent. */
export function failsOfDisk(progress: Progress, change: Made): boolean {
  return lagsOf(progress, change).every(({ reason, isOfDisk }) => reason === undefined || isOfDisk);
}

function lagsOf({ lagging }: Progress, { version, scopes }: Made): readonly Lag[] {
  const ownScopes = scopes.map((scope) => scopeOfOneChange(scope, version));
  return lagging.filter(
    ({ scope, since }) => ownScopes.includes(scope) || (since <= version && scopes.includes(scope)),
  );
}

/** Where a change is not served, after all servers and followers that can be reached were awaited. */
export interface Unserved {
  /** Of the server or follower. */
  readonly name: string;
  readonly reason: string;
  /** It cannot be reached, cannot use its disk, or runs a version without the store. That is no failure of the change. */
  readonly isAbsent: boolean;
  /** An absent one that is connected, and only slow. */
  readonly isLate?: true;
}
