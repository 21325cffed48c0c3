// SPDX-License-Identifier: Apache-2.0
// Generated from src/base/layout by scripts/gen.ts. Not edited.
/** azimuth_queries_total{transport="udp"}: Requests received. */
export const COUNTER_QUERIES_UDP = 0;
/** azimuth_queries_total{transport="tcp"}: Requests received. */
export const COUNTER_QUERIES_TCP = 1;
/** azimuth_queries_total{transport="tls"}: Requests received. */
export const COUNTER_QUERIES_TLS = 2;
/** azimuth_queries_total{transport="https"}: Requests received. */
export const COUNTER_QUERIES_HTTPS = 3;
/** azimuth_request_bytes_total: Bytes of requests. */
export const COUNTER_OCTETS_IN = 4;
/** azimuth_answer_bytes_total: Bytes of answers. */
export const COUNTER_OCTETS_OUT = 5;
/** azimuth_answers_total{result="hit"}: Answers sent, by result of the lookup. */
export const COUNTER_HIT = 6;
/** azimuth_answers_total{result="nodata"}: Answers sent, by result of the lookup. */
export const COUNTER_NODATA = 7;
/** azimuth_answers_total{result="nxdomain"}: Answers sent, by result of the lookup. */
export const COUNTER_NXDOMAIN = 8;
/** azimuth_answers_total{result="referral"}: Answers sent, by result of the lookup. */
export const COUNTER_REFERRAL = 9;
/** azimuth_synthesized_total: Answers made from a wildcard. */
export const COUNTER_SYNTHESIZED = 10;
/** azimuth_aliases_followed_total: CNAMEs and DNAMEs that were followed within the zones of this server. */
export const COUNTER_ALIAS = 11;
/** azimuth_steered_total: Steered RRsets in answers. */
export const COUNTER_STEERED = 12;
/** azimuth_steered_all_down_total: Steered answers while no endpoint of the policy was healthy (`allDown`). */
export const COUNTER_STEERED_ALL_DOWN = 13;
/** azimuth_client_subnet_total: Requests with a client subnet option (RFC 7871). */
export const COUNTER_ECS = 14;
/** azimuth_client_subnet_used_total: Answers with a client subnet scope above 0. */
export const COUNTER_ECS_USED = 15;
/** azimuth_edns_total: Requests with EDNS (RFC 6891). */
export const COUNTER_EDNS = 16;
/** azimuth_truncated_total: Answers with TC set. */
export const COUNTER_TRUNCATED = 17;
/** azimuth_rcode_total{rcode="NOERROR"}: Answers sent, by RCODE. */
export const COUNTER_NOERROR = 18;
/** azimuth_rcode_total{rcode="FORMERR"}: Answers sent, by RCODE. */
export const COUNTER_FORMERR = 19;
/** azimuth_rcode_total{rcode="SERVFAIL"}: Answers sent, by RCODE. */
export const COUNTER_SERVFAIL = 20;
/** azimuth_rcode_total{rcode="NXDOMAIN"}: Answers sent, by RCODE. */
export const COUNTER_NAME_ERROR = 21;
/** azimuth_rcode_total{rcode="NOTIMP"}: Answers sent, by RCODE. */
export const COUNTER_NOTIMP = 22;
/** azimuth_rcode_total{rcode="REFUSED"}: Answers sent, by RCODE. */
export const COUNTER_REFUSED = 23;
/** azimuth_rcode_total{rcode="YXDOMAIN"}: Answers sent, by RCODE. */
export const COUNTER_YXDOMAIN = 24;
/** azimuth_rcode_total{rcode="BADVERS"}: Answers sent, by RCODE. */
export const COUNTER_BADVERS = 25;
/** azimuth_slow_total: Requests for the transfer thread: transfers, NOTIFY, UPDATE, signed queries, and forwarded ones that the cache does not answer. */
export const COUNTER_SLOW = 26;
/** azimuth_rate_limited_total{class="positive"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_POSITIVE = 27;
/** azimuth_rate_limited_total{class="wildcard"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_WILDCARD = 28;
/** azimuth_rate_limited_total{class="denial"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_DENIAL = 29;
/** azimuth_rate_limited_total{class="referral"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_REFERRAL = 30;
/** azimuth_rate_limited_total{class="error"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_ERROR = 31;
/** azimuth_rate_limited_total{class="address"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_ADDRESS = 32;
/** azimuth_rate_limited_total{class="network"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_NETWORK = 33;
/** azimuth_rate_limited_total{class="stream"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_STREAM = 34;
/** azimuth_rate_limited_total{class="large"}: Requests and answers over a rate limit, by class, even in a dry run. `stream` is for TCP, TLS and HTTPS. */
export const COUNTER_LIMITED_LARGE = 35;
/** azimuth_rate_limited_dry_total: Requests and answers over a limit that were answered because the mode is dry-run. */
export const COUNTER_LIMITED_DRY = 36;
/** azimuth_rate_limited_slipped_total: Requests and answers over a limit that got a truncated or another short answer. */
export const COUNTER_LIMITED_SLIPPED = 37;
/** azimuth_dropped_total{reason="limited"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_LIMITED = 38;
/** azimuth_rcode_total{rcode="BADCOOKIE"}: Answers sent, by RCODE. */
export const COUNTER_BADCOOKIE = 39;
/** azimuth_chaos_total: Answers about the server itself (RFC 4892). */
export const COUNTER_CHAOS = 40;
/** azimuth_cookies_total{server="valid"}: Requests with a cookie (RFC 7873), by the server cookie in it. */
export const COUNTER_COOKIE_VALID = 41;
/** azimuth_cookies_total{server="none"}: Requests with a cookie (RFC 7873), by the server cookie in it. */
export const COUNTER_COOKIE_NONE = 42;
/** azimuth_cookies_total{server="invalid"}: Requests with a cookie (RFC 7873), by the server cookie in it. */
export const COUNTER_COOKIE_INVALID = 43;
/** azimuth_extended_errors_total: Answers with an extended error (RFC 8914). */
export const COUNTER_EXTENDED_ERRORS = 44;
/** azimuth_dropped_total{reason="short"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_SHORT = 45;
/** azimuth_dropped_total{reason="response"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_RESPONSE = 46;
/** azimuth_dropped_total{reason="port"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_PORT = 47;
/** azimuth_dropped_total{reason="send"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_SEND = 48;
/** azimuth_dropped_total{reason="late"}: Requests that were dropped, by reason: `limited` (rate limit), `short` (no full header), `response` (not a request), `port` (source port 0), `send` (the answer could not be sent), `late` (overload). */
export const COUNTER_DROPPED_LATE = 49;
/** azimuth_overload_priority_total{reason="regular"}: Queries that were answered ahead of others in an overload, by reason. */
export const COUNTER_FIRST_REGULAR = 50;
/** azimuth_overload_priority_total{reason="cookie"}: Queries that were answered ahead of others in an overload, by reason. */
export const COUNTER_FIRST_COOKIE = 51;
/** azimuth_tcp_connections_total{event="accepted"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_ACCEPTED = 52;
/** azimuth_tcp_connections_total{event="refused"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_REFUSED = 53;
/** azimuth_tcp_connections_total{event="timed-out"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_TIMED_OUT = 54;
/** azimuth_tcp_connections_total{event="malformed"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_MALFORMED = 55;
/** azimuth_tsig_bad_total{error="FORMERR"}: Requests with a wrong TSIG signature, by error (RFC 8945). */
export const COUNTER_TSIG_MALFORMED = 56;
/** azimuth_tsig_bad_total{error="BADKEY"}: Requests with a wrong TSIG signature, by error (RFC 8945). */
export const COUNTER_TSIG_BAD_KEY = 57;
/** azimuth_tsig_bad_total{error="BADSIG"}: Requests with a wrong TSIG signature, by error (RFC 8945). */
export const COUNTER_TSIG_BAD_SIG = 58;
/** azimuth_tsig_bad_total{error="BADTIME"}: Requests with a wrong TSIG signature, by error (RFC 8945). */
export const COUNTER_TSIG_BAD_TIME = 59;
/** azimuth_tsig_bad_total{error="BADTRUNC"}: Requests with a wrong TSIG signature, by error (RFC 8945). */
export const COUNTER_TSIG_BAD_TRUNC = 60;
/** azimuth_transfers_out_total{result="axfr"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_AXFR = 61;
/** azimuth_transfers_out_total{result="ixfr"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_IXFR = 62;
/** azimuth_transfers_out_total{result="soa"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_SOA = 63;
/** azimuth_transfers_out_total{result="refused"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_REFUSED = 64;
/** azimuth_transfers_out_total{result="busy"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_BUSY = 65;
/** azimuth_transfers_out_total{result="aborted"}: Outgoing transfers, by result: `axfr`, `ixfr`, `soa` (nothing newer), `refused`, `busy`, `aborted` (by the client). */
export const COUNTER_TRANSFER_ABORTED = 66;
/** azimuth_transfer_out_records_total: Records sent by transfers. */
export const COUNTER_TRANSFER_RECORDS = 67;
/** azimuth_journal_total{event="appended"}: Events of the IXFR journals. */
export const COUNTER_JOURNAL_APPENDED = 68;
/** azimuth_journal_total{event="restarted"}: Events of the IXFR journals. */
export const COUNTER_JOURNAL_RESTARTED = 69;
/** azimuth_journal_total{event="damaged"}: Events of the IXFR journals. */
export const COUNTER_JOURNAL_DAMAGED = 70;
/** azimuth_update_journal_total{event="appended"}: Record changes, counted on the server that processed them: `appended` (stored), `folded` (stored changes were merged with an edited or flushed file), `flushed` (a file was written), `failed` (could not be stored). */
export const COUNTER_UPDATE_APPENDED = 71;
/** azimuth_update_journal_total{event="folded"}: Record changes, counted on the server that processed them: `appended` (stored), `folded` (stored changes were merged with an edited or flushed file), `flushed` (a file was written), `failed` (could not be stored). */
export const COUNTER_UPDATE_FOLDED = 72;
/** azimuth_update_journal_total{event="flushed"}: Record changes, counted on the server that processed them: `appended` (stored), `folded` (stored changes were merged with an edited or flushed file), `flushed` (a file was written), `failed` (could not be stored). */
export const COUNTER_UPDATE_FLUSHED = 73;
/** azimuth_update_journal_total{event="failed"}: Record changes, counted on the server that processed them: `appended` (stored), `folded` (stored changes were merged with an edited or flushed file), `flushed` (a file was written), `failed` (could not be stored). */
export const COUNTER_UPDATE_FAILED = 74;
/** azimuth_transfers_in_unsound_total: Received zones that had errors. The previous version is still served. */
export const COUNTER_RECEIVED_UNSOUND = 75;
/** azimuth_notify_out_total{event="sent"}: NOTIFY messages to other servers, by result. A message counts as `failed` after five attempts. */
export const COUNTER_NOTIFY_SENT = 76;
/** azimuth_notify_out_total{event="acknowledged"}: NOTIFY messages to other servers, by result. A message counts as `failed` after five attempts. */
export const COUNTER_NOTIFY_ACKNOWLEDGED = 77;
/** azimuth_notify_out_total{event="refused"}: NOTIFY messages to other servers, by result. A message counts as `failed` after five attempts. */
export const COUNTER_NOTIFY_REFUSED = 78;
/** azimuth_notify_out_total{event="failed"}: NOTIFY messages to other servers, by result. A message counts as `failed` after five attempts. */
export const COUNTER_NOTIFY_FAILED = 79;
/** azimuth_tcp_connections_total{event="evicted"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_EVICTED = 80;
/** azimuth_tcp_connections_total{event="stalled"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_STALLED = 81;
/** azimuth_tcp_connections_total{event="limited"}: TCP, TLS and HTTPS connections, by event: `accepted`, `refused` (limit per client or network), `timed-out` (idle or too old), `malformed`, `evicted` (closed to make room), `stalled` (the client reads nothing), `limited` (`streamMode`). */
export const COUNTER_TCP_LIMITED = 82;
/** azimuth_stream_work_seconds_total: Processor time for clients over TCP, TLS and HTTPS, while `streamMode` is not off. */
export const COUNTER_STREAM_MICROS = 83;
/** azimuth_tls_connections_total{event="accepted"}: TLS handshakes of DNS over TLS and over HTTPS. */
export const COUNTER_TLS_ACCEPTED = 84;
/** azimuth_tls_connections_total{event="failed"}: TLS handshakes of DNS over TLS and over HTTPS. */
export const COUNTER_TLS_FAILED = 85;
/** azimuth_https_connections_total: Connections of DNS over HTTPS. */
export const COUNTER_HTTPS_ACCEPTED = 86;
/** azimuth_https_refused_total: HTTP requests that were not DNS queries. */
export const COUNTER_HTTPS_REFUSED = 87;
/** azimuth_proxy_total{event="accepted"}: Connections and datagrams of PROXY listeners. */
export const COUNTER_PROXY_ACCEPTED = 88;
/** azimuth_proxy_total{event="refused"}: Connections and datagrams of PROXY listeners. */
export const COUNTER_PROXY_REFUSED = 89;
/** azimuth_proxy_total{event="malformed"}: Connections and datagrams of PROXY listeners. */
export const COUNTER_PROXY_MALFORMED = 90;
/** azimuth_xdp_answers_total: Answers sent by the XDP program. The other counters include them, with the worker `xdp`. */
export const COUNTER_XDP_ANSWERS = 91;
/** azimuth_xdp_passed_total{reason="settings"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_SETTINGS = 92;
/** azimuth_xdp_passed_total{reason="message"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_MESSAGE = 93;
/** azimuth_xdp_passed_total{reason="option"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_OPTION = 94;
/** azimuth_xdp_passed_total{reason="type"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_TYPE = 95;
/** azimuth_xdp_passed_total{reason="zone"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_ZONE = 96;
/** azimuth_xdp_passed_total{reason="signed"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_SIGNED = 97;
/** azimuth_xdp_passed_total{reason="name"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_NAME = 98;
/** azimuth_xdp_passed_total{reason="answer"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_ANSWER = 99;
/** azimuth_xdp_passed_total{reason="steering"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_STEERING = 100;
/** azimuth_xdp_passed_total{reason="room"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_ROOM = 101;
/** azimuth_xdp_passed_total{reason="frame"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_FRAME = 102;
/** azimuth_xdp_passed_total{reason="route"}: Queries that the XDP program passed on to the sockets, by reason: `settings` (no table yet, or an EDNS option that it cannot send), `message` (malformed, another class, or over 16 labels), `option` (unsupported EDNS option), `type` (ANY, DS, signatures, transfers), `zone` (unknown, forwarded or expired), `signed` (NSEC3, or a proof or signature that it lacks), `name` (DNAME, long alias chain, alias to a delegation), `answer` (too large, or too many hints), `steering` (a choice that it cannot make), `room` (no room in the frame), `frame` (unknown VLAN, fragment, IP options, bad checksum), `route` (the way back is unknown, or on another interface). */
export const COUNTER_XDP_PASSED_ROUTE = 103;
/** azimuth_dnstap_messages_total{result="sent"}: Messages for the dnstap receiver. They are dropped if it is missing or too slow. */
export const COUNTER_DNSTAP_SENT = 104;
/** azimuth_dnstap_messages_total{result="dropped"}: Messages for the dnstap receiver. They are dropped if it is missing or too slow. */
export const COUNTER_DNSTAP_DROPPED = 105;
/** azimuth_forwarded_total{result="cached"}: Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused. */
export const COUNTER_FORWARD_CACHED = 106;
/** azimuth_forwarded_total{result="asked"}: Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused. */
export const COUNTER_FORWARD_ASKED = 107;
/** azimuth_forwarded_total{result="stale"}: Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused. */
export const COUNTER_FORWARD_STALE = 108;
/** azimuth_forwarded_total{result="failed"}: Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused. */
export const COUNTER_FORWARD_FAILED = 109;
/** azimuth_forwarded_total{result="refused"}: Queries for forwarded zones: answered from the cache, by a resolver, from an expired entry, not at all, or refused. */
export const COUNTER_FORWARD_REFUSED = 110;
/** azimuth_variants_missing_total: Steered answers of signed zones that became SERVFAIL because they had no signature. */
export const COUNTER_VARIANTS_MISSING = 111;
/** azimuth_queries_by_type_total{type="A"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_A = 112;
/** azimuth_queries_by_type_total{type="NS"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_NS = 113;
/** azimuth_queries_by_type_total{type="CNAME"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_CNAME = 114;
/** azimuth_queries_by_type_total{type="SOA"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_SOA = 115;
/** azimuth_queries_by_type_total{type="PTR"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_PTR = 116;
/** azimuth_queries_by_type_total{type="MX"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_MX = 117;
/** azimuth_queries_by_type_total{type="TXT"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_TXT = 118;
/** azimuth_queries_by_type_total{type="AAAA"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_AAAA = 119;
/** azimuth_queries_by_type_total{type="SRV"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_SRV = 120;
/** azimuth_queries_by_type_total{type="DS"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_DS = 121;
/** azimuth_queries_by_type_total{type="DNSKEY"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_DNSKEY = 122;
/** azimuth_queries_by_type_total{type="SVCB"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_SVCB = 123;
/** azimuth_queries_by_type_total{type="HTTPS"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_HTTPS = 124;
/** azimuth_queries_by_type_total{type="ANY"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_ANY = 125;
/** azimuth_queries_by_type_total{type="CAA"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_CAA = 126;
/** azimuth_queries_by_type_total{type="other"}: Requests received, by query type. `other` includes requests that are not queries. */
export const COUNTER_TYPE_OTHER = 127;

/** First bucket of each histogram; its sum in microseconds is the last of its words. */
export const HISTOGRAM_ANSWER_TIME = 128;
export const HISTOGRAM_WORDS = 19;

/** f64 words of one worker's block, whole cache lines. Answers by zone follow (Zone.tally). */
export const COUNTER_BLOCK_WORDS = 152;
export const COUNTER_COUNT = 128;
/** Where answers by policy and POP begin, behind those by zone (Plan.tally). */
export const POLICY_TALLIES_AT = 1176;

/** The word that counts each RR type. Higher types count as type 0. */
export const TYPE_WORDS = new Uint8Array([127, 112, 113, 127, 127, 114, 115, 127, 127, 127, 127, 127, 116, 127, 127, 117, 118, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 119, 127, 127, 127, 127, 120, 127, 127, 127, 127, 127, 127, 127, 127, 127, 121, 127, 127, 127, 127, 122, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 123, 124, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 127, 125, 127, 126]);
