// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the labels and help text of each metric of one server's process, table and interfaces.
 */
import { counter, gauge, histogram } from "./row.ts";

export const serverRows = {
  azimuth_build_info: gauge(
    ["version", "commit", "kernel", "pump", "node"],
    "Always 1. The labels name the version of Azimuth, the code that answers queries, and the version of Node.js.",
  ),
  process_cpu_seconds_total: counter([], "User and system CPU time of all threads."),
  process_resident_memory_bytes: gauge([], "Resident memory."),
  process_start_time_seconds: gauge([], "UNIX time at which the process started."),
  azimuth_heap_used_bytes: gauge([], "JavaScript heap of the thread that collects the metrics."),
  azimuth_external_bytes: gauge(
    [],
    "Memory outside the heap of the thread that collects the metrics, including shared memory.",
  ),
  azimuth_memory_limit_bytes: gauge(
    [],
    "Memory of the machine, or of the cgroup if that leaves less.",
  ),
  azimuth_memory_room_bytes: gauge(
    [],
    "Memory that builds, transfers and requests can still take.",
  ),
  azimuth_work_set_aside: gauge(
    [],
    "Builds, transfers and requests that are not repeated, because the server failed twice while they ran.",
  ),
  azimuth_cpus: gauge([], "Processors that this process may use."),
  azimuth_log_lines_dropped_total: counter(
    [],
    "Log lines that were lost because the disk was full or the reader was too slow.",
  ),
  azimuth_unhandled_errors_total: counter(
    [],
    "Unexpected errors that a thread survived. The log has the details.",
  ),
  azimuth_thread_restarts_total: counter(["thread"], "Restarts of the thread after it died."),
  azimuth_control_tick_duration_seconds: histogram(
    [],
    "Time that the control thread spends on one round of its periodic work.",
  ),
  azimuth_control_tick_delay_seconds: histogram(
    [],
    "How late the control thread starts its periodic work. The API, drains and discovery are delayed as much; failover by probes is not.",
  ),
  azimuth_configuration_refused: gauge(
    [],
    "1 while the configuration has errors and the last good one is used.",
  ),
  azimuth_file_refused: gauge(
    ["file"],
    "1 if this certificate, secret, database or list is missing or unusable. Its previous content stays in use, for keys only until the next restart.",
  ),
  azimuth_table_epoch: gauge(
    [],
    "Number of the table in service, counted from the start of the process.",
  ),
  azimuth_table_revision: gauge(
    [],
    "Version number of the table in service. It is not the revision of a cluster.",
  ),
  azimuth_table_bytes: gauge(
    ["state"],
    "Table memory by state: `used`, `free`, or `retired` (replaced, but not yet reusable).",
  ),
  azimuth_table_stale_since_seconds: gauge(
    [],
    "UNIX time of the saved table while the server answers from it; otherwise 0.",
  ),
  azimuth_table_unsaved: gauge(
    [],
    "1 if the table could not be saved, so that a restart would serve an older one.",
  ),
  azimuth_publications_total: counter([], "New tables that were put into service."),
  azimuth_publications_refused_total: counter(
    [],
    "New tables that could not be put into service, for example for lack of table memory. The previous one is still served.",
  ),
  azimuth_plan_words_written_total: counter(
    [],
    "Words of shared memory that were written to change steering plans.",
  ),
  azimuth_socket_drops_total: counter(
    ["address"],
    "Datagrams that the operating system dropped because the buffer of a UDP socket was full.",
  ),
  azimuth_overload: gauge(
    [],
    "1 from the first query that is dropped in an overload until 10 seconds after the last.",
  ),
  azimuth_overload_regular_networks: gauge(
    [],
    "Networks of regular resolvers, which are answered first in an overload.",
  ),
  azimuth_overload_zone_queries_per_second: gauge(
    ["zone"],
    "Estimated query rate during an overload, for the busiest zones and `other`.",
  ),
  azimuth_overload_network_queries_per_second: gauge(
    ["network"],
    "Estimated query rate during an overload, from the busiest networks and `other`.",
  ),
  azimuth_anycast_announced: gauge(
    [],
    "1 while the anycast prefixes are announced; 0 if they are withdrawn or their state is unknown.",
  ),
  azimuth_anycast_unknown: gauge(
    [],
    "1 if `azimuth announce` does not report, or cannot control the BGP daemon.",
  ),
  azimuth_tls_certificate_expiry_timestamp_seconds: gauge(
    ["file"],
    "UNIX time at which the certificate for DNS over TLS and HTTPS expires.",
  ),
  azimuth_api_certificate_expiry_timestamp_seconds: gauge(
    ["file"],
    "UNIX time at which the configured certificate of the API expires.",
  ),
  azimuth_api_refused_total: counter(
    ["reason"],
    "API requests that were refused, by reason: `origin`, `body`, `rate`, `token` (a wrong one), `credentials`, `role` or `rights`.",
  ),
  azimuth_webhook_requests_total: counter(
    ["webhook", "result"],
    "Requests to the webhook, by result: `delivered` or `failed`. Failed requests are retried.",
  ),
  azimuth_webhook_dropped_total: counter(
    ["webhook"],
    "Events that were never delivered, because the queue was full or all attempts failed.",
  ),
  azimuth_webhook_waiting: gauge(["webhook"], "Events in the queue of the webhook."),
  azimuth_otlp_requests_total: counter(
    ["result"],
    "Exports of metrics to the OpenTelemetry collector, by result: `delivered` or `failed`.",
  ),
};
