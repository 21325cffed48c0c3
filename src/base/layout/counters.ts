// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the counters and histograms of the data plane. Each row has a field name, a Prometheus
 * name with labels, and a help text. `npm run gen` turns the rows into offsets for the kernels.
 *
 * A worker owns a block of f64 words and adds to it with plain stores; readers may see a value that
 * is one packet old. f64 and not u64, because both kernels add to it without a carry, exactly up to
 * 2^53, and an aligned store of 8 octets does not tear.
 *
 * Histograms are behind the counters in the same block. Each has one word per bucket, which counts
 * the values that no lower bucket has, one word for values above all bounds, and the sum in
 * microseconds.
 */

export interface CounterRow {
  /** The Prometheus name. The word of a metric in seconds counts microseconds. */
  readonly metric: string;
  /** The labels, such as `transport="udp"`; "" for none. */
  readonly labels: string;
  readonly help: string;
}

const row = (metric: string, labels: string, help: string): CounterRow => ({
  metric,
  labels,
  help,
});
const QUERIES = "Requests received.";
const TYPES = "Requests received, by query type. `other` includes requests that are not queries.";
const ANSWERS = "Answers sent, by result of the lookup.";
const RCODES = "Answers sent, by RCODE.";
const LIMITED =
  "Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS.";
const COOKIES = "Requests with a cookie (RFC 7873), by the server cookie in it.";
const TLS = "TLS handshakes of DNS over TLS and over HTTPS.";
const PROXY = "Connections and datagrams of PROXY listeners.";
const PASSED =
  "Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface).";
const DNSTAP = "Messages for the dnstap receiver. They are dropped if it is missing or too slow.";
const FORWARDED =
  "Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused.";
const FIRST = "Queries that were answered ahead of others in an overload, by reason.";
const DROPPED =
  "Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload).";
const TCP =
  "TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`).";

const TSIG_BAD = "Requests with a wrong TSIG signature, by error (RFC 8945).";
const TRANSFERS_OUT =
  "Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client).";
const UPDATES =
  "Record changes, counted on the server that processed them: `appended` (stored), `folded` (stored changes were merged with an edited or flushed file), `flushed` (a file was written), `failed` (could not be stored).";
const JOURNAL = "Events of the IXFR journals.";
const NOTIFY_OUT =
  "NOTIFY messages to other servers, by result. A message counts as `failed` after five attempts.";

/**
 * The order of the rows is that of the words in a block. The kernels rely on some neighbours: the
 * four transports, the `limited…` classes up to `limitedLarge`, and the `xdp…` rows.
 */
