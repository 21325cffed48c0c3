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

export function createLags(view: ServingView): Lags {
  let pending: { since: number; keys: Set<string>; reason?: string } | null = null;
  return {
    note(rows) {
      // A failure that was reported is none of the next change.
      if (pending === null || pending.reason !== undefined) {
        pending = { since: Number.POSITIVE_INFINITY, keys: new Set() };
      }
      for (const { key, version } of rows) {
        pending.since = Math.min(pending.since, version);
        pending.keys.add(pending.keys.size < KEYS_MAX ? key : key.replace(OWNER, "$1"));
      }
    },
    list(core, merged) {
      if (pending === null) return [];
      const serving = servingOf(core, merged(), pending.keys, view);
      const { since, keys } = pending;
      const reason = typeof serving === "string" ? { reason: serving } : {};
      pending = serving === true ? null : { since, keys, ...reason };
      return serving === true ? [] : [{ scope: STEERING_SCOPE, since, ...reason }];
    },
  };
}

/** True if they are served, false if they are not yet, or the reason why they will not be. */
function servingOf(
  core: CoreView,
  merged: Pick<Merged, "suspended" | "early"> | null,
  keys: ReadonlySet<string>,
  view: ServingView,
): boolean | string {
  const { failures, isLate } = standingOf(core, merged, keys, view);
  return failures[0] ?? !isLate;
}

/** `failures`: why rows with these keys will not be served. */
export function standingOf(
  core: CoreView,
  merged: Pick<Merged, "suspended" | "early"> | null,
  keys: ReadonlySet<string>,
  view: ServingView,
): { readonly failures: readonly string[]; readonly isLate: boolean } {
  if (merged === null) return { failures: [NOT_COMBINED], isLate: false };
  const steering = view.ofSteering();
  let isLate = steering.kind === "pending" || merged.early.some((text) => keys.has(text));
  const failures: (string | undefined)[] = [];
  for (const text of keys) {
    const { kind, parent, id } = keyOf(text);
    failures.push(merged.suspended.get(text)?.reason);
    const map = kind === "maps" ? core.maps.get(id) : undefined;
    if (map?.compiling === false) failures.push(errorsOf(map.faults)[0]?.detail);
    // Such a zone stands as the steering does, which is dear to find out for each.
    if (kind !== "names" || (steering.kind !== "served" && core.zones.waiting.has(parent)))
      continue;
    const zone = view.ofZone(parent);
    if (zone.kind === "pending") isLate = true;
    else if (zone.kind === "served") failures.push(leftOutIn(core.zones.get(parent)?.faults, id));
    else if (zone.faults[0]?.detail.endsWith(NOT_ARRIVED)) isLate = true;
    else failures.push(zone.faults[0]?.detail ?? `the zone ${parent} has no data`);
  }
  if (steering.kind === "failed") failures.push(steering.faults[0]?.detail ?? "a map is missing");
  return { failures: failures.filter((one) => one !== undefined), isLate };
}

function leftOutIn(faults: readonly Fault[] | undefined, owner: string): string | undefined {
  const own = faults?.filter(({ key }) => key === "ZONE_STEERED_LEFT_OUT");
  return own?.find(({ detail }) => detail.startsWith(`${owner} `))?.detail;
}
