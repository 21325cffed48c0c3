// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the labels and help text of each metric of policies, endpoints, probes, load and
 * discovery.
 */
import { counter, gauge } from "./row.ts";

export const steeringRows = {
  azimuth_steered_answers_total: counter(
    ["policy", "branch?", "pop"],
    "Answers from the policy, by the POP of their first endpoint. Only policies with shares have `branch`.",
  ),
  azimuth_steered_series_omitted: gauge(
    [],
    "Series of answers by policy and POP that are left out. The 262,144 with the most answers are shown.",
  ),
  azimuth_steered_policies_combined: gauge(
    [],
    "Policies whose answers are counted together as the policy `*`. That begins at about 524,000 pairs of policy and POP.",
  ),
  azimuth_steered_region_answers_total: counter(
    ["policy", "branch?", "region"],
    "Answers from the policy by the region of the client, since policies or POPs last changed. Above 250 regions, neighbours share a series.",
  ),
  azimuth_steered_share_ratio: gauge(
    ["policy", "pop"],
    "Share of the policy's answers in the last ten minutes that name the POP first.",
  ),
  azimuth_steered_share_wanted_ratio: gauge(
    ["policy", "pop"],
    "Planned share of the POP, given the weights, health and load at the time of each answer.",
  ),
  azimuth_steered_share_differs: gauge(
    ["policy", "pop"],
    "1 if the actual and the planned share differ by more than 15 percentage points, and by more than chance explains.",
  ),
  azimuth_learning_gain_seconds: gauge(
    ["policy", "learn"],
    'Round-trip time that the average client saves, compared with steering by the map alone. With `learn="preview"`, what it would save.',
  ),
  azimuth_learning_trial_cost_seconds: gauge(
    ["policy"],
    "Estimated round-trip time that the average client loses because some networks are sent to other POPs for measurement.",
  ),
  azimuth_learning_slow_region_rtt_seconds: gauge(
    ["policy", "region"],
    "Round-trip time to the best POP, for the measured regions that are 100 ms or more from every POP.",
  ),
  azimuth_learning_policies_omitted: gauge(
    [],
    "Policies with `learn` that the other metrics of learning leave out. The 20 busiest are shown.",
  ),
  azimuth_strategy_failed: gauge(
    ["strategy"],
    "1 while the strategy is missing, its file is refused, or it fails for a region.",
  ),
  azimuth_endpoint_up: gauge(
    ["endpoint", "pool", "pop"],
    "1 if the status of the endpoint is `up`, otherwise 0.",
  ),
  azimuth_endpoint_status: gauge(
    ["endpoint", "pool", "pop", "status"],
    "1 for the current status of the endpoint, 0 for the others: `up`, `degraded`, `down`, `unknown`, `draining`.",
  ),
  azimuth_endpoint_forced: gauge(
    ["endpoint", "pool", "pop", "state"],
    "1 for an endpoint with a forced state, such as a drain. Other endpoints have no series.",
  ),
  azimuth_endpoint_down_for_region: gauge(
    ["endpoint", "pool", "pop", "region"],
    "1 for a region whose name servers find the endpoint down while it still serves other regions.",
  ),
  azimuth_endpoint_changes_total: counter(
    ["endpoint", "pool", "pop"],
    "Status changes of the endpoint, including those between two scrapes.",
  ),
  azimuth_endpoint_probe_rtt_seconds: gauge(
    ["endpoint", "pool", "pop", "address"],
    "Smoothed response time of the probes that passed, even while the endpoint has a forced state.",
  ),
  azimuth_endpoint_certificate_expiry_timestamp_seconds: gauge(
    ["endpoint", "pool", "pop", "address"],
    "UNIX time at which the certificate that the endpoint showed to the probe expires.",
  ),
  azimuth_endpoint_load: gauge(
    ["endpoint", "pool", "pop"],
    "Smoothed load that the endpoint reports. No series while it is unknown.",
  ),
  azimuth_endpoint_load_capacity: gauge(
    ["endpoint", "pool", "pop"],
    "Capacity of the endpoint, in the unit of its load. No series while it is unknown.",
  ),
  azimuth_endpoint_load_unknown: gauge(
    ["endpoint", "pool", "pop", "cause"],
    "1 while the load of the endpoint is unknown, by cause: `waiting`, `unanswered`, `missing`, `invalid`, `outdated` or `jump`.",
  ),
  azimuth_endpoint_resource_load: gauge(
    ["endpoint", "pool", "pop", "resource"],
    "Smoothed use of an additional resource that the endpoint reports. No series while it is unknown.",
  ),
  azimuth_endpoint_resource_capacity: gauge(
    ["endpoint", "pool", "pop", "resource"],
    "Capacity of the endpoint for that resource. No series while it is unknown.",
  ),
  azimuth_load_doubted: gauge(
    ["pool", "pop", "cause"],
    "1 while the load reports of a pool at a POP contradict the answers, by cause: `low` or `frozen`.",
  ),
  azimuth_load_estimate_servers: gauge(
    [],
    "Servers, including followers, whose answers are part of the current estimate of demand.",
  ),
  azimuth_probe_attempts_total: counter(
    ["result"],
    "Probe attempts including retries, by result: `passed`, `failed` or `abstained`.",
  ),
  azimuth_probe_rounds_late_total: counter(
    [],
    "Probe rounds that were skipped because they could not start in time.",
  ),
  azimuth_probe_obstacles: gauge(
    [],
    "Missing files and permissions that prevent probes from being sent. `azimuth status` lists them.",
  ),
  azimuth_prober_abstains: gauge(
    ["family"],
    "1 while probe results for `ipv4` or `ipv6` are ignored, because the server reaches no such endpoint or its control targets fail.",
  ),
  azimuth_control_target_up: gauge(
    ["address"],
    "1 if the control target accepts connections, otherwise 0.",
  ),
  azimuth_observed_probe_up: gauge(
    ["endpoint", "probe", "address"],
    "1 if a probe with `observe` passes, 0 if it fails. No series while the result is unknown.",
  ),
  azimuth_observed_probe_rtt_seconds: gauge(
    ["endpoint", "probe", "address"],
    "Smoothed response time of a probe with `observe`.",
  ),
  azimuth_verdicts: gauge(
    ["probe", "state"],
    "Verdicts that were sent by API and have not expired.",
  ),
  azimuth_browsers_left_out: gauge(
    ["map", "region", "destination"],
    "1 for a POP or CDN that is not used for a region because browsers there cannot reach it.",
  ),
  azimuth_browsers_held_back: gauge(
    [],
    "Pairs of a region and a POP or CDN that browsers report as unreachable, but that a safety limit keeps in service.",
  ),
  azimuth_source_up: gauge(["source"], "1 if the last request to the source succeeded."),
  azimuth_source_targets: gauge(["source"], "Targets of the source, including held ones."),
  azimuth_source_held_targets: gauge(
    ["source"],
    "Targets that are kept although the source no longer lists them.",
  ),
  azimuth_source_left_out_targets: gauge(
    ["source"],
    "Targets that did not become endpoints, because of a label, an address or a limit.",
  ),
  azimuth_host_lookups: gauge([], "Host names that are looked up."),
  azimuth_host_lookups_failing: gauge([], "Host names whose last lookup failed."),
  azimuth_host_addresses_refused: gauge(
    [],
    "Addresses of host names that `allowAddresses` does not allow.",
  ),
  azimuth_lookups_unshared: gauge(
    [],
    "1 while this server uses its own lookup results because they cannot be shared through the store.",
  ),
  azimuth_database_age_seconds: gauge(
    ["file"],
    "Time since the vendor built this geographic database.",
  ),
  azimuth_database_update_failures: gauge(
    ["database"],
    "Consecutive failed checks for a new version of this geographic database.",
  ),
  azimuth_database_refused: gauge(
    ["database"],
    "1 if the newest version of this geographic database was refused. The previous one stays in use.",
  ),
};
