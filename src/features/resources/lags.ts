// SPDX-License-Identifier: Apache-2.0
/** Follows changes of steering resources from the store into the table, for `Service.storeLags`. */
import { errorsOf, type Fault } from "../../base/faults.ts";
import type { Merged } from "../../merge/steering/merge.ts";
import type { ServingView } from "../../reconcile/serving.ts";
import type { CoreView } from "../../reconcile/state.ts";
import { keyOf } from "../../resource/overlay/keys.ts";
import { NOT_ARRIVED } from "../../runtime-config/unserved-text.ts";
import type { Lag } from "../../store/progress.ts";
import { STEERING_SCOPE } from "../../store/steering-rows.ts";
import type { Row } from "../../store/transaction.ts";

export interface Lags {
  /** These rows have come. */
  note(rows: Iterable<Pick<Row, "key" | "version">>): void;
  /** `merged` gives null if the overrides cannot be combined with the files at all. */
  list(core: CoreView, merged: () => Pick<Merged, "suspended" | "early"> | null): readonly Lag[];
}

export const NOT_COMBINED = "the server has no usable configuration or store, see `azimuth status`";

/** A start reads all rows. Of further steered names only the zone is followed. */
const KEYS_MAX = 20_000;
const OWNER = /^(names \S+ ).*/;

/**
 * A lag holds for all changes from its version on. So a failure is reported from the first change that has
 * failed, and earlier changes keep their own result. Example: version 3 adds a POP, and version 4 adds a map that
 * cannot be compiled. Until the POP is published there are two lags: since 3 without a reason, and since 4 with one.
 */
export function createLags(view: ServingView): Lags {
  /** By key: the first version that has changed the row and is not known to be served. */
  const versions = new Map<string, number>();
  /** The version from which the last report had a failure. */
  let failedSince: number | null = null;

  return {
    note(rows) {
      // Otherwise the next change would get the failure of an earlier one.
      if (failedSince !== null) {
        for (const [key, version] of versions) if (version >= failedSince) versions.delete(key);
        failedSince = null;
      }

      for (const { key, version } of rows) {
        const followed = versions.size < KEYS_MAX ? key : key.replace(OWNER, "$1");
        versions.set(followed, Math.min(version, versions.get(followed) ?? version));
      }
    },
    list(core, merged) {
      if (versions.size === 0) return [];

      const present = merged();
      const since = versions.values().reduce((least, version) => Math.min(least, version));
      const late = { scope: STEERING_SCOPE, since };
      const { failures, isLate } = judgeRows(core, present, versions, view);

      const failure = findFirstFailure(failures, versions, since);
      failedSince = failure?.since ?? null;
      if (failure === null) {
        if (!isLate) versions.clear();
        return isLate ? [late] : [];
      }

      const earlier = new Set(versions.keys().filter((key) => versions.get(key)! < failure.since));
      // The lowest version comes last: `narrowed` of src/cluster/publish/follower-progress.ts goes by the last lag.
      if (earlier.size > 0 && judgeRows(core, present, earlier, view).isLate)
        return [failure, late];
      for (const key of earlier) versions.delete(key);
      return [failure];
    },
  };
}

interface Failure {
  /** Of the row. Null if no change of steering can be served. */
  readonly key: string | null;
  readonly reason: string;
}

/** `since`: the lowest of `versions`. */
function findFirstFailure(
  failures: readonly Failure[],
  versions: ReadonlyMap<string, number>,
  since: number,
): Lag | null {
  const isGeneral = failures.some(({ key }) => key === null);
  let first: Lag | null = null;

  for (const { key, reason } of failures) {
    const version = isGeneral ? since : versions.get(key!)!;
    if (first === null || version < first.since)
      first = { scope: STEERING_SCOPE, since: version, reason };
  }
  return first;
}

/** Why the rows with these keys will not be served. */
export function listFailures(
  core: CoreView,
  merged: Pick<Merged, "suspended" | "early"> | null,
  keys: ReadonlySet<string>,
  view: ServingView,
): readonly string[] {
  return judgeRows(core, merged, keys, view).failures.map(({ reason }) => reason);
}

function judgeRows(
  core: CoreView,
  merged: Pick<Merged, "suspended" | "early"> | null,
  rows: Pick<ReadonlySet<string>, "has"> & { keys(): Iterable<string> },
  view: ServingView,
): { readonly failures: readonly Failure[]; readonly isLate: boolean } {
  if (merged === null) return { failures: [{ key: null, reason: NOT_COMBINED }], isLate: false };

  const steering = view.ofSteering();
  let isLate = steering.kind === "pending" || merged.early.some((key) => rows.has(key));
  const failures: Failure[] = [];
  const fail = (key: string | null, reason: string | undefined): void => {
    if (reason !== undefined) failures.push({ key, reason });
  };

  for (const key of rows.keys()) {
    const { kind, parent, id } = keyOf(key);
    fail(key, merged.suspended.get(key)?.reason);
    const map = kind === "maps" ? core.maps.get(id) : undefined;
    if (map?.compiling === false) fail(key, errorsOf(map.faults)[0]?.detail);

    // A zone that waits for the steering has the same result, and asking for each zone is slow.
    if (kind !== "names" || (steering.kind !== "served" && core.zones.waiting.has(parent)))
      continue;
    const zone = view.ofZone(parent);
    if (zone.kind === "pending") isLate = true;
    else if (zone.kind === "served") fail(key, leftOutIn(core.zones.get(parent)?.faults, id));
    else if (zone.faults[0]?.detail.endsWith(NOT_ARRIVED)) isLate = true;
    else fail(key, zone.faults[0]?.detail ?? `the zone ${parent} has no data`);
  }

  if (steering.kind === "failed")
    fail(null, steering.faults[0]?.detail ?? "a map could not be built, see `azimuth status`");
  return { failures, isLate };
}

function leftOutIn(faults: readonly Fault[] | undefined, owner: string): string | undefined {
  const own = faults?.filter(({ key }) => key === "ZONE_STEERED_LEFT_OUT");
  return own?.find(({ detail }) => detail.startsWith(`${owner} `))?.detail;
}
