// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterFamilies, createFigureBoard } from "../../../../src/cluster/thread/figures.ts";
import { exposition } from "../../../support/families.ts";

test("a scrape reads the values that the thread writes", () => {
  const board = createFigureBoard();
  board.write({
    ...{ isLeader: 1, hasLeader: 1, term: 7, commit: 12, applied: 11, leaderChanges: 3 },
    ...{ servers: 3, reachable: 2, revision: 5, inForce: 4 },
  });
  board.synced(3);
  board.late(0.3);
  const text = exposition(clusterFamilies(board.shared));
  for (const line of [
    "azimuth_cluster_is_leader 1",
    "azimuth_cluster_applied_index 11",
    "# TYPE azimuth_cluster_leader_changes_total counter",
    "azimuth_cluster_revision_in_force 4",
    'azimuth_cluster_fsync_duration_seconds_bucket{le="0.002"} 0',
    'azimuth_cluster_fsync_duration_seconds_bucket{le="0.005"} 1',
    "azimuth_cluster_tick_delay_seconds_count 1",
  ]) {
    assert.ok(text.includes(`${line}\n`), line);
  }
});
