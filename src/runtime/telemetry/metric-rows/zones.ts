// SPDX-License-Identifier: Apache-2.0
/** Declares the labels and help text of each metric of zones, catalogs, forwarding and signing. */
import { counter, gauge } from "./row.ts";

export const zoneRows = {
  azimuth_zones: gauge([], "Zones served."),
  azimuth_zones_failed: gauge([], "Zones without any valid version, which return SERVFAIL."),
  azimuth_zones_stale: gauge(
    [],
    "Zones that are served in an older version because the new one was refused.",
  ),
  azimuth_zone_answers_total: counter(
    ["zone"],
    "Answers by zone. The first 1,023 zones that are loaded have their own series; all others are summed up as `other`.",
  ),
  azimuth_zone_serial: gauge(
    ["zone"],
    "Serial that is served. Only for zones with their own series of answers.",
  ),
  azimuth_zone_expiry_timestamp_seconds: gauge(
    ["zone"],
    "UNIX time at which a secondary zone expires. Only for zones with their own series of answers.",
  ),
  azimuth_secondary_serials: gauge(
    ["secondary", "state"],
    "Zones of each notified secondary by the state of its serial: `waiting`, `current`, `late`, `behind` or `unknown`. Of more than 100 secondaries only the worst.",
  ),
  azimuth_catalog_members: gauge(
    ["catalog"],
    "Zones that are served because the catalog lists them.",
  ),
  azimuth_catalog_clashes: gauge(
    ["catalog"],
    "Zones in the catalog that are ignored because the configuration or another catalog has them.",
  ),
  azimuth_catalog_broken: gauge(
    ["catalog"],
    "1 if the catalog is invalid, has expired, cannot be transferred, or would remove too many zones.",
  ),
  azimuth_alias_targets: gauge(
    ["state"],
    "Targets of ALIAS records by state: `ok`, `waiting`, `stale` (the last addresses are served) or `failed` (SERVFAIL).",
  ),
  azimuth_upstream_up: gauge(
    ["upstream"],
    "1 if this resolver of a forwarded zone is in use, 0 while it is skipped after failures.",
  ),
  azimuth_upstream_queries_total: counter(
    ["upstream", "result"],
    "Queries to resolvers of forwarded zones, by result: `answered` or `failed`.",
  ),
  azimuth_dnssec_zones: gauge(
    ["condition"],
    "Signed zones by condition: `ok`, `unsigned`, `failing`, `expiring`, `critical`, `bogus` or `expired`.",
  ),
  azimuth_dnssec_phase_zones: gauge(
    ["phase"],
    "Signed zones by the phase of their keys, as `azimuth dnssec status` shows it.",
  ),
  azimuth_dnssec_step: gauge(
    ["zone"],
    "Number of the key step that the zone is served with. It is equal on all servers that serve the same keys.",
  ),
  azimuth_dnssec_awaiting_parent_zones: gauge(
    [],
    "Zones whose DS record must be changed at the parent.",
  ),
  azimuth_dnssec_expiry_timestamp_seconds: gauge(
    [],
    "UNIX time at which the first signature of any zone expires, unless it is renewed.",
  ),
  azimuth_dnssec_signatures_total: counter([], "Signatures created."),
  azimuth_dnssec_failures_total: counter([], "Times that the signing of a zone started to fail."),
  azimuth_dnssec_clock_offset_seconds: gauge(
    [],
    "How far the system clock seems to be ahead, or behind if negative; 0 while signing trusts it.",
  ),
};
