// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks each change of steering resources from the store until it is served, for
 * `Service.storeLags`. A lag reports that the changes since some version of the store are not
 * served yet. A lag with a reason reports that they have failed. Writers wait on these lags before
 * they reply.
 *
 * Invariant
 *   own-failure   A change is reported as failed only if its own rows fail, or if no steering can be published.
 *                 A later change does not hide the failure from callers that are still waiting. This holds for up
 *                 to OWN_FAILURES_MAX failures at a time.
 *
 * Example: version 3 adds a policy that this server suspends, and version 4 adds a POP. Until the POP is published there
 * are two lags: the failure of version 3 alone, and one without a reason since version 4.
 */

import { failureOfOneChange, type Lag, STEERING_WAIT_MS } from "../../state/store/progress.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Row } from "../../state/store/transaction.ts";
import type { ServingView } from "../core/serving.ts";
import { judgeRows, listReasons, type MergedRows, type Verdict } from "./row-verdict.ts";

/**
 * Beyond this many keys, steered names are tracked by their zone alone. That happens at a start,
 * which reads all rows.
 */
const KEYS_MAX = 20_000;

/** Matches the key of a steered name, `names <apex> <owner>`, and captures all but the owner. */
const OWNER_IN_KEY = /^(names \S+ ).*/;

/**
 * The most failures that get a lag of their own. A server's report of its lags goes to all servers,
 * and has room for 50 lags of all kinds.
 */
const OWN_FAILURES_MAX = 20;

/**
 * The most versions that are tracked for one key; older ones are merged. It is above
 * OWN_FAILURES_MAX, so if such a key fails, its failures share one lag, which covers the merged
 * versions too.
 */
const VERSIONS_MAX = OWN_FAILURES_MAX + 1;

/** One transaction, by its version of the store, with the keys of its rows that have failed. */
interface FailedChange {
  readonly version: number;
  readonly keys: string[];
  reason: string;
}

/**
 * A change is first pending (`#pendingVersions`), and is forgotten once it is served. If it fails,
 * it is also in `#lastFailures`, which share one open-ended lag: "all versions since N have
 * failed". When a newer change follows, it moves to `#earlierFailures`, and has a lag for its
 * version alone until `untilMs`.
 */
export class SteeringLags {
  readonly #serving: ServingView;
  readonly #now: () => number;

  /** By key: the versions that have changed the row, and are not known to be served. */
  readonly #pendingVersions = new Map<string, number[]>();
  /**
   * The failed changes that shared one lag in the last report. Their versions are still pending.
   */
  #lastFailures: readonly FailedChange[] = [];
  /** Failed changes that are followed by newer ones. They delay no later change. */
  #earlierFailures: (FailedChange & { readonly untilMs: number })[] = [];

  constructor(serving: ServingView, now: () => number) {
    this.#serving = serving;
    this.#now = now;
  }

  /** Starts to track rows that have arrived from the store. */
  note(rows: Iterable<Pick<Row, "key" | "version">>): void {
    // The open-ended lag would make the new rows look failed too.
    this.#moveToEarlierFailures(this.#lastFailures);
    this.#lastFailures = [];

    for (const { key, version } of rows) {
      const trackedKey =
        this.#pendingVersions.size < KEYS_MAX ? key : key.replace(OWNER_IN_KEY, "$1");
      const versions = this.#pendingVersions.get(trackedKey) ?? [];
      if (versions.at(-1) !== version) versions.push(version);
      // The two oldest versions become one, the lower.
      if (versions.length > VERSIONS_MAX)
        versions.splice(0, 2, Math.min(versions[0]!, versions[1]!));
      this.#pendingVersions.set(trackedKey, versions);
    }
  }

