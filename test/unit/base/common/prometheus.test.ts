// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  LINE_SIZE_MAX,
  parseSelector,
  SERIES_MAX,
  sumSeries,
} from "../../../../src/base/common/prometheus.ts";

const sum = (page: string, selector: string) => sumSeries(page, parseSelector(selector)!);
const loadIn = (page: string, selector: string) => sum(page, selector)?.value;

test("a selector is a metric, with or without labels", () => {
  assert.deepEqual(parseSelector("up"), { name: "up", labels: new Map() });
  const labels = new Map([
    ["proxy", "www"],
    ["a", 'say "x"\n'],
  ]);
  assert.deepEqual(parseSelector(' x:y { proxy = "www", a="say \\"x\\"\\n", } '), {
    name: "x:y",
    labels,
  });
  assert.deepEqual(parseSelector("up{}"), { name: "up", labels: new Map() });
  for (const wrong of ["", "1up", "up{", "up{a}", "up{a=b}", 'up{a="b"', 'up{a="b"} 1', "a b"]) {
    assert.equal(parseSelector(wrong), null, wrong);
  }
});

test("the output of nginx-prometheus-exporter is parsed", () => {
  const page = `# HELP nginx_connections_active Active client connections
# TYPE nginx_connections_active gauge
nginx_connections_active 291
# HELP nginx_http_requests_total Total http requests
# TYPE nginx_http_requests_total counter
nginx_http_requests_total 1.6630948e+07
# TYPE nginx_up gauge
nginx_up 1
`;
  assert.deepEqual(sum(page, "nginx_connections_active"), {
    value: 291,
    series: 1,
    claimedAtMs: null,
  });
  assert.equal(loadIn(page, "nginx_http_requests_total"), 16_630_948);
  assert.equal(sum(page, "nginx_connections"), null);
});

test("HAProxy's series are selected by label and summed", () => {
  const page = `# TYPE haproxy_backend_current_sessions gauge
haproxy_backend_current_sessions{proxy="www"} 12
haproxy_backend_current_sessions{proxy="api"} 30
# TYPE haproxy_server_current_sessions gauge
haproxy_server_current_sessions{proxy="www",server="s1"} 7
haproxy_server_current_sessions{proxy="www",server="s2"} 5
haproxy_server_check_duration_seconds{proxy="www",server="s2"} NaN
`;
  assert.equal(loadIn(page, 'haproxy_backend_current_sessions{proxy="www"}'), 12);
  assert.equal(loadIn(page, "haproxy_backend_current_sessions"), 42);
  assert.equal(sum(page, 'haproxy_server_current_sessions{proxy="www"}')?.series, 2);
  assert.equal(loadIn(page, 'haproxy_server_current_sessions{server="s2"}'), 5);
  assert.equal(loadIn(page, "haproxy_server_check_duration_seconds"), Number.NaN);
  assert.equal(sum(page, 'haproxy_backend_current_sessions{proxy="x"}'), null);
});

test("Envoy's output is parsed, with empty braces and a histogram", () => {
  const page = `# TYPE envoy_server_total_connections gauge
envoy_server_total_connections{} 18
# TYPE envoy_cluster_upstream_rq_time histogram
envoy_cluster_upstream_rq_time_bucket{envoy_cluster_name="a b, {c}",le="+Inf"} 4
envoy_cluster_upstream_rq_time_sum{envoy_cluster_name="a b, {c}"} 9.1
`;
  assert.equal(loadIn(page, "envoy_server_total_connections"), 18);
  const bucket = 'envoy_cluster_upstream_rq_time_bucket{envoy_cluster_name="a b, {c}"}';
  assert.equal(loadIn(page, bucket), 4);
});

test("OpenMetrics is parsed, with timestamps in seconds, exemplars and the end marker", () => {
  const page = `# TYPE foo counter
foo_total{a="1"} 17.0 1520879607.789 # {trace_id="x"} 0.67 1520879606
foo_total{a="2"} 3 # {trace_id="x"} 0.67
# EOF
`;
  assert.deepEqual(sum(page, "foo_total"), {
    value: 20,
    series: 2,
    claimedAtMs: 1_520_879_607_789,
  });
});

test("timestamps of the older format are milliseconds, and the oldest is used", () => {
  assert.deepEqual(sum('a{b="1"} 1 1395066363000\r\na{b="2"}\t2\t1395066362000\r\n', "a"), {
    value: 3,
    series: 2,
    claimedAtMs: 1_395_066_362_000,
  });
});

test("a non-numeric value gives no number", () => {
  for (const text of ["many", "-", "0x", "1,5", "", "NaN", "{a=1} 5", '{a="1 5']) {
    assert.equal(loadIn(`load ${text}\n`, "load"), Number.NaN, text);
  }
  assert.equal(loadIn("load +Inf", "load"), Number.POSITIVE_INFINITY);
  assert.equal(loadIn("load -5", "load"), -5);
  assert.equal(loadIn("load .5", "load"), 0.5);
});

test("a page with an overlong line or too many series gives NaN", () => {
  const long = "x".repeat(LINE_SIZE_MAX);
  assert.equal(loadIn(`a{b="${long}"} 1\n`, "a"), Number.NaN);
  assert.equal(loadIn("a 1\n".repeat(SERIES_MAX - 1), "a"), SERIES_MAX - 1);
  assert.equal(loadIn("a 1\n".repeat(SERIES_MAX), "a"), Number.NaN);
});

test("any text gives a sum or none", () => {
  const piece = fc.constantFrom(
    "a",
    "{",
    "}",
    '"',
    "\\",
    "b=",
    ",",
    " ",
    "\n",
    "#",
    "1",
    "e5",
    "NaN",
    "\t",
  );
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 60 }), (pieces) => {
      const found = sum(pieces.join(""), 'a{b="1"}');
      assert.ok(found === null || (typeof found.value === "number" && found.series > 0));
    }),
  );
});