export const counters = {
  queriesUdp: row("azimuth_queries_total", 'transport="udp"', QUERIES),
  queriesTcp: row("azimuth_queries_total", 'transport="tcp"', QUERIES),
  queriesTls: row("azimuth_queries_total", 'transport="tls"', QUERIES),
  queriesHttps: row("azimuth_queries_total", 'transport="https"', QUERIES),
  octetsIn: row("azimuth_request_bytes_total", "", "Bytes of requests."),
  octetsOut: row("azimuth_answer_bytes_total", "", "Bytes of answers."),
  hit: row("azimuth_answers_total", 'result="hit"', ANSWERS),
  nodata: row("azimuth_answers_total", 'result="nodata"', ANSWERS),
  nxdomain: row("azimuth_answers_total", 'result="nxdomain"', ANSWERS),
  referral: row("azimuth_answers_total", 'result="referral"', ANSWERS),
  synthesized: row("azimuth_synthesized_total", "", "Answers made from a wildcard."),
  alias: row(
    "azimuth_aliases_followed_total",
    "",
    "CNAMEs and DNAMEs that were followed within the zones of this server.",
  ),
  steered: row("azimuth_steered_total", "", "Steered RRsets in answers."),
  steeredAllDown: row(
    "azimuth_steered_all_down_total",
    "",
    "Steered answers while no endpoint of the policy was healthy (`allDown`).",
  ),
  ecs: row("azimuth_client_subnet_total", "", "Requests with a client subnet option (RFC 7871)."),
  ecsUsed: row(
    "azimuth_client_subnet_used_total",
    "",
    "Answers with a client subnet scope above 0.",
  ),
  edns: row("azimuth_edns_total", "", "Requests with EDNS (RFC 6891)."),
  truncated: row("azimuth_truncated_total", "", "Answers with TC set."),
  noerror: row("azimuth_rcode_total", 'rcode="NOERROR"', RCODES),
  formerr: row("azimuth_rcode_total", 'rcode="FORMERR"', RCODES),
  servfail: row("azimuth_rcode_total", 'rcode="SERVFAIL"', RCODES),
  nameError: row("azimuth_rcode_total", 'rcode="NXDOMAIN"', RCODES),
  notimp: row("azimuth_rcode_total", 'rcode="NOTIMP"', RCODES),
  refused: row("azimuth_rcode_total", 'rcode="REFUSED"', RCODES),
  yxdomain: row("azimuth_rcode_total", 'rcode="YXDOMAIN"', RCODES),
  badvers: row("azimuth_rcode_total", 'rcode="BADVERS"', RCODES),
  slow: row(
    "azimuth_slow_total",
    "",
    "Requests for the transfer thread: transfers, NOTIFY, UPDATE, signed queries, and forwarded ones that the cache does not answer.",
  ),
  limitedPositive: row("azimuth_rate_limited_total", 'class="positive"', LIMITED),
  limitedWildcard: row("azimuth_rate_limited_total", 'class="wildcard"', LIMITED),
  limitedDenial: row("azimuth_rate_limited_total", 'class="denial"', LIMITED),
  limitedReferral: row("azimuth_rate_limited_total", 'class="referral"', LIMITED),
  limitedError: row("azimuth_rate_limited_total", 'class="error"', LIMITED),
  limitedAddress: row("azimuth_rate_limited_total", 'class="address"', LIMITED),
  limitedNetwork: row("azimuth_rate_limited_total", 'class="network"', LIMITED),
  limitedStream: row("azimuth_rate_limited_total", 'class="stream"', LIMITED),
  limitedLarge: row("azimuth_rate_limited_total", 'class="large"', LIMITED),
  limitedDry: row(
    "azimuth_rate_limited_dry_total",
    "",
    "Requests and answers over a limit that were answered because the mode is dry-run.",
  ),
  limitedSlipped: row(
    "azimuth_rate_limited_slipped_total",
    "",
    "Requests and answers over a limit that got a truncated or another short answer.",
  ),
  droppedLimited: row("azimuth_dropped_total", 'reason="limited"', DROPPED),
  badcookie: row("azimuth_rcode_total", 'rcode="BADCOOKIE"', RCODES),
  chaos: row("azimuth_chaos_total", "", "Answers about the server itself (RFC 4892)."),
  cookieValid: row("azimuth_cookies_total", 'server="valid"', COOKIES),
  cookieNone: row("azimuth_cookies_total", 'server="none"', COOKIES),
  cookieInvalid: row("azimuth_cookies_total", 'server="invalid"', COOKIES),
  extendedErrors: row(
    "azimuth_extended_errors_total",
    "",
    "Answers with an extended error (RFC 8914).",
  ),
  droppedShort: row("azimuth_dropped_total", 'reason="short"', DROPPED),
  droppedResponse: row("azimuth_dropped_total", 'reason="response"', DROPPED),
  droppedPort: row("azimuth_dropped_total", 'reason="port"', DROPPED),
  droppedSend: row("azimuth_dropped_total", 'reason="send"', DROPPED),
  droppedLate: row("azimuth_dropped_total", 'reason="late"', DROPPED),
  firstRegular: row("azimuth_overload_priority_total", 'reason="regular"', FIRST),
  firstCookie: row("azimuth_overload_priority_total", 'reason="cookie"', FIRST),
  tcpAccepted: row("azimuth_tcp_connections_total", 'event="accepted"', TCP),
  tcpRefused: row("azimuth_tcp_connections_total", 'event="refused"', TCP),
  tcpTimedOut: row("azimuth_tcp_connections_total", 'event="timed-out"', TCP),
  tcpMalformed: row("azimuth_tcp_connections_total", 'event="malformed"', TCP),
  tsigMalformed: row("azimuth_tsig_bad_total", 'error="FORMERR"', TSIG_BAD),
  tsigBadKey: row("azimuth_tsig_bad_total", 'error="BADKEY"', TSIG_BAD),
  tsigBadSig: row("azimuth_tsig_bad_total", 'error="BADSIG"', TSIG_BAD),
  tsigBadTime: row("azimuth_tsig_bad_total", 'error="BADTIME"', TSIG_BAD),
  tsigBadTrunc: row("azimuth_tsig_bad_total", 'error="BADTRUNC"', TSIG_BAD),
  transferAxfr: row("azimuth_transfers_out_total", 'result="axfr"', TRANSFERS_OUT),
  transferIxfr: row("azimuth_transfers_out_total", 'result="ixfr"', TRANSFERS_OUT),
  transferSoa: row("azimuth_transfers_out_total", 'result="soa"', TRANSFERS_OUT),
  transferRefused: row("azimuth_transfers_out_total", 'result="refused"', TRANSFERS_OUT),
  transferBusy: row("azimuth_transfers_out_total", 'result="busy"', TRANSFERS_OUT),
  transferAborted: row("azimuth_transfers_out_total", 'result="aborted"', TRANSFERS_OUT),
  transferRecords: row("azimuth_transfer_out_records_total", "", "Records sent by transfers."),
  journalAppended: row("azimuth_journal_total", 'event="appended"', JOURNAL),
  journalRestarted: row("azimuth_journal_total", 'event="restarted"', JOURNAL),
  journalDamaged: row("azimuth_journal_total", 'event="damaged"', JOURNAL),
  updateAppended: row("azimuth_update_journal_total", 'event="appended"', UPDATES),
  updateFolded: row("azimuth_update_journal_total", 'event="folded"', UPDATES),
  updateFlushed: row("azimuth_update_journal_total", 'event="flushed"', UPDATES),
  updateFailed: row("azimuth_update_journal_total", 'event="failed"', UPDATES),
  receivedUnsound: row(
    "azimuth_transfers_in_unsound_total",
    "",
    "Received zones that had errors. The previous version is still served.",
  ),
  notifySent: row("azimuth_notify_out_total", 'event="sent"', NOTIFY_OUT),
  notifyAcknowledged: row("azimuth_notify_out_total", 'event="acknowledged"', NOTIFY_OUT),
  notifyRefused: row("azimuth_notify_out_total", 'event="refused"', NOTIFY_OUT),
  notifyFailed: row("azimuth_notify_out_total", 'event="failed"', NOTIFY_OUT),
  tcpEvicted: row("azimuth_tcp_connections_total", 'event="evicted"', TCP),
  tcpStalled: row("azimuth_tcp_connections_total", 'event="stalled"', TCP),
  tcpLimited: row("azimuth_tcp_connections_total", 'event="limited"', TCP),
  streamMicros: row(
    "azimuth_stream_work_seconds_total",
    "",
    "Processor time for clients over TCP, TLS and HTTPS, while `streamMode` is not off.",
  ),
  tlsAccepted: row("azimuth_tls_connections_total", 'event="accepted"', TLS),
  tlsFailed: row("azimuth_tls_connections_total", 'event="failed"', TLS),
  httpsAccepted: row("azimuth_https_connections_total", "", "Connections of DNS over HTTPS."),
  httpsRefused: row("azimuth_https_refused_total", "", "HTTP requests that were not DNS queries."),
  proxyAccepted: row("azimuth_proxy_total", 'event="accepted"', PROXY),
  proxyRefused: row("azimuth_proxy_total", 'event="refused"', PROXY),
  proxyMalformed: row("azimuth_proxy_total", 'event="malformed"', PROXY),
  xdpAnswers: row(
    "azimuth_xdp_answers_total",
    "",
    "Answers sent by the XDP program. The other counters include them, with the worker `xdp`.",
  ),
  xdpPassedSettings: row("azimuth_xdp_passed_total", 'reason="settings"', PASSED),
  xdpPassedMessage: row("azimuth_xdp_passed_total", 'reason="message"', PASSED),
  xdpPassedOption: row("azimuth_xdp_passed_total", 'reason="option"', PASSED),
  xdpPassedType: row("azimuth_xdp_passed_total", 'reason="type"', PASSED),
  xdpPassedZone: row("azimuth_xdp_passed_total", 'reason="zone"', PASSED),
  xdpPassedSigned: row("azimuth_xdp_passed_total", 'reason="signed"', PASSED),
  xdpPassedName: row("azimuth_xdp_passed_total", 'reason="name"', PASSED),
  xdpPassedAnswer: row("azimuth_xdp_passed_total", 'reason="answer"', PASSED),
  xdpPassedSteering: row("azimuth_xdp_passed_total", 'reason="steering"', PASSED),
  xdpPassedRoom: row("azimuth_xdp_passed_total", 'reason="room"', PASSED),
  xdpPassedFrame: row("azimuth_xdp_passed_total", 'reason="frame"', PASSED),
  xdpPassedRoute: row("azimuth_xdp_passed_total", 'reason="route"', PASSED),
  dnstapSent: row("azimuth_dnstap_messages_total", 'result="sent"', DNSTAP),
  dnstapDropped: row("azimuth_dnstap_messages_total", 'result="dropped"', DNSTAP),
  forwardCached: row("azimuth_forwarded_total", 'result="cached"', FORWARDED),
  forwardAsked: row("azimuth_forwarded_total", 'result="asked"', FORWARDED),
  forwardStale: row("azimuth_forwarded_total", 'result="stale"', FORWARDED),
  forwardFailed: row("azimuth_forwarded_total", 'result="failed"', FORWARDED),
  forwardRefused: row("azimuth_forwarded_total", 'result="refused"', FORWARDED),
  variantsMissing: row(
    "azimuth_variants_missing_total",
    "",
    "Steered answers of signed zones that became SERVFAIL because they had no signature.",
  ),
  typeA: row("azimuth_queries_by_type_total", 'type="A"', TYPES),
  typeNs: row("azimuth_queries_by_type_total", 'type="NS"', TYPES),
  typeCname: row("azimuth_queries_by_type_total", 'type="CNAME"', TYPES),
  typeSoa: row("azimuth_queries_by_type_total", 'type="SOA"', TYPES),
  typePtr: row("azimuth_queries_by_type_total", 'type="PTR"', TYPES),
  typeMx: row("azimuth_queries_by_type_total", 'type="MX"', TYPES),
  typeTxt: row("azimuth_queries_by_type_total", 'type="TXT"', TYPES),
  typeAaaa: row("azimuth_queries_by_type_total", 'type="AAAA"', TYPES),
  typeSrv: row("azimuth_queries_by_type_total", 'type="SRV"', TYPES),
  typeDs: row("azimuth_queries_by_type_total", 'type="DS"', TYPES),
  typeDnskey: row("azimuth_queries_by_type_total", 'type="DNSKEY"', TYPES),
  typeSvcb: row("azimuth_queries_by_type_total", 'type="SVCB"', TYPES),
  typeHttps: row("azimuth_queries_by_type_total", 'type="HTTPS"', TYPES),
  typeAny: row("azimuth_queries_by_type_total", 'type="ANY"', TYPES),
  typeCaa: row("azimuth_queries_by_type_total", 'type="CAA"', TYPES),
  typeOther: row("azimuth_queries_by_type_total", 'type="other"', TYPES),
} as const satisfies Record<string, CounterRow>;