  /** Returns the present lags, and forgets the changes that are served. */
  list(readMerged: () => MergedRows): readonly Lag[] {
    if (this.#pendingVersions.size + this.#earlierFailures.length === 0) return [];

    const merged = readMerged();
    this.#reviewEarlierFailures(merged);
    const latest = this.#listPendingLags(merged);

    // The latest failures share one lag, which gives the reason of the first. A failure with
    // another reason gets its own lag too, as does each earlier failure.
    const sharedReason = this.#lastFailures[0]?.reason;
    const differing = this.#lastFailures.filter(({ reason }) => reason !== sharedReason);
    const separateFailures = [...differing, ...this.#earlierFailures]
      .slice(-OWN_FAILURES_MAX)
      .map(({ version, reason }) => failureOfOneChange(STEERING_SCOPE, version, reason));
    return [...separateFailures, ...latest];
  }

  /**
   * Returns up to two lags: one for the latest failures, and one without a reason for the changes
   * that are still on their way. It also updates the lists of failures, and stops tracking what is
   * served.
   */
  #listPendingLags(merged: MergedRows): Lag[] {
    const verdict = judgeRows(merged, this.#pendingVersions, this.#serving);
    const failed = findFailedChanges(this.#pendingVersions, verdict);
    const unfailed = findUnfailedChanges(this.#pendingVersions, failed);

    const ordered = [...failed.values()].sort((a, b) => a.version - b.version);
    // A failure is overtaken if a newer change has not failed. It leaves the shared lag, which
    // would make that change look failed too. With too many failures for separate lags, all stay in
    // the shared one, because a false failure is better than a false success.
    const overtakenCount =
      ordered.findLastIndex(({ version }) => version < unfailed.lastVersion) + 1;
    if (ordered.length <= OWN_FAILURES_MAX)
      this.#moveToEarlierFailures(ordered.splice(0, overtakenCount));
    this.#lastFailures = ordered;

    const [first] = this.#lastFailures;
    const lags: Lag[] = [];
    if (first) lags.push({ scope: STEERING_SCOPE, since: first.version, reason: first.reason });

    // If some changes have failed, the others are judged again without them.
    const hasPendingChanges =
      unfailed.keys.size > 0 &&
      (failed.size === 0 ? verdict : judgeRows(merged, unfailed.keys, this.#serving)).isLate;
    if (hasPendingChanges) lags.push({ scope: STEERING_SCOPE, since: unfailed.firstVersion });
    else this.#stopTracking((version) => !failed.has(version));

    // The lowest version comes last, because `narrowed` of src/cluster/publish/follower-progress.ts
    // uses the last lag.
    return lags.sort((a, b) => b.since - a.since);
  }

  #moveToEarlierFailures(changes: readonly FailedChange[]): void {
    if (changes.length === 0) return;

    const versions = new Set(changes.map(({ version }) => version));
    this.#stopTracking((version) => versions.has(version));

    const untilMs = this.#now() + STEERING_WAIT_MS;
    const added = changes.slice(-OWN_FAILURES_MAX).map((change) => ({ ...change, untilMs }));
    const kept = this.#earlierFailures.filter(({ version }) => !versions.has(version));
    this.#earlierFailures = [...kept, ...added].slice(-OWN_FAILURES_MAX);
  }

  #stopTracking(isEnded: (version: number) => boolean): void {
    for (const [key, versions] of this.#pendingVersions) {
      const remaining = versions.filter((version) => !isEnded(version));
      if (remaining.length === 0) this.#pendingVersions.delete(key);
      else this.#pendingVersions.set(key, remaining);
    }
  }

  /**
   * Drops the failures that have expired, or whose rows are served after all. The latter matters
   * because a client that repeats the change waits for the same version.
   */
  #reviewEarlierFailures(merged: MergedRows): void {
    this.#earlierFailures = this.#earlierFailures.filter((change) => {
      if (this.#now() >= change.untilMs) return false;

      const verdict = judgeRows(merged, new Set(change.keys), this.#serving);
      const [reason] = listReasons(verdict);
      if (reason !== undefined) change.reason = reason;
      return reason !== undefined || verdict.isLate;
    });
  }
}

/** Returns the failed changes, by version. */
function findFailedChanges(
  pendingVersions: ReadonlyMap<string, readonly number[]>,
  { reasons, reasonForAll }: Verdict,
): ReadonlyMap<number, FailedChange> {
  const failed = new Map<number, FailedChange>();
  const add = (key: string, reason: string): void => {
    for (const version of pendingVersions.get(key)!) {
      const change = failed.get(version) ?? { version, keys: [], reason };
      change.keys.push(key);
      failed.set(version, change);
    }
  };

  for (const [key, reason] of reasons) add(key, reason);
  if (reasonForAll !== null) for (const key of pendingVersions.keys()) add(key, reasonForAll);
  return failed;
}

/** Returns the range of the pending versions that have not failed, and the keys that they change. */
function findUnfailedChanges(
  pendingVersions: ReadonlyMap<string, readonly number[]>,
  failed: ReadonlyMap<number, FailedChange>,
) {
  const keys = new Set<string>();
  let firstVersion = Number.POSITIVE_INFINITY;
  let lastVersion = 0;
  for (const [key, versions] of pendingVersions) {
    for (const version of versions) {
      if (failed.has(version)) continue;
      keys.add(key);
      firstVersion = Math.min(firstVersion, version);
      lastVersion = Math.max(lastVersion, version);
    }
  }
  return { keys, firstVersion, lastVersion };
}
