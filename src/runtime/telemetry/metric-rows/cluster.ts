// SPDX-License-Identifier: Apache-2.0
/** Declares the labels and help text of each metric of a cluster's voters and followers. */
import { counter, gauge, histogram } from "./row.ts";

export const clusterRows = {
  azimuth_cluster_is_leader: gauge([], "1 if this server is the leader of the cluster."),
  azimuth_cluster_has_leader: gauge(
    [],
    "1 if this server knows a leader, is connected to etcd, or follows a working server. At 0 it answers queries but accepts no changes.",
  ),
  azimuth_cluster_term: gauge([], "Number of the last election."),
  azimuth_cluster_leader_changes_total: counter([], "Changes of the leader."),
  azimuth_cluster_commit_index: gauge(
    [],
    "Last log entry that a majority of the voters has stored.",
  ),
  azimuth_cluster_applied_index: gauge([], "Last log entry that this server has applied."),
  azimuth_cluster_servers: gauge([], "Servers of the cluster, including this one."),
  azimuth_cluster_servers_reachable: gauge(
    [],
    "Servers of the cluster that this server can reach, including itself.",
  ),
  azimuth_cluster_revision: gauge(
    [],
    "Latest revision of the configuration that this server knows.",
  ),
  azimuth_cluster_revision_in_force: gauge(
    [],
    "Last revision that this server has served completely; 0 for none.",
  ),
  azimuth_cluster_rollout_share: gauge(
    [],
    "Share of the clients that get the revision of a staged rollout; 0 without a rollout.",
  ),
  azimuth_cluster_rollouts_withdrawn_total: counter(
    [],
    "Revisions that a guard or an operator withdrew before all clients got them.",
  ),
  azimuth_cluster_store_version: gauge(
    [],
    "Version of the store, which holds the changes made at run time, on this server.",
  ),
  azimuth_cluster_store_lag: gauge(
    [],
    "Changes made at run time that this server knows of but does not serve yet.",
  ),
  azimuth_cluster_store_shared: gauge(
    [],
    "1 if this server has the store of the cluster; 0 while it still has to be copied.",
  ),
  azimuth_cluster_certificate_expiry_timestamp_seconds: gauge(
    ["file"],
    "UNIX time at which the cluster certificate of this server, or that of its authority, expires.",
  ),
  azimuth_cluster_fsync_duration_seconds: histogram(
    [],
    "Time that the disk takes to confirm a write to the log.",
  ),
  azimuth_cluster_tick_delay_seconds: histogram([], "Scheduling delay of the cluster thread."),
  azimuth_cluster_subscribers: gauge([], "Followers of this server."),
  azimuth_cluster_state_age_seconds: gauge(
    [],
    "On a follower, the age of the last health data from the cluster; above 10, no server sends any. 0 on other servers.",
  ),
  azimuth_cluster_refused_total: counter(
    [],
    "Messages from the cluster that this follower refused.",
  ),
  azimuth_cluster_doubted_targets: gauge(
    [],
    "Failures that the cluster reports and that this server is still checking with its own probes.",
  ),
  azimuth_cluster_own_probes: gauge(
    [],
    "1 while this server probes all endpoints itself because the health data from the cluster is old.",
  ),
};
