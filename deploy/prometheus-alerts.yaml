# Alert rules for Prometheus: rule_files: [prometheus-alerts.yaml]
# docs/monitor.md says what each means, and what to do.
groups:
  - name: azimuth
    rules:
      - alert: AzimuthDown
        expr: up{job="azimuth"} == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} cannot be scraped" }
      - alert: AzimuthConfigurationRefused
        expr: azimuth_configuration_refused > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} refused its new configuration, and uses the last good one: run azimuth check" }
      - alert: AzimuthZonesStale
        expr: azimuth_zones_stale > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} refused new versions of {{ $value }} zones, and serves older ones: run azimuth zone status" }
      - alert: AzimuthZonesFailed
        expr: azimuth_zones_failed > 0
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} answers SERVFAIL for {{ $value }} zones: run azimuth zone status" }
      - alert: AzimuthSecondaryBehind
        expr: azimuth_secondary_serials{state="behind"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The secondary {{ $labels.secondary }} is behind {{ $labels.instance }} in {{ $value }} zones: run azimuth troubles" }
      - alert: AzimuthSecondaryUnknown
        expr: azimuth_secondary_serials{state="unknown"} > 0
        for: 1h
        labels: { severity: info }
        annotations: { summary: "The secondary {{ $labels.secondary }} gives {{ $labels.instance }} no serial for {{ $value }} zones: run azimuth troubles" }
      - alert: AzimuthFileRefused
        expr: azimuth_file_refused > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot use {{ $labels.file }}: correct or restore the file" }
      - alert: AzimuthStrategyFailed
        expr: azimuth_strategy_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The strategy {{ $labels.strategy }} fails on {{ $labels.instance }}: run azimuth status" }
      - alert: AzimuthDatabaseRefused
        expr: azimuth_database_refused == 1
        for: 1d
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} refused a new version of the database {{ $labels.database }}: run azimuth database list" }
      - alert: AzimuthDatabaseOld
        expr: azimuth_database_age_seconds{file!~".*/(geo-whois-asn-country|data/world).mmdb"} > 86400 * 45
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} uses {{ $labels.file }}, which is older than 45 days: update this geographic database" }
      - alert: AzimuthTableStale
        expr: azimuth_table_stale_since_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} still answers from the data that it saved before its restart: read its log" }
      - alert: AzimuthPublicationsRefused
        expr: increase(azimuth_publications_refused_total[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} could not put new zone or steering data into service: read its log" }
      - alert: AzimuthTableUnsaved
        expr: azimuth_table_unsaved > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot save its data for a restart: check the space and permissions of its state folder" }
      - alert: AzimuthTableNearlyFull
        expr: azimuth_table_bytes{state="free"} / ignoring(state) sum without (state) (azimuth_table_bytes) < 0.3
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its table memory left" }
      - alert: AzimuthWorkSetAside
        expr: azimuth_work_set_aside > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} failed twice during some work, and does not repeat it: run azimuth troubles" }
      - alert: AzimuthThreadRestarted
        expr: increase(azimuth_thread_restarts_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} restarted its thread {{ $labels.thread }}: read its log" }
      - alert: AzimuthAllDown
        expr: sum without (worker) (increase(azimuth_steered_all_down_total[5m])) > 0
        labels: { severity: critical }
        annotations: { summary: "A policy of {{ $labels.instance }} has no healthy endpoint left: run azimuth troubles" }
      - alert: AzimuthEndpointDown
        # Not for planned work: a drain, or a state that an operator forces. Nor for single addresses of a host.
        expr: >-
          azimuth_endpoint_up{endpoint!~".*@.*"} == 0
          unless ignoring (status) azimuth_endpoint_status{status="draining"} == 1
          unless ignoring (state) azimuth_endpoint_forced == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.endpoint }} at {{ $labels.pop }} is out of service" }
      - alert: AzimuthBrowsersCannotReach
        expr: azimuth_browsers_left_out > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Browsers in {{ $labels.region }} cannot reach {{ $labels.destination }}, so clients there are sent elsewhere" }
      - alert: AzimuthBrowsersHeldBack
        expr: azimuth_browsers_held_back > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "Browsers cannot reach POPs that still serve them, because the map has reached popsMax or regionsMaxRatio: run azimuth status" }
      - alert: AzimuthShareDiffers
        expr: azimuth_steered_share_differs == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.pop }} gets more or fewer answers of policy {{ $labels.policy }} than planned: run azimuth status" }
      - alert: AzimuthLoadUnknown
        expr: azimuth_endpoint_load_unknown == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.endpoint }} does not report its load: {{ $labels.cause }}" }
      - alert: AzimuthLoadDoubted
        expr: azimuth_load_doubted == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The load reports of pool {{ $labels.pool }} at {{ $labels.pop }} do not match the traffic that is sent there: {{ $labels.cause }}" }
      - alert: AzimuthForcedForLong
        expr: azimuth_endpoint_forced == 1
        for: 1d
        labels: { severity: info }
        annotations: { summary: "{{ $labels.endpoint }} has been forced {{ $labels.state }} for a day" }
      - alert: AzimuthCertificateExpires
        expr: azimuth_endpoint_certificate_expiry_timestamp_seconds - time() < 86400 * 7
        labels: { severity: warning }
        annotations: { summary: "The certificate of {{ $labels.endpoint }} expires in {{ $value | humanizeDuration }}" }
      - alert: AzimuthProberAbstains
        expr: azimuth_prober_abstains > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} ignores its probe results over {{ $labels.family }}: check its own network" }
      - alert: AzimuthProbesNotSent
        expr: azimuth_probe_obstacles > 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot send some probes, because a file or permission is missing: run azimuth status" }
      - alert: AzimuthObservedProbeFails
        expr: azimuth_observed_probe_up == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.endpoint }} fails the probe {{ $labels.probe }}, which does not affect steering" }
      - alert: AzimuthQueriesDropped
        expr: sum without (worker) (rate(azimuth_dropped_total{reason="late"}[5m])) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} gets more queries than it can answer" }
      - alert: AzimuthAliasTargetFails
        expr: azimuth_alias_targets{state=~"stale|failed"} > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot resolve {{ $value }} targets of ALIAS records: run azimuth status" }
      - alert: AzimuthOverloaded
        expr: azimuth_overload == 1
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} is overloaded and drops queries: run azimuth status" }
      - alert: AzimuthOverloadForZone
        expr: azimuth_overload_zone_queries_per_second{zone!="other"} > ignoring (zone) group_left sum without (zone) (azimuth_overload_zone_queries_per_second) / 4
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is overloaded, with {{ $value | humanize }} queries per second for {{ $labels.zone }}" }
      - alert: AzimuthOverloadFromNetwork
        expr: azimuth_overload_network_queries_per_second{network!="other"} > ignoring (network) group_left sum without (network) (azimuth_overload_network_queries_per_second) / 4
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is overloaded, with {{ $value | humanize }} queries per second from {{ $labels.network }}" }
      - alert: AzimuthSlowAnswers
        expr: histogram_quantile(0.99, sum without (worker) (rate(azimuth_answer_duration_seconds_bucket[5m]))) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "1 % of the answers of {{ $labels.instance }} take {{ $value | humanizeDuration }} or more" }
      - alert: AzimuthClusterWithoutLeader
        expr: azimuth_cluster_has_leader == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} accepts no changes, because it cannot reach a majority of its cluster or a server to follow: run azimuth fleet" }
      - alert: AzimuthTlsCertificateExpires
        expr: azimuth_tls_certificate_expiry_timestamp_seconds - time() < 86400 * 7
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.file }}, for DNS over TLS and HTTPS on {{ $labels.instance }}, expires in {{ $value | humanizeDuration }}" }
      - alert: AzimuthApiCertificateExpires
        expr: azimuth_api_certificate_expiry_timestamp_seconds - time() < 86400 * 7
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.file }}, for the API of {{ $labels.instance }}, expires in {{ $value | humanizeDuration }}" }
      - alert: AzimuthClusterCertificateExpires
        expr: azimuth_cluster_certificate_expiry_timestamp_seconds - time() < 86400 * 7
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.file }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}" }
      - alert: AzimuthClusterRevisionOld
        expr: azimuth_cluster_revision_in_force < azimuth_cluster_revision
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not serve the latest revision: run azimuth fleet" }
      - alert: AzimuthWebhookFails
        expr: increase(azimuth_webhook_requests_total{result="failed"}[10m]) > 3
        labels: { severity: warning }
        annotations: { summary: "The webhook {{ $labels.webhook }} of {{ $labels.instance }} fails: read the log of the server" }
      - alert: AzimuthAnycastWithdrawn
        expr: azimuth_anycast_announced == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The anycast address of {{ $labels.instance }} is not announced: run azimuth status" }
      - alert: AzimuthSigningFails
        expr: azimuth_dnssec_zones{condition=~"failing|unsigned"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot sign {{ $value }} zones: run azimuth dnssec status" }
      - alert: AzimuthSignaturesOverdue
        expr: azimuth_dnssec_zones{condition="expiring"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not renew the signatures of {{ $value }} zones: run azimuth dnssec status" }
      - alert: AzimuthSignaturesExpire
        expr: azimuth_dnssec_zones{condition=~"critical|expired"} > 0
        labels: { severity: critical }
        annotations: { summary: "Signatures of {{ $value }} zones on {{ $labels.instance }} expire soon, or have expired: run azimuth dnssec status" }
      - alert: AzimuthSignaturesExpired
        expr: azimuth_dnssec_expiry_timestamp_seconds < time()
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} serves expired signatures: check its clock, and run azimuth dnssec status" }
      - alert: AzimuthDsMismatch
        expr: azimuth_dnssec_zones{condition="bogus"} > 0
        labels: { severity: critical }
        annotations: { summary: "The DS of {{ $value }} zones on {{ $labels.instance }} matches none of their keys: run azimuth dnssec status" }
      - alert: AzimuthSigningClock
        expr: azimuth_dnssec_clock_offset_seconds != 0
        labels: { severity: warning }
        annotations: { summary: "The clock of {{ $labels.instance }} seems wrong: correct it, or run azimuth dnssec confirm clock" }
      - alert: AzimuthDsAwaited
        expr: azimuth_dnssec_awaiting_parent_zones > 0
        for: 3d
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} zones on {{ $labels.instance }} wait for a change of their DS: run azimuth dnssec status" }
      - alert: AzimuthSignatureMissing
        expr: increase(azimuth_variants_missing_total[10m]) > 0
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} answers SERVFAIL for steered answers without a signature: report this as a bug" }
      - alert: AzimuthSourceFailing
        expr: azimuth_source_up == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The source {{ $labels.source }} fails, and {{ $labels.instance }} serves its last list: run azimuth sources" }
      - alert: AzimuthSourceHeld
        expr: azimuth_source_held_targets > 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The source {{ $labels.source }} no longer lists {{ $value }} endpoints that are still served: run azimuth sources" }
      - alert: AzimuthTargetsLeftOut
        expr: azimuth_source_left_out_targets > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} targets of the source {{ $labels.source }} get no clients: run azimuth sources" }
      - alert: AzimuthLookupsFailing
        expr: azimuth_host_lookups_failing > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} serves old addresses for {{ $value }} host names: run azimuth status" }
      - alert: AzimuthLookupsUnshared
        expr: azimuth_lookups_unshared == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot share lookups of endpoints through the store, and uses its own results: run azimuth status" }
