// SPDX-License-Identifier: Apache-2.0
/**
 * The metrics ("figures") of the cluster thread. It writes them into shared memory, and the control
 * thread reads them for each scrape, so without scrapes they cost nothing.
 */

import { HISTOGRAM_WORDS } from "../../base/layout/gen/counters.ts";
import { addDurations } from "../../runtime/dataplane/durations.ts";
import { durationSamples, type Family, family, single } from "../../runtime/telemetry/metrics.ts";

/** Metrics of one number each, in their order in the shared memory. */
const ROWS = {
  isLeader: "azimuth_cluster_is_leader",
  hasLeader: "azimuth_cluster_has_leader",
  term: "azimuth_cluster_term",
  commit: "azimuth_cluster_commit_index",
  applied: "azimuth_cluster_applied_index",
  leaderChanges: "azimuth_cluster_leader_changes_total",
  servers: "azimuth_cluster_servers",
  reachable: "azimuth_cluster_servers_reachable",
  revision: "azimuth_cluster_revision",
  inForce: "azimuth_cluster_revision_in_force",
  rolloutShare: "azimuth_cluster_rollout_share",
  withdrawn: "azimuth_cluster_rollouts_withdrawn_total",
  storeVersion: "azimuth_cluster_store_version",
  storeLag: "azimuth_cluster_store_lag",
  storeShared: "azimuth_cluster_store_shared",
  subscribers: "azimuth_cluster_subscribers",
  stateAge: "azimuth_cluster_state_age_seconds",
  refused: "azimuth_cluster_refused_total",
} as const;

/**
 * Figures without a metric. `actsForAll` is 1 if this server does the work that only one server may
 * do. `storeMissing` counts the versions of the store that it knows of and has not stored.
 */
const INTERNAL_FIGURES = ["actsForAll", "storeMissing"] as const;

export type Figures = Readonly<
  Record<keyof typeof ROWS | (typeof INTERNAL_FIGURES)[number], number>
>;

const METRICS = Object.keys(ROWS) as (keyof typeof ROWS)[];
const NAMES = [...METRICS, ...INTERNAL_FIGURES];
/** Two histograms follow the figures. */
const SYNC_OFFSET = NAMES.length;
const DELAY_OFFSET = SYNC_OFFSET + HISTOGRAM_WORDS;
const WORDS = DELAY_OFFSET + HISTOGRAM_WORDS;

export interface FigureBoard {
  readonly shared: SharedArrayBuffer;
  /** Figures that are not given keep their values. */
  write(figures: Partial<Figures>): void;
  /** Records the duration of an fsync. */
  synced(ms: number): void;
  /** Records how late a timer of the thread has fired. */
  late(ms: number): void;
}

export function createFigureBoard(): FigureBoard {
  const shared = new SharedArrayBuffer(WORDS * Float64Array.BYTES_PER_ELEMENT);
  const words = new Float64Array(shared);
  return {
    shared,
    write(figures) {
      NAMES.forEach((name, i) => {
        words[i] = figures[name] ?? words[i]!;
      });
    },
    synced: (ms) => addDurations(words, SYNC_OFFSET, ms, 1),
    late: (ms) => addDurations(words, DELAY_OFFSET, ms, 1),
  };
}

export function readClusterFigure(shared: SharedArrayBuffer, name: keyof Figures): number {
  return new Float64Array(shared)[NAMES.indexOf(name)]!;
}

export function clusterFamilies(shared: SharedArrayBuffer): readonly Family[] {
  const words = new Float64Array(shared);
  const plain = METRICS.map((key, i) => single(ROWS[key], words[i]!));
  const durations = (first: number) =>
    durationSamples([{ labels: {}, words: words.subarray(first, first + HISTOGRAM_WORDS) }]);
  return [
    ...plain,
    family("azimuth_cluster_fsync_duration_seconds", durations(SYNC_OFFSET)),
    family("azimuth_cluster_tick_delay_seconds", durations(DELAY_OFFSET)),
  ];
}
