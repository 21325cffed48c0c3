// SPDX-License-Identifier: Apache-2.0
/**
 * How much of the store a server serves. It is reported by scope, so that a zone that takes long to
 * compile delays no change of another one.
 */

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
}

/** A change that was made. */
export interface Made {
  readonly version: number;
  /** The scopes that it has written. */
  readonly scopes: readonly string[];
}

export const NO_PROGRESS: Progress = { version: 0, lagging: [] };

/** True if the change is served, false if it is not yet, or the reason why it will not be. */
export function servingOf(progress: Progress, { version, scopes }: Made): boolean | string {
  if (progress.version < version) return false;
  const lags = progress.lagging.filter((one) => one.since <= version && scopes.includes(one.scope));
  return lags.find(({ reason }) => reason !== undefined)?.reason ?? lags.length === 0;
}

/** Where a change is not served, after all servers and followers that can be reached were awaited. */
export interface Unserved {
  /** Of the server or follower. */
  readonly name: string;
  readonly reason: string;
  /** It cannot be reached, or runs a version without the store. That is no failure of the change. */
  readonly isAbsent: boolean;
}
