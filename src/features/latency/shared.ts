// SPDX-License-Identifier: Apache-2.0
/**
 * Shares measured latencies within a cluster. Each server gets all measurements. The leader writes
 * its results to the store, one row for each source (agents or browsers), map and POP. All servers
 * and followers steer by these rows.
 *
 * Invariants
 *   S1  As soon as the store has a row for a source, the local results of that source are ignored.
 *   S2  Rows are leases, which expire. So a server that is cut off for long falls back on its own
 *       measurements, and a new leader with fewer measurements removes nothing at once.
 *   S3  A row is written only when it changes, or half of its lease has passed. The results of
 *       src/steering/learn rarely change.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { createLeases, type LeaseHost, type Leases } from "../../reconciler/service-host/leases.ts";
import type { Service } from "../../reconciler/service-host/service.ts";
import type { Write } from "../../state/store/transaction.ts";
import { clientSources } from "../../steering/geo/latency.ts";
import type { TrialProgress, WantedTrials } from "../../steering/learn/comparisons.ts";
import { isSelected, type Selection } from "../../steering/learn/forgetting.ts";
import type { LatencyDocument } from "../../steering/planning/report-shapes.ts";
import type { MeasuredLatencies } from "../../steering/planning/state.ts";
import { ORDERS_SCOPE } from "./forget-orders.ts";

const SCOPE = "latencies";
export const LEASE_MS = 3_600_000;
const TRIALS = "trials";
/** The key of the row with their progress. It changes with most reports, so it is written less often. */
const PROGRESS = "progress";
const PROGRESS_INTERVAL_MS = 15_000;

/**
 * For each source and map, the milliseconds by `region pop`. `trials` says which POPs still need to
 * be tried.
 */
export type Matrices = Pick<MeasuredLatencies, Source> & {
  readonly trials?: WantedTrials | undefined;
};
type Source = (typeof clientSources)[number];
/** Milliseconds by region. */
type Row = Readonly<Record<string, number>>;

export interface SharedLatencies extends Required<Pick<Service, "onStore" | "onCommand" | "tick">> {
  /** Returns the local results, with each source that has rows replaced by them (S1). */
  over(own: Matrices): Matrices;
  /** Merges the stored latencies into the local list, for the API. */
  listed(own: readonly LatencyDocument[]): readonly LatencyDocument[];
  /** The progress of trials; undefined if the leader has not written any. */
  progress(): TrialProgress | undefined;
  removeSelected(selection: Selection): readonly Write[];
  /**
   * Writes the leader's results. `readOwn` is called again inside the commit, after all earlier
   * changes were read, so that no forgotten result is written back. The next call makes up for a
   * failure.
   */
  write(readOwn: () => Matrices & { readonly progress?: TrialProgress }): Promise<void>;
}