export type CounterName = keyof typeof counters;

/** The numbers of the RR types that have a counter of their own. All others have `typeOther`. */
export const typeCounters = {
  typeA: 1,
  typeNs: 2,
  typeCname: 5,
  typeSoa: 6,
  typePtr: 12,
  typeMx: 15,
  typeTxt: 16,
  typeAaaa: 28,
  typeSrv: 33,
  typeDs: 43,
  typeDnskey: 48,
  typeSvcb: 64,
  typeHttps: 65,
  typeAny: 255,
  typeCaa: 257,
} as const satisfies Partial<Record<CounterName, number>>;

/** A histogram. The code that receives and sends packets measures it, not the kernels. */
export interface HistogramRow {
  /** The Prometheus name. The unit is seconds. */
  readonly metric: string;
  readonly help: string;
}

export const histograms = {
  answerTime: {
    metric: "azimuth_answer_duration_seconds",
    help: "Time from reading a request from the socket to sending its answer. Excludes answers at XDP, transfers and updates.",
  },
} as const satisfies Record<string, HistogramRow>;

/**
 * Upper bounds of the buckets of all histograms. A single answer takes about 5 µs, and one in a
 * full batch about 100. From 1 ms on, something has delayed the thread.
 */
export const DURATION_BOUNDS_MICROS = [
  5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000,
  1_000_000,
] as const;
