// SPDX-License-Identifier: Apache-2.0
/**
 * Follows changes of steering resources from the store into the table, for `Service.storeLags`.
 *
 * Invariant
 *   own-failure   A change is reported as failed only if its own rows fail, or if no steering can be published.
 *                 A later change does not hide the failure from those who still wait. This holds for up to
 *                 OWN_FAILURES_MAX failures at a time.
 *
 * Example: version 3 adds a policy that this server suspends, and version 4 adds a POP. Until the POP is published there
 * are two lags: the failure of version 3 alone, and one without a reason since version 4.
 */

import type { Merged } from "../../state/merge/steering/merge.ts";
import { failureOfOneChange, type Lag, STEERING_WAIT_MS } from "../../state/store/progress.ts";
import { STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import type { Row } from "../../state/store/transaction.ts";
import { keyOf } from "../../steering/resource/overlay/keys.ts";
import type { Serving, ServingView } from "../core/serving.ts";
import { faultText } from "../desired/unserved-text.ts";

export const NOT_COMBINED = "the server has no usable configuration or store, see `azimuth status`";

/** A start reads all rows. Of further steered names only the zone is followed. */
const KEYS_MAX = 20_000;
const OWNER = /^(names \S+ ).*/;
/** Each report goes to all servers, and has room for 50 lags of all kinds. */
const OWN_FAILURES_MAX = 20;
/** Of one key. If the key fails, these are too many for lags of their own, so one lag covers the dropped ones too. */
const VERSIONS_MAX = OWN_FAILURES_MAX + 1;

/** Null if the overrides cannot be combined with the files at all. */
type MergedRows = Pick<Merged, "suspended" | "early"> | null;

interface FailedChange {
  readonly version: number;
  readonly keys: string[];
  reason: string;
}

export class SteeringLags {
  readonly #serving: ServingView;
  readonly #now: () => number;

  /** By key: the versions that have changed the row, and are not known to be served. */
  readonly #followed = new Map<string, number[]>();
  /** The failed changes that shared one lag in the last report. They are still followed. */
  #lastFailures: readonly FailedChange[] = [];
  /** Failed changes that others have overtaken. They delay no later change. */
  #earlierFailures: (FailedChange & { readonly untilMs: number })[] = [];

  constructor(serving: ServingView, now: () => number) {
    this.#serving = serving;
    this.#now = now;
  }

  /** These rows have come. */
  note(rows: Iterable<Pick<Row, "key" | "version">>): void {
    this.#setAside(this.#lastFailures);
    this.#lastFailures = [];

    for (const { key, version } of rows) {
      const followedKey = this.#followed.size < KEYS_MAX ? key : key.replace(OWNER, "$1");
      const versions = this.#followed.get(followedKey) ?? [];
      if (versions.at(-1) !== version) versions.push(version);
      if (versions.length > VERSIONS_MAX)
        versions.splice(0, 2, Math.min(versions[0]!, versions[1]!));
      this.#followed.set(followedKey, versions);
    }
  }

  list(readMerged: () => MergedRows): readonly Lag[] {
    if (this.#followed.size + this.#earlierFailures.length === 0) return [];

    const merged = readMerged();
    this.#reviewEarlierFailures(merged);
    const latest = this.#listFollowed(merged);

    const sharedReason = this.#lastFailures[0]?.reason;
    const differing = this.#lastFailures.filter(({ reason }) => reason !== sharedReason);
    const own = [...differing, ...this.#earlierFailures]
      .slice(-OWN_FAILURES_MAX)
      .map(({ version, reason }) => failureOfOneChange(STEERING_SCOPE, version, reason));
    return [...own, ...latest];
  }

  #listFollowed(merged: MergedRows): Lag[] {
    const verdict = judgeRows(merged, this.#followed, this.#serving);
    const failed = findFailedChanges(this.#followed, verdict);
    const sound = new Map<string, number>();
    let [firstSound, lastSound] = [Number.POSITIVE_INFINITY, 0];
    for (const [key, versions] of this.#followed) {
      for (const version of versions) {
        if (failed.has(version)) continue;
        sound.set(key, version);
        firstSound = Math.min(firstSound, version);
        lastSound = Math.max(lastSound, version);
      }
    }

    // The latest failures share one lag without an end. That fits any number of them, and 0.4.0 knows no other kind.
    // With too many failures, that lag begins with the first: a false failure is better than a false success.
    const ordered = [...failed.values()].sort((a, b) => a.version - b.version);
    const overtakenCount = ordered.findLastIndex(({ version }) => version < lastSound) + 1;
    if (ordered.length <= OWN_FAILURES_MAX) this.#setAside(ordered.splice(0, overtakenCount));
    this.#lastFailures = ordered;

    const [first] = this.#lastFailures;
    const lags: Lag[] = [];
    if (first) lags.push({ scope: STEERING_SCOPE, since: first.version, reason: first.reason });

    const isLate =
      sound.size > 0 &&
      (failed.size === 0 ? verdict : judgeRows(merged, sound, this.#serving)).isLate;
    if (isLate) lags.push({ scope: STEERING_SCOPE, since: firstSound });
    else this.#stopFollowing((version) => !failed.has(version));

    // The lowest version comes last: `narrowed` of src/cluster/publish/follower-progress.ts goes by the last lag.
    return lags.sort((a, b) => b.since - a.since);
  }

  #setAside(changes: readonly FailedChange[]): void {
    if (changes.length === 0) return;

    const versions = new Set(changes.map(({ version }) => version));
    this.#stopFollowing((version) => versions.has(version));

    const untilMs = this.#now() + STEERING_WAIT_MS;
    const added = changes.slice(-OWN_FAILURES_MAX).map((change) => ({ ...change, untilMs }));
    const kept = this.#earlierFailures.filter(({ version }) => !versions.has(version));
    this.#earlierFailures = [...kept, ...added].slice(-OWN_FAILURES_MAX);
  }

  #stopFollowing(isEnded: (version: number) => boolean): void {
    for (const [key, versions] of this.#followed) {
      const left = versions.filter((version) => !isEnded(version));
      if (left.length === 0) this.#followed.delete(key);
      else this.#followed.set(key, left);
    }
  }

  /** A failure ends when its rows are served after all, since a client that repeats the change waits for the same version. */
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

/** By version. */
function findFailedChanges(
  followed: ReadonlyMap<string, readonly number[]>,
  { reasons, reasonForAll }: Verdict,
): ReadonlyMap<number, FailedChange> {
  const failed = new Map<number, FailedChange>();
  const add = (key: string, reason: string): void => {
    for (const version of followed.get(key)!) {
      const change = failed.get(version) ?? { version, keys: [], reason };
      change.keys.push(key);
      failed.set(version, change);
    }
  };

  for (const [key, reason] of reasons) add(key, reason);
  if (reasonForAll !== null) for (const key of followed.keys()) add(key, reasonForAll);
  return failed;
}

/** Why the rows with these keys will not be served. */
export function listFailures(
  merged: MergedRows,
  keys: ReadonlySet<string>,
  serving: ServingView,
): readonly string[] {
  return listReasons(judgeRows(merged, keys, serving));
}

interface Verdict {
  /** By key: why the row will not be served. */
  readonly reasons: ReadonlyMap<string, string>;
  /** Why no change of steering can be served. */
  readonly reasonForAll: string | null;
  /** Some of the rows are still on their way into the table. */
  readonly isLate: boolean;
}

function listReasons({ reasons, reasonForAll }: Verdict): string[] {
  return [...reasons.values(), ...(reasonForAll === null ? [] : [reasonForAll])];
}

function judgeRows(
  merged: MergedRows,
  rows: Pick<ReadonlySet<string>, "has"> & { keys(): Iterable<string> },
  serving: ServingView,
): Verdict {
  const reasons = new Map<string, string>();
  if (merged === null) return { reasons, reasonForAll: NOT_COMBINED, isLate: false };

  const steering = serving.ofSteering();
  let isLate = steering.kind === "pending" || merged.early.some((key) => rows.has(key));

  for (const key of rows.keys()) {
    const { kind, parent, id } = keyOf(key);
    let own: Serving | null = null;
    if (kind === "maps") own = serving.ofMap(id);
    if (kind === "names") own = serving.ofSteeredName(parent, id, steering);

    if (own === steering) own = null;

    isLate ||= own?.kind === "pending";
    const reason =
      merged.suspended.get(key)?.reason ??
      (kind === "maps" ? readMapFailure(own) : readReason(own, `the zone ${parent} has no data`));
    if (reason !== null) reasons.set(key, reason);
  }

  const reasonForAll = readReason(steering, "a map could not be built, see `azimuth status`");
  return { reasons, reasonForAll, isLate };
}

/** Null unless the map has failed. With the file, since a map can have several. */
export function readMapFailure(serving: Serving | null): string | null {
  return serving?.kind === "failed" ? faultText(serving.faults[0]!) : null;
}

/** Null unless it has failed. */
function readReason(serving: Serving | null, withoutFaults: string): string | null {
  return serving?.kind === "failed" ? (serving.faults[0]?.detail ?? withoutFaults) : null;
}