export function createSharedLatencies(host: LeaseHost, onChange: () => void): SharedLatencies {
  const leases = createLeases(host, {
    scope: SCOPE,
    isValue: (value) => isRow(value) || isTrials(value),
    onChange,
  });
  const listStoredLatencies = () =>
    [...leases.entries()].flatMap(([key, { value }]) => {
      // The key of a row of latencies is `source map pop`. The rows TRIALS and PROGRESS are
      // skipped.
      const [source, map, pop] = key.split(" ") as [Source, string, string];
      if (!clientSources.includes(source) || isTrials(value)) return [];
      return Object.entries(value).map(([region, ms]) => ({ map, region, pop, source, ms }));
    });

  let isWriting = false;
  return {
    onStore: leases.onStore,
    onCommand: leases.onCommand,
    tick: leases.tick,
    over(own) {
      const stored: Partial<Record<Source, Map<string, Map<string, number>>>> = {};
      for (const { map, region, pop, source, ms } of listStoredLatencies()) {
        stored[source] ??= new Map();
        const maps = stored[source];
        maps.set(map, (maps.get(map) ?? new Map()).set(`${region} ${pop}`, ms));
      }

      const trials = leases.get(TRIALS)?.value;
      return { ...own, ...stored, ...(isTrials(trials) && { trials }) };
    },
    listed(own) {
      const keyOf = ({ source, map, pop, region }: Omit<LatencyDocument, "networks">): string =>
        `${source} ${map} ${pop} ${region}`;

      const shared = listStoredLatencies();
      const merged = new Map(own.map((latency) => [keyOf(latency), latency]));
      for (const latency of shared) {
        merged.set(keyOf(latency), {
          ...latency,
          networks: merged.get(keyOf(latency))?.networks ?? 0,
        });
      }
      return [...merged.values()];
    },
    progress() {
      const progress = leases.get(PROGRESS)?.value;
      return isRow(progress) ? progress : undefined;
    },
    removeSelected: (selection) => removeSelected(leases, selection),
    async write(readOwn) {
      if (isWriting || listWrites(leases, readOwn(), host.now()).length === 0) return;

      isWriting = true;
      await host.store
        .commit(() => {
          const writes = listWrites(leases, readOwn(), host.now());
          // Reading the orders to forget makes the transaction conflict with a new one.
          const reads = [{ scope: ORDERS_SCOPE, prefix: "" }];
          return writes.length === 0 ? { declined: null } : { transaction: { reads, writes } };
        })
        .finally(() => {
          isWriting = false;
        });
    },
  };
}

/** Lists the writes for rows that have changed, or whose lease is half over (S3). */
function listWrites(
  leases: Leases<Row | WantedTrials>,
  own: Matrices & { readonly progress?: TrialProgress },
  now: number,
): Write[] {
  const rows = new Map<string, Row | WantedTrials>(matricesToRows(own));
  if (own.trials !== undefined) rows.set(TRIALS, own.trials);

  // When the progress was last written: the end of its lease, less the length of the lease.
  const progressAt = (leases.get(PROGRESS)?.endsAt ?? Number.NEGATIVE_INFINITY) - LEASE_MS;
  const isProgressDue = own.trials !== undefined && now >= progressAt + PROGRESS_INTERVAL_MS;
  if (isProgressDue && own.progress !== undefined) rows.set(PROGRESS, own.progress);

  return [...rows].flatMap(([key, value]) => {
    const stored = leases.get(key);
    const stays = stored && stored.endsAt > now + LEASE_MS / 2 && sameValue(stored.value, value);
    return stays ? [] : leases.put(key, { value, forMs: LEASE_MS, endsAt: now + LEASE_MS });
  });
}

function removeSelected(leases: Leases<Row | WantedTrials>, selection: Selection): Write[] {
  return [...leases.entries()].flatMap(([key, { value, forMs, endsAt }]) => {
    const [, map, pop] = key.split(" ");
    // The keys TRIALS and PROGRESS have no map or POP.
    if (map === undefined || pop === undefined || !isRow(value)) return [];

    const all = Object.entries(value);
    const kept = all.filter(([region]) => !isSelected(selection, { map, region, pop }));
    if (kept.length === all.length) return [];
    if (kept.length === 0) return leases.remove(key);
    return leases.put(key, { value: Object.fromEntries(kept), forMs, endsAt });
  });
}

function isRow(value: unknown): value is Row {
  return typeof value === "object" && value !== null && Object.values(value).every(Number.isFinite);
}

function matricesToRows(matrices: Matrices): ReadonlyMap<string, Row> {
  const rows = new Map<string, Record<string, number>>();
  for (const source of clientSources) {
    for (const [map, pairs] of matrices[source]) {
      for (const [pair, ms] of pairs) {
        // The name of a city may have spaces.
        const separator = pair.lastIndexOf(" ");
        const key = `${source} ${map} ${pair.slice(separator + 1)}`;
        const row = rows.get(key) ?? {};
        row[pair.slice(0, separator)] = Math.round(10 * ms) / 10;
        rows.set(key, row);
      }
    }
  }
  return rows;
}

function isTrials(value: unknown): value is WantedTrials {
  const { pops, settled } = Object(value);
  return Array.isArray(pops) && Boolean(settled) && Object.values(settled).every(Array.isArray);
}
